import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { buildServerArguments } from '../../src/launcher/server-arguments.ts';
import { ServerProcess } from '../../src/launcher/server-process.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { testOnPosix } from '../fixtures/prerequisites.ts';

const timeoutMs = 60_000;

/** Creates the process of server `id`, with a configuration that lists only n0. */
async function createServer(t: ExecutionContext, id = 'n0') {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-launcher-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const [port, httpPort] = await freePorts(2);
  const config = join(folder, 'cluster.json');
  writeFileSync(config, JSON.stringify({ nodes: { n0: { host: '127.0.0.1', port } } }));
  const logPath = join(folder, 'output.log');
  const args = buildServerArguments({ id, config, httpPort });
  const server = new ServerProcess({ args, output: { logPath } });
  t.teardown(() => server.kill());
  return {
    server,
    url: `http://127.0.0.1:${httpPort}`,
    readLog: () => readFileSync(logPath, 'utf8'),
  };
}

test.serial(
  'a killed server starts again on the same ports and log, and stops cleanly',
  async t => {
    const { server, url, readLog } = await createServer(t);
    server.start();
    t.is(await server.waitForStartup(timeoutMs), undefined);
    const firstLog = readLog();
    await server.kill();
    t.false(server.isRunning);
    t.is(server.child.signalCode, 'SIGKILL');
    server.start();
    t.is(await server.waitForStartup(timeoutMs), undefined);
    t.is((await fetch(`${url}/ui/`)).status, 200);
    await server.announceShutdown();
    await server.stop();
    t.is(server.child.exitCode, 0);
    t.true(readLog().startsWith(firstLog) && readLog().length > firstLog.length);
  },
);

test.serial('waitForStartup reports a server that exits', async t => {
  const { server } = await createServer(t, 'unlisted');
  server.start();
  t.regex((await server.waitForStartup(timeoutMs)) ?? '', /^exited \(status \d+\) while starting$/);
});

testOnPosix('SIGSTOP').serial(
  'waitForStartup times out on a frozen server, and stop then kills it',
  async t => {
    const { server } = await createServer(t);
    const child = server.start();
    child.kill('SIGSTOP');
    t.is(await server.waitForStartup(10), 'did not start within 10 ms');
    await server.stop(10);
    t.false(server.isRunning);
  },
);

test.serial('waitForStartup reports a failed spawn, after which stop and kill return', async t => {
  const { server } = await createServer(t);
  const { execPath } = process;
  process.execPath = '/nowhere/node';
  server.start();
  process.execPath = execPath;
  await Promise.all([server.announceShutdown(), server.stop(), server.kill(), server.exited]);
  t.is(await server.waitForStartup(timeoutMs), 'cannot be started (ENOENT)');
});
