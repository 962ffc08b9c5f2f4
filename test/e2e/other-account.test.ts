import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { connect as connectTcp } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { credentials } from '@grpc/grpc-js';
import type { ExecutionContext } from 'ava';
import { parseAddress } from '../../src/common/addresses.ts';
import { encodeUtf8 } from '../../src/common/codec/byte-string.ts';
import { routes } from '../../src/gateway/app.ts';
import { execPath, execProtocol } from '../../src/orchestrator/proxy/agent-server.ts';
import { connect } from '../../src/sdk/client.ts';
import { ClientToServer } from '../../src/transport/grpc/proto-definitions.ts';
import { runCli } from '../fixtures/cli-runner.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { testUnless } from '../fixtures/prerequisites.ts';
import { startProgram } from '../fixtures/programs.ts';
import { createProcessUnit } from '../fixtures/service-cluster.ts';
import { identityWithoutId, TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

const isRoot = process.platform === 'linux' && process.getuid?.() === 0;
const test = testUnless(isRoot ? undefined : 'a second account requires root on Linux');
const refusal = /only root may .* belongs to user ID 65534.*security init.*"mode\\?": \\?"off/;
const document = JSON.stringify({
  name: 'shop',
  'x-service-type': 'Process',
  services: { web: { command: [process.execPath, '-e', 'setInterval(() => {}, 1000)'] } },
});

/** Starts a proxy to a local port under the account `nobody`, whose connections it makes. */
async function startProxy(t: ExecutionContext, target: number) {
  const [port = 0] = await freePorts(1);
  const program = `process.setuid(65534);
    net.createServer({ allowHalfOpen: true }, front => {
      const back = net.connect({ host: '127.0.0.1', port: ${target}, allowHalfOpen: true });
      for (const end of [front, back]) end.on('error', () => [front, back].map(s => s.destroy()));
      front.once('end', () => console.log('received', front.bytesRead)).pipe(back).pipe(front);
    }).listen(${port}, '127.0.0.1', () => console.log('ready'))`;
  const proxy = startProgram(t, [process.execPath, '-e', program]);
  await proxy.waitFor(/ready/);
  return { ...proxy, port };
}

const send = (port: number, request: string): Promise<string> =>
  text(connectTcp({ host: '127.0.0.1', port, allowHalfOpen: true }).end(request));

function editConfiguration(cluster: TestCluster, id: string, fields: object): void {
  const path = join(cluster.folder, `${id}.json`);
  writeFileSync(path, JSON.stringify({ ...JSON.parse(readFileSync(path, 'utf8')), ...fields }));
}

/** Starts one server with services, its own gateway and a standalone one. */
async function startServer(t: ExecutionContext) {
  const [gatewayPort = 0, agentPort = 0, httpPort = 0] = await freePorts(3);
  const workloads = { gatewayPort, agentPort, allow: { commands: [process.execPath] } };
  const cluster = await TestCluster.create(t, { count: 1, workloads });
  cluster.extraFlags.set('n0', ['--http', String(httpPort)]);
  const server = cluster.startServer('n0');
  cluster.startGateway();
  t.teardown(async () => {
    await cluster.send('DELETE', '/v1/deployments/shop');
    server.kill();
    await cluster.waitForExit('n0');
  });
  await cluster.leader();
  await until('the agent', () => cluster.output('n0').includes('accepts deployments'));
  return { cluster, gatewayPort, agentPort, httpPort };
}

test('without a security section, only the owner deploys and executes programs', async t => {
  const { cluster, gatewayPort, agentPort, httpPort } = await startServer(t);
  const cli = (...args: string[]) => runCli(args, { cwd: cluster.folder });
  await until('a deployment', async () => /^accepted/.test(await send(gatewayPort, document)));
  t.true((await cluster.send('POST', '/v1/deployments', document)).status < 300);
  const exec = ['service', 'exec', 'shop', 'web', '-c', 'n0.json', '--', process.execPath, '-v'];
  await until('a command', async () => (await cli(...exec)).stdout.includes(process.version));

  const tcpProxy = await startProxy(t, gatewayPort);
  t.regex(await send(tcpProxy.port, document), refusal);

  const bodies: Readonly<Record<string, string>> = {
    'POST /v1/deployments': document,
    'PATCH /v1/deployments/{name}': '{"services": {"web": {"replicas": 2}}}',
    'POST /v1/deployments/{name}/migrate': '{"instance": "brave-otter-3"}',
  };
  for (const target of [httpPort, cluster.gatewayPort]) {
    const url = `http://127.0.0.1:${(await startProxy(t, target)).port}`;
    for (const { key } of routes.filter(({ permission }) => permission === 'services:deploy')) {
      const [method = '', path = ''] = key.replace('{name}', 'shop').split(' ');
      const headers = { 'content-type': 'application/json' };
      const query = path.includes('volumes') ? '?all=true' : '';
      const body = bodies[key] ?? null;
      const response = await fetch(url + path + query, { method, headers, body });
      t.is(response.status, 403, key);
      t.regex(await response.text(), refusal, key);
    }
    t.true((await fetch(`${url}/put_all`, { method: 'POST', body: '[{}]' })).ok);
  }

  const { port } = await startProxy(t, cluster.addressOf('n0').port);
  const config = join(cluster.folder, 'other.json');
  writeFileSync(config, JSON.stringify({ nodes: { n0: `127.0.0.1:${port}` } }));
  const client = connect({ config });
  t.teardown(() => client.close());
  const deploy = {
    op: 'services.deploy',
    ...{ name: 'other', source: encodeUtf8(''), by: 'other' },
    units: [createProcessUnit('other')],
  } as const;
  const empty = { compare: [], success: [], failure: [] };
  const options = { timeoutMs: 30_000 };
  await client.transact(empty, options);
  // The three share a message, of which the leader refuses only two transactions.
  const error = { code: 'permissionDenied', message: refusal };
  await Promise.all([
    t.throwsAsync(client.transact({ ...empty, success: [deploy] }, options), error),
    t.notThrowsAsync(client.transact(empty, options)),
    t.throwsAsync(client.transact({ ...empty, failure: [deploy] }, options), error),
  ]);

  const grpc = new ClientToServer(`127.0.0.1:${port}`, credentials.createInsecure());
  t.teardown(() => grpc.close());
  const relay = grpc.Relay().on('error', () => undefined);
  relay.write({ ...identityWithoutId, to: 'n1' });
  t.regex((await once(relay, 'data'))[0].refused.detail, refusal);
  relay.cancel();

  // Any account can read the agent's token.
  const { answer } = await client.query('services.nodes', {}, { consistency: 'lease' }, 30_000);
  const { address = '', token } = answer.nodes[0]?.standing?.door ?? {};
  t.is(parseAddress(address).port, agentPort);
  const agent = await startProxy(t, agentPort);
  const head = `HTTP/1.1\r\nHost: agent\r\nAuthorization: Bearer ${token}\r\n`;
  const upgrade = `Connection: Upgrade\r\nUpgrade: ${execProtocol}\r\n`;
  t.regex(await send(agent.port, `GET ${execPath} ${head}${upgrade}\r\n`), refusal);
  t.regex(await send(agent.port, `GET /volumes/shop ${head}\r\n`), refusal);

  // In mode `accept`, another account needs a token.
  await cli('security', 'init', '--mode', 'accept', '-c', 'n0.json');
  const needsToken = /mode \\?"accept.* belongs to user ID 65534/;
  await until('the mode', async () => needsToken.test(await send(tcpProxy.port, document)));
  t.regex(await send(agent.port, `GET ${execPath} ${head}${upgrade}\r\n`), needsToken);
  t.regex(await send(agent.port, `GET /volumes/shop ${head}\r\n`), needsToken);
  const httpProxy = await startProxy(t, httpPort);
  const tokenFile = join(cluster.folder, 'admin.token');
  const credentialFlags = ['--ca', join(cluster.folder, 'tls/ca.pem'), '--token-file', tokenFile];
  const restart = ['service', 'restart', 'shop'];
  const tokenLine = `token ${readFileSync(tokenFile, 'utf8').trim()}\n`;
  await until('the token', async () =>
    /^accepted/.test(await send(tcpProxy.port, tokenLine + document)),
  );
  for (const [anonymous, authenticated] of [
    [
      ['-c', config],
      ['-c', config],
    ],
    ['http', 'https'].map(scheme => ['--url', `${scheme}://127.0.0.1:${httpProxy.port}`]),
  ] as [string[], string[]][]) {
    t.regex((await cli(...restart, ...anonymous)).stderr, needsToken);
    t.like(await cli(...restart, ...authenticated, ...credentialFlags), { code: 0 });
  }

  editConfiguration(cluster, 'n0', { security: { mode: 'off' } });
  await until('the section', async () => /^accepted/.test(await send(tcpProxy.port, document)));
});

test('a server without services exchanges no message with a peer of another account', async t => {
  const cluster = await TestCluster.create(t, { count: 2 });
  const [n0, n1] = [cluster.addressOf('n0').port, cluster.addressOf('n1').port];
  const [toN0, toN1] = await Promise.all([startProxy(t, n0), startProxy(t, n1)]);
  editConfiguration(cluster, 'n0', { nodes: { n0: `:${n0}`, n1: `:${toN1.port}` } });
  const nodes = { n0: `:${toN0.port}`, n1: `:${n1}` };
  editConfiguration(cluster, 'n1', { nodes, security: { mode: 'off' } });
  cluster.startServer('n1');
  await until('n1 to listen', () => cluster.output('n1').includes('listens on'));
  const server = cluster.startServer('n0');
  await until('the refusal', () => refusal.test(cluster.output('n0')));
  await toN1.waitFor(/received/);
  t.notRegex(toN1.output(), /received [1-9]/);
  t.notRegex(cluster.output('n0') + cluster.output('n1'), /election won/);
  server.kill();
  await cluster.waitForExit('n0');
});
