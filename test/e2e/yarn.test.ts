import test from 'ava';
import { installTarball } from '../fixtures/package-managers.ts';

/* Yarn 4's default linker, Plug'n'Play, loads the package from a zip file and patches `node:fs`. */

const program = `
import { existsSync } from 'node:fs';
import { connect, createClient, TextKeys } from 'gossip-raft/client';
import { startCluster } from 'gossip-raft/testing';

const cluster = await startCluster();
const http = createClient({ endpoints: cluster.endpoints });
await http.kv.put('city', 'Rome');
await cluster.restart(await cluster.killLeader());
const grpc = connect({ config: cluster.config });
const value = await new TextKeys(grpc, { timeoutMs: 30_000 }).get('city');
const { findings } = await (await fetch(cluster.endpoints[0] + '/v1/diagnostics')).json();
grpc.close();
await http.close();
await cluster.stop();
console.log(value, findings.some(({ code }) => code === 'diskFailed'), existsSync(cluster.directory));
`;

test("a test cluster serves both clients and is removed under Yarn 4's default linker", async t => {
  const project = await installTarball(t, 'yarn');
  project.write('program.js', program);
  t.is(await project.exec('node', 'program.js'), 'Rome false false');
  // The certificate library is an ES module with dependencies.
  t.regex(
    await project.exec('gossip-raft', 'init', '--dir', 'prod', 'n0=localhost:7051'),
    /Wrote the credentials/,
  );
});
