import { execFile } from 'node:child_process';
import { renameSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test, { type ExecutionContext } from 'ava';
import { connect } from '../../src/sdk/connect.ts';
import { DevProject } from '../fixtures/dev-project.ts';
import { freePorts, reservePortBlock } from '../fixtures/free-ports.ts';
import { testUnless } from '../fixtures/prerequisites.ts';

/* Tests that a command in one checkout of a project does not reach the servers of another. */

const testOnPosix = testUnless(process.platform === 'win32' ? 'needs Linux or macOS' : undefined);
const file = 'cluster-configuration.json';
const firstPort = await reservePortBlock();
const refusal = {
  message: /serves the cluster of \S+shop.cluster-conf.*pass its file to --config/,
};

function createCheckout(t: ExecutionContext, name: string, ids = ['n0']): DevProject {
  const project = new DevProject(t, name, firstPort);
  const nodes = ids.map((id, index) => [id, { host: 'localhost', port: firstPort + index }]);
  project.write(file, JSON.stringify({ nodes: Object.fromEntries(nodes) }));
  return project;
}

async function serve(project: DevProject, ...flags: string[]) {
  const server = project.start('server', 'n0', ...flags);
  await server.waitFor(/election won/);
  return server;
}

test.serial('the CLI, the gateway and connect() refuse the server of another checkout', async t => {
  const [shop, second, clone] = [
    createCheckout(t, 'shop'),
    createCheckout(t, 'second'),
    createCheckout(t, 'clone'),
  ];
  await (await serve(second)).stop('SIGKILL');
  const server = await serve(shop, '--data-dir', 'other');
  await shop.cli('kv', 'SET', 'user', 'Ada');
  const [port] = await freePorts(1);
  await t.throwsAsync(second.cli('kv', 'DEL', 'user'), refusal);
  await t.throwsAsync(clone.cli('kv', 'DEL', 'user'), refusal);
  await t.throwsAsync(clone.cli('client', `${port}`), refusal);
  t.throws(() => connect({ config: join(second.folder, file) }), refusal);
  t.regex(await second.cli('kv', 'GET', 'user', '--config', join(shop.folder, file)), /Ada/);
  t.regex(await clone.cli('kv', 'GET', 'user', '--config', file), /Ada/, "a client's copy");

  await server.stop('SIGKILL');
  t.notThrows(() => connect({ config: join(second.folder, file) }).close());
});

test.serial('the CLI reaches a cluster whose servers each run from their own folder', async t => {
  const [first, second] = [
    createCheckout(t, 'a', ['n0', 'n1']),
    createCheckout(t, 'b', ['n0', 'n1']),
  ];
  await Promise.all(
    [first.start('server', 'n0'), second.start('server', 'n1')].map(({ waitFor }) =>
      waitFor(/listens on/),
    ),
  );
  await t.notThrowsAsync(second.cli('kv', 'SET', 'user', 'Ada'));
});

testOnPosix('a link to the folder of a server and its new name are the same checkout', async t => {
  const [shop, linked, moved] = [
    createCheckout(t, 'shop'),
    new DevProject(t, 'linked', firstPort),
    new DevProject(t, 'moved', firstPort),
  ];
  await serve(shop, '--data-dir', '../data');
  symlinkSync(join(shop.folder, file), join(linked.folder, file));
  await linked.cli('kv', 'SET', 'user', 'Ada');
  renameSync(moved.folder, `${moved.folder}.old`);
  renameSync(shop.folder, moved.folder);
  t.regex(await moved.cli('kv', 'GET', 'user'), /Ada/);
});

testOnPosix('start-client.sh refuses the server of another checkout', async t => {
  await serve(createCheckout(t, 'shop'));
  const [port] = await freePorts(1);
  const options = { env: { ...process.env, RPC_PORT: `${firstPort}` }, timeout: 60_000 };
  await t.throwsAsync(promisify(execFile)('./start-client.sh', [`${port}`], options), refusal);
});
