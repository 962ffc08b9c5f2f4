import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { loadConfiguration, runGateway, runServer, StartupError } from '../../src/index.ts';
import { connect, TextKeys } from '../../src/sdk/client.ts';
import { freePorts } from '../fixtures/free-ports.ts';

const host = '127.0.0.1';
const [port = 0, envPort = 0, serverPort = 0] = await freePorts(3);

/** Writes a one-server configuration next to a `.env` file and returns its path. */
function writeConfig(t: ExecutionContext, envFile: string | Buffer): string {
  const directory = mkdtempSync(join(tmpdir(), 'gossip-raft-embedding-'));
  t.teardown(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, '.env'), envFile);
  const path = join(directory, 'cluster-configuration.json');
  writeFileSync(path, JSON.stringify({ nodes: { n0: { host, port } } }));
  return path;
}

function connectToPort(t: ExecutionContext, envFile: string | Buffer): number | undefined {
  const client = connect({ config: writeConfig(t, envFile) });
  client.close();
  return client.servers[0]?.port;
}

test("connect() ignores unrelated or unparsable lines in the host application's .env file", t => {
  const lines = 'source ./secrets\nA="b" c\nGATEWAY_PORT=auto\nMY_RPC_PORT="1\n';
  t.is(connectToPort(t, lines), port);
  t.is(connectToPort(t, `${lines}GOSSIP_RAFT_RPC_PORT=${envPort}\n[section]`), envPort);
  t.is(connectToPort(t, Buffer.from('A=b\n', 'utf16le')), port);
  t.is(connectToPort(t, `A=${'b'.repeat(2 ** 20)}`), port);
});

test('connect() throws StartupError when RPC_PORT in the .env file has an unclosed quote, is not a number or is encoded as UTF-16 without a byte order mark', t => {
  const utf16 = Buffer.from(`GOSSIP_RAFT_RPC_PORT=${envPort}`, 'utf16le');
  for (const envFile of [
    `export GOSSIP_RAFT_RPC_PORT="${envPort}`,
    'GOSSIP_RAFT_RPC_PORT=auto',
    utf16,
  ]) {
    t.throws(() => connectToPort(t, envFile), { instanceOf: StartupError });
  }
});

test('runServer and runGateway start and serve a key write and read when their optional callbacks, settings and flags are omitted', async t => {
  const configuration = loadConfiguration(writeConfig(t, `GOSSIP_RAFT_RPC_PORT=${serverPort}`), {});
  const { dataRoot } = configuration;
  const server = await runServer({ nodeId: 'n0', configuration, dataRoot });
  t.teardown(() => server.stop());
  const gateway = await runGateway({ configuration, host, port: 0 });
  t.teardown(() => gateway.stop());
  await new TextKeys(gateway.client, { timeoutMs: 30_000 }).set('greeting', 'hello');
  const response = await fetch(`http://${host}:${gateway.port}/v1/kv/greeting`);
  t.regex(await response.text(), /hello/);
});

test("an embedded server's default fatal error handler exits the process with code 1, even if the calling code catches exceptions", t => {
  const url = new URL('../../src/server/core/server-options.js', import.meta.url);
  const script = `import('${url}').then(m => m.throwUncaught('disk failed')).catch(() => {})`;
  const { status, stderr } = spawnSync(process.execPath, ['-e', script], { encoding: 'utf8' });
  t.is(status, 1);
  t.regex(stderr, /Error: disk failed/);
});
