import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { parseAddress } from '../../../src/common/addresses.ts';
import { decode, encode } from '../../../src/common/codec/codec.ts';
import { formatUdpAddress, parseUdpAddress } from '../../../src/machines/services/instance.ts';
import { publishedPortCodec } from '../../../src/machines/services/unit.ts';
import { ProcessDriver } from '../../../src/orchestrator/drivers/process/process-driver.ts';
import { InstanceLogs } from '../../../src/orchestrator/logs/instance-logs.ts';
import { AgentServer } from '../../../src/orchestrator/proxy/agent-server.ts';
import {
  createDatagramParser,
  frameDatagram,
} from '../../../src/orchestrator/proxy/datagram-stream.ts';
import { dial, dialUdp, type ProxyTarget } from '../../../src/orchestrator/proxy/dial.ts';
import { PublishedPorts } from '../../../src/orchestrator/proxy/published-ports.ts';
import { CredentialStore } from '../../../src/security/credential-store.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { testOnLinux } from '../../fixtures/prerequisites.ts';
import { until } from '../../fixtures/until.ts';

/* Tests published UDP ports. */

const host = '127.0.0.1';

async function openUdp(t: ExecutionContext): Promise<Socket> {
  const socket = createSocket('udp4').bind(0, host);
  t.teardown(() => socket.close());
  await once(socket, 'listening');
  return socket;
}

/** Starts a service that answers each datagram with its name and the datagram. */
async function startService(t: ExecutionContext, name: string): Promise<string> {
  const socket = await openUdp(t);
  socket.on('message', (data, { port }) => socket.send(`${name} ${data}`, port, host));
  return `${host}:${socket.address().port}`;
}

async function exchange(
  client: Socket,
  port: number,
  data: string,
  timeoutMs = 30_000,
): Promise<string> {
  client.send(data, port, host);
  const [reply] = await once(client, 'message', { signal: AbortSignal.timeout(timeoutMs) });
  return String(reply);
}

async function publish(t: ExecutionContext, targets: readonly ProxyTarget[]) {
  const [port = 0] = await freePorts(1);
  const ports = new PublishedPorts(() => true);
  t.teardown(() => ports.close());
  const place = { host, port };
  const setTargets = (udpTargets: readonly ProxyTarget[]): void =>
    ports.setRoutes([
      { place, targets: [] },
      { place, protocol: 'udp', targets: udpTargets },
    ]);
  setTargets(targets);
  await until('the port is open for TCP and UDP', () => ports.listensOn.length === 2);
  return { port, setTargets };
}

function createFolder(t: ExecutionContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  return folder;
}

async function startAgent(t: ExecutionContext, localAddress: string, port?: number) {
  const failIfCalled = async () => t.fail('security is off');
  const server = await AgentServer.start({
    ...{ host: '0.0.0.0', bindHost: host, port, logs: new InstanceLogs(createFolder(t)) },
    isLocalInstance: address => address === localAddress,
    security: {
      credentials: new CredentialStore({}),
      authorizeLogs: failIfCalled,
      authorizeExec: failIfCalled,
      isMember: () => true,
      listRevokedSerials: failIfCalled,
    },
  });
  t.teardown(() => server.close());
  return { ...server.endpoint, node: 'n0' };
}

test('a UDP client stays with one instance until that instance leaves', async t => {
  const one = { address: await startService(t, 'one'), agent: undefined };
  const two = { address: await startService(t, 'two'), agent: undefined };
  const { port, setTargets } = await publish(t, [one, two]);
  const [first, second] = [await openUdp(t), await openUdp(t)];
  t.is(await exchange(first, port, 'a'), 'one a');
  t.is(await exchange(first, port, 'b'), 'one b');
  t.is(await exchange(second, port, 'c'), 'two c');
  setTargets([two]);
  t.is(await exchange(first, port, 'd'), 'two d');
});

test('an agent tunnels empty and large datagrams, and only to the UDP ports of its instances', async t => {
  const [address, foreign] = [await startService(t, 'own'), await startService(t, 'foreign')];
  const agent = await startAgent(t, formatUdpAddress(address));
  const { port } = await publish(t, [{ address, agent }]);
  const client = await openUdp(t);
  for (const data of ['', 'x'.repeat(65_000)])
    t.true((await exchange(client, port, data)) === `own ${data}`);
  await t.throwsAsync(dialUdp({ address: foreign, agent }), { message: /no such instance/ });
  await t.throwsAsync(dial({ address, agent }), { message: /no such instance/ });
});

test('an agent listens on the configured port, or on a later one if that is in use', async t => {
  const [port = 0] = await freePorts(1);
  t.is(parseAddress((await startAgent(t, '', port)).address).port, port);
  const nextPort = parseAddress((await startAgent(t, '', port)).address).port;
  t.true(nextPort > port && nextPort < port + 10);
});

test('datagram boundaries survive any chunking of the stream', t => {
  const datagrams = ['first', '', 'x'.repeat(300)];
  const bytes = Buffer.concat(datagrams.map(datagram => frameDatagram(Buffer.from(datagram))));
  for (const size of [1, 2, 3, 7, bytes.length]) {
    const received: string[] = [];
    const parse = createDatagramParser(datagram => received.push(String(datagram)));
    for (let offset = 0; offset < bytes.length; offset += size)
      parse(bytes.subarray(offset, offset + size));
    t.deepEqual(received, datagrams);
  }
});

test('the lowest and highest published ports keep their protocol when stored', t => {
  for (const port of [1, 65_535]) {
    const tcp = { host, port, service: 'dns', target: 53 };
    for (const value of [tcp, { ...tcp, protocol: 'udp' as const }])
      t.deepEqual(decode(publishedPortCodec, encode(publishedPortCodec, value)), value);
  }
  t.throws(() => encode(publishedPortCodec, { host, port: 65_536, service: 'dns', target: 53 }));
});

testOnLinux('/proc')('a process gets the number of its UDP port in a variable', async t => {
  const driver = new ProcessDriver({
    folder: createFolder(t),
    node: 'n0',
    commands: [process.execPath],
  });
  const program = `const socket = require('node:dgram').createSocket('udp4');
    socket.on('message', (_, { port }) => socket.send('pong', port));
    socket.bind(Number(process.env.PORT_53), '${host}');`;
  const service = {
    name: 'dns',
    command: [process.execPath, '-e', program],
    ports: [80],
    udpPorts: [53],
  };
  const spec = { instance: 'a', epoch: 1, deployment: 'd', unit: 'dns', replica: 0 };
  const content = JSON.stringify({ services: [service] });
  const instance = await driver.start({ ...spec, content });
  t.teardown(async () => {
    instance.kill();
    await instance.ended;
  });
  const [address = ''] = instance.addresses.flatMap(entry => parseUdpAddress(entry.address) ?? []);
  const client = await openUdp(t);
  const ping = () =>
    exchange(client, parseAddress(address).port, 'ping', 100).catch(() => undefined);
  t.is(await until('a reply', ping), 'pong');
});
