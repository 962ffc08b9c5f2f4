import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { addForeignFiles, assertForeignFilesIntact } from '../fixtures/foreign-files.ts';
import { missingNamespaces, testUnless } from '../fixtures/prerequisites.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

const test = testUnless(missingNamespaces());
const mountAndRun = `mount --bind "$1" "$1" && mount -o remount,bind,ro "$1" &&
  mount --bind "$2" "$1/n0" && shift 2 && exec "$@"`;

/**
 * Creates a volume that holds files of other programs. Commands run through it see the volume
 * mounted as n0's directory in a read-only data root.
 */
function createVolume(t: ExecutionContext, cluster: TestCluster, name: string) {
  const [path, dataRoot] = [join(cluster.folder, name), join(cluster.folder, 'data')];
  const mountPoint = join(dataRoot, 'n0');
  mkdirSync(mountPoint, { recursive: true });
  addForeignFiles(path);
  const start = (...args: string[]) => {
    const config = args[0] === 'export' ? [] : ['--config', join(cluster.folder, 'n0.json')];
    const command = [process.execPath, 'dist/main.js', ...args, ...config];
    const child = spawn('unshare', [
      '--mount',
      'sh',
      '-c',
      mountAndRun,
      '-',
      dataRoot,
      path,
      ...command,
    ]);
    let output = '';
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', chunk => {
        output += chunk;
      });
    }
    const ended = once(child, 'close').then(([code]) => ({ code, output }));
    const stop = async (): Promise<void> => {
      child.kill('SIGTERM');
      await ended;
    };
    t.teardown(stop);
    const logs = (text: string) => until(`the output "${text}"`, () => output.includes(text));
    return { ended, stop, logs };
  };
  const run = async (...args: string[]): Promise<string> => {
    const { code, output } = await start(...args).ended;
    t.is(code, 0, output);
    return output;
  };
  return { path, mountPoint, start, run };
}

test('the dev, export, restore and recover commands work on a mounted volume that contains unrelated files', async t => {
  const cluster = await TestCluster.create(t, { count: 1, workloads: { drivers: ['mock'] } });
  const [backup, lines] = [join(cluster.folder, 'backup'), join(cluster.folder, 'lines')];
  const first = createVolume(t, cluster, 'first');
  const dev = first.start('dev', '--port', String(cluster.gatewayPort));
  await dev.logs('Ctrl-C');
  t.is((await cluster.send('PUT', '/v1/kv/greeting', 'hello')).status, 201);
  await first.run('backup', backup);
  await dev.stop();
  for (const file of ['logs/n0.log', 'logs_node_0/logs.txt', 'services/n0/agent.json']) {
    t.true(existsSync(join(first.path, 'gossip-raft-output', file)), file);
  }
  await first.run('export', first.mountPoint, lines);
  t.regex(readFileSync(lines, 'utf8'), /"key":"greeting","value":"hello"/);
  assertForeignFilesIntact(first.path);

  const { path, mountPoint, start, run } = createVolume(t, cluster, 'second');
  await run('restore', backup);
  t.regex(await run('recover', mountPoint, '--yes'), /n0\/before-recovery-/);
  // Simulate a `recover` command that was killed before it moved the last file into place.
  mkdirSync(join(path, '.gossip-raft-installing'));
  renameSync(join(path, 'metadata.json'), join(path, '.gossip-raft-installing', 'metadata.json'));
  t.regex((await start('export', mountPoint, `${lines}2`).ended).output, /was interrupted/);
  t.regex(await run('recover', mountPoint, '--yes'), /completed the interrupted/);
  await start('server', 'n0').logs('election won');
  t.regex(await run('kv', 'GET', 'greeting'), /hello/);
  t.is(readdirSync(path).filter(name => name.startsWith('before-recovery-')).length, 1);
  assertForeignFilesIntact(path);
});

test('a server that is removed from the cluster leaves the files on its volume', async t => {
  const cluster = await TestCluster.create(t, { count: 2 });
  const { path, start, run } = createVolume(t, cluster, 'volume');
  const server = start('server', 'n0');
  cluster.startServer('n1');
  cluster.startGateway();
  await cluster.waitForMembership();
  await run('member', 'remove', 'n0');
  t.is((await server.ended).code, 0);
  t.true(existsSync(join(path, 'metadata.json')));
  assertForeignFilesIntact(path);
});
