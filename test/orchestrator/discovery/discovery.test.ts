import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import test, { type ExecutionContext } from 'ava';
import {
  parseSocketTable,
  readListeningPorts,
} from '../../../src/orchestrator/discovery/listening-ports.ts';
import { runRelay } from '../../../src/orchestrator/discovery/relay.ts';
import { RelayLink } from '../../../src/orchestrator/discovery/relay-link.ts';
import { relaySocketName } from '../../../src/orchestrator/discovery/relay-protocol.ts';
import { openSocket } from '../../../src/orchestrator/proxy/open-socket.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { testOnLinux } from '../../fixtures/prerequisites.ts';
import { until } from '../../fixtures/until.ts';
import { discoveryCases } from './discovery-cases.ts';

const host = '127.0.0.1';

for (const { title, run } of discoveryCases) {
  if (title.includes('opens tunnels'))
    testOnLinux('/proc')(title, t => t.notThrowsAsync(async () => run()));
  else test(title, t => t.notThrowsAsync(async () => run()));
}

/** Starts a server that greets first, as many databases do, and then echoes. Returns its port. */
async function startService(t: ExecutionContext, name: string, address = host): Promise<number> {
  const server = createServer({ allowHalfOpen: true }, socket => {
    socket.on('error', () => undefined).write(`${name} `);
    socket.pipe(socket);
  });
  await once(server.listen(0, address), 'listening');
  t.teardown(() => server.close());
  return (server.address() as AddressInfo).port;
}

function createFolder(t: ExecutionContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  return folder;
}

testOnLinux('/proc')(
  'a relay forwards locally and through its agent, keeps local routes without it, and follows the next agent',
  async t => {
    const folder = createFolder(t);
    const [port = 0] = await freePorts(1);
    const [localPort, remotePort] = [
      await startService(t, 'local'),
      await startService(t, 'remote'),
    ];
    const startAgent = async (targets: readonly { address: string; node?: string }[]) => {
      const link = await RelayLink.listen(folder, () => openSocket({ host, port: remotePort }));
      link.setRoutes(
        targets.length === 0 ? [] : [{ place: { host, port }, protocol: 'tcp', targets }],
      );
      await until('the relay to apply its routes', () => link.isCurrent);
      return link;
    };
    const exchange = (data: string) => text(connect({ host, port, allowHalfOpen: true }).end(data));
    const stopRelay = new AbortController();
    const relay = runRelay(join(folder, relaySocketName), stopRelay.signal);
    const firstAgent = await startAgent([
      { address: `${host}:${localPort}` },
      { address: 'id:80', node: 'n1' },
    ]);
    const payload = 'x'.repeat(1024 * 1024);
    t.true((await exchange(payload)) === `local ${payload}`);
    t.true((await exchange(payload)) === `remote ${payload}`);
    firstAgent.close();
    t.deepEqual([await exchange('a'), await exchange('b')], ['local a', 'local b']);
    const secondAgent = await startAgent([]);
    await t.throwsAsync(exchange('c'), { code: 'ECONNREFUSED' });
    stopRelay.abort();
    secondAgent.close();
    await relay;
  },
);

testOnLinux('/proc')(
  "a relay's socket may be in a directory whose path is too long for a socket",
  async t => {
    const folder = join(createFolder(t), 'long'.repeat(40));
    mkdirSync(folder);
    await t.notThrowsAsync(async () => (await RelayLink.listen(folder, () => t.fail())).close());
  },
);

testOnLinux('/proc')(
  "a process's open ports exclude loopback listeners and UDP clients",
  async t => {
    const loopbackPort = await startService(t, 'private');
    const udp = createSocket('udp4').bind(0);
    t.teardown(() => udp.close());
    await once(udp, 'listening');
    const { port } = udp.address();
    const ports = await readListeningPorts(process.pid, []);
    t.false(ports.tcp.includes(loopbackPort));
    t.is(ports.udp.includes(port), port < 32_768);
    t.true((await readListeningPorts(process.pid, [port])).udp.includes(port));
  },
);

test('socket tables yield listeners on IPv4 and IPv6 addresses, but no connections', t => {
  const table = [
    '  sl  local_address rem_address   st tx_queue rx_queue',
    '   0: 00000000:1538 00000000:0000 0A 00000000:00000000',
    '   1: 0B00007F:A1B2 00000000:0000 0A 00000000:00000000',
    '   2: 0300590A:0051 0200590A:D431 01 00000000:00000000',
    `   3: ${'0'.repeat(32)}:0050 ${'0'.repeat(32)}:0000 0A 00000000:00000000`,
    `   4: ${'0'.repeat(24)}01000000:0052 ${'0'.repeat(32)}:0000 0A 00000000:00000000`,
  ].join('\n');
  t.deepEqual(parseSocketTable(table, 'tcp'), [5432, 80]);
});
