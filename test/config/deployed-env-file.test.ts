import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import test, { type ExecutionContext } from 'ava';
import { readServerSettings } from '../../src/config/environment.ts';

const { ClusterDirectory } = await import(
  pathToFileURL('scripts/deploy/cluster-directory.js').href
);
const release = { import: (path: string) => import(`../../src/${path}`) };
const [short, prefixed] = ['LOG_PATH="/a #1"\n', 'export GOSSIP_RAFT_ZONE=a\n'];
const envFile = `KEY="secret\nTIME=1\n"\n${short}# secret\n${prefixed}GOSSIP_RAFT_TOKEN=secret`;

function createFolder(t: ExecutionContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-env-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  return folder;
}

/** Does what a deployment script does in `--dir`, and returns the `.env` file of a server. */
async function deploy(dir: string): Promise<string> {
  const cluster = await ClusterDirectory.open(release, { dir, insecure: true });
  cluster.save([{ name: 'n0', host: 'localhost', port: 7051 }]);
  return cluster.readServerFiles('n0')['.env'];
}

test("a deployment from an application's folder copies only the names with the prefix", async t => {
  const dir = createFolder(t);
  writeFileSync(join(dir, '.env'), envFile);
  t.deepEqual([await deploy(dir), await deploy(dir)], [prefixed, prefixed]);
});

test('a deployment from its own folder also copies short names, which the server reads', async t => {
  const [dir, prefix] = [createFolder(t), createFolder(t)];
  t.is(await deploy(dir), '');
  writeFileSync(join(dir, '.env'), envFile);
  const copy = await deploy(dir);
  t.is(copy, short + prefixed);
  writeFileSync(join(prefix, '.env'), copy);
  writeFileSync(join(prefix, 'installation.json'), '{"name":"n0","deploymentId":"1"}');
  t.regex(readServerSettings(join(prefix, 'cluster.json'), {}).logPath ?? '', /a #1$/);
});
