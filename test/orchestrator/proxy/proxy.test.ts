import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { InstanceLogs } from '../../../src/orchestrator/logs/instance-logs.ts';
import { AgentServer } from '../../../src/orchestrator/proxy/agent-server.ts';
import { dial } from '../../../src/orchestrator/proxy/dial.ts';
import { PublishedPorts } from '../../../src/orchestrator/proxy/published-ports.ts';
import { CredentialStore } from '../../../src/security/credential-store.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { until } from '../../fixtures/until.ts';

/* Tests published ports and tunnels through other agents. */

const host = '127.0.0.1';
const largePayload = Buffer.alloc(8 * 1024 * 1024, 'x');

/** Starts a server that waits for end of input, then replies with its name and that input. */
async function startService(t: ExecutionContext, name: string): Promise<string> {
  const server = createServer({ allowHalfOpen: true }, socket => {
    const chunks: Buffer[] = [];
    socket.on('error', () => undefined);
    socket.on('data', (chunk: Buffer) => chunks.push(chunk));
    socket.on('end', () => socket.end(Buffer.concat([Buffer.from(name), ...chunks])));
  });
  return listen(t, server);
}

async function listen(t: ExecutionContext, server: Server): Promise<string> {
  await once(server.listen(0, host), 'listening');
  t.teardown(() => server.close());
  return `${host}:${(server.address() as AddressInfo).port}`;
}

async function readAll(socket: Socket): Promise<string> {
  const chunks: Buffer[] = [];
  for await (const chunk of socket) chunks.push(chunk);
  return Buffer.concat(chunks).toString();
}

/** Sends the data, half-closes the connection and returns the full response. */
async function exchange(port: number, data: Buffer | string): Promise<string> {
  const socket = connect({ port, host, allowHalfOpen: true });
  socket.end(data);
  return readAll(socket);
}

function publish(t: ExecutionContext): PublishedPorts {
  const ports = new PublishedPorts(({ host: requested }) => requested === host);
  t.teardown(() => ports.close());
  return ports;
}
const target = (address: string) => ({ address, agent: undefined });

test('the service proxy spreads connections across instances, skips an unreachable one and forwards an 8 MiB payload in full', async t => {
  const [port = 0, deadPort = 0] = await freePorts(2);
  const [first, second] = [await startService(t, 'one'), await startService(t, 'two')];
  const ports = publish(t);
  const place = { host, port };
  const targets = [first, `${host}:${deadPort}`, second].map(target);
  ports.setRoutes([{ place, targets }]);
  await until('the port is open', () => ports.listensOn.includes(port));
  const responses = [await exchange(port, ''), await exchange(port, ''), await exchange(port, '')];
  t.deepEqual(new Set(responses), new Set(['one', 'two']));
  t.is((await exchange(port, largePayload)).length, 'one'.length + largePayload.length);
});

test('the proxy holds a connection until an instance is available, and does not bind disallowed addresses', async t => {
  const [port = 0] = await freePorts(1);
  const ports = publish(t);
  const place = { host, port };
  ports.setRoutes([
    { place, targets: [] },
    { place: { host: '0.0.0.0', port }, targets: [] },
  ]);
  await until('the port is open', () => ports.listensOn.includes(port));
  t.deepEqual(ports.listensOn, [port]);
  const response = exchange(port, 'hello ');
  ports.setRoutes([{ place, targets: [target(await startService(t, 'one '))] }]);
  t.is(await response, 'one hello ');
});

test('the proxy binds a busy port once it becomes free, and releases it when the port is no longer published', async t => {
  const otherServer = createServer();
  const { port } = { port: Number((await listen(t, otherServer)).split(':')[1]) };
  const ports = publish(t);
  ports.setRoutes([{ place: { host, port }, targets: [] }]);
  await new Promise(resolve => setTimeout(resolve, 50));
  t.deepEqual(ports.listensOn, []);
  otherServer.close();
  await until('the port is taken over', () => ports.listensOn.includes(port));
  ports.setRoutes([]);
  t.deepEqual(ports.listensOn, []);
});

test('a node agent opens a TCP tunnel only to service instances on its own node, and only for a caller with a valid token', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const [own, foreign] = [await startService(t, 'own '), await startService(t, 'foreign ')];
  const logs = new InstanceLogs(folder);
  const isLocalInstance = (address: string): boolean => address === own;
  const failIfCalled = async () => t.fail('security is off');
  const security = {
    credentials: new CredentialStore({ security: { mode: 'off', tls: 'tls' } }),
    authorizeLogs: failIfCalled,
    authorizeExec: failIfCalled,
    isMember: () => true,
    listRevokedSerials: failIfCalled,
  };
  const server = await AgentServer.start({ host: '0.0.0.0', logs, isLocalInstance, security });
  t.teardown(() => server.close());
  const endpoint = { ...server.endpoint, node: 'n0' };
  const socket = await dial({ address: own, agent: endpoint });
  socket.end(largePayload);
  t.is((await readAll(socket)).length, 'own '.length + largePayload.length);
  await t.throwsAsync(dial({ address: foreign, agent: endpoint }), { message: /refused a tunnel/ });
  const wrongToken = { ...endpoint, token: 'guessed' };
  await t.throwsAsync(dial({ address: own, agent: wrongToken }), { message: /refused a tunnel/ });
  const [, port] = endpoint.address.split(':');
  t.is((await fetch(`http://${host}:${port}/outputs?deployment=shop`)).status, 403);
});
