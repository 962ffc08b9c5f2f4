import { setTimeout as wait } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import { noPosition } from '../../../src/consensus/state/position.ts';
import type { Message, MonotonicMs } from '../../../src/consensus/state/types.ts';
import { startGrpcServer } from '../../../src/transport/grpc/grpc-server.ts';
import { createGrpcTransport } from '../../../src/transport/peer/grpc-transport.ts';
import type { LinkTimeouts } from '../../../src/transport/peer/peer-link.ts';
import { clusterId, nodeId } from '../../consensus/fixtures.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { until } from '../../fixtures/until.ts';
import { envelope } from './tls-fixture.ts';

const host = '127.0.0.1';
const neverMs = 3_600_000;
const heartbeat = { type: 'heartbeat', probeMs: 1 as MonotonicMs } as const;
const pull = { type: 'pullEntries', pullId: 1, prev: noPosition, windowBytes: 1024 };
const update = { type: 'updatePosition', isOneWay: true } as const;

/** Starts a transport that, like the core, sends a heartbeat on every new connection. */
async function startPeer(t: ExecutionContext, name: string, timeouts: Partial<LinkTimeouts> = {}) {
  const [port = 0] = await freePorts(1);
  const state = { events: [] as string[], received: [] as string[], sockets: 0, isMute: false };
  const send = (to: string, body: object): void =>
    transport.send({ envelope: envelope(name, to), body } as Message);
  const { transport, service } = createGrpcTransport({
    cluster: () => ({ clusterId, clusterName: 'test' }),
    self: nodeId(name),
    isMember: () => true,
    silenceMs: neverMs,
    idleMs: neverMs,
    ...timeouts,
    fetchSnapshot: call => call.end(),
    listener: {
      received: ({ envelope: { from }, body }) => {
        state.received.push(body.type);
        if (body.type !== 'heartbeat' || state.isMute) return;
        send(from, { ...body, type: 'heartbeatReply', staleMs: undefined, upTo: noPosition });
      },
      connected: peer => {
        state.events.push('connected');
        send(peer, heartbeat);
      },
      disconnected: () => state.events.push('disconnected'),
      connectionRefused: () => state.events.push('connectionRefused'),
      foreign: () => state.events.push('foreign'),
      refused: (_address, reason) => state.events.push(reason),
    },
  });
  const server = await startGrpcServer({ host, port }, [service], {
    admitted: ({ socket }) => {
      state.sockets += 1;
      socket.once('close', () => {
        state.sockets -= 1;
      });
    },
  });
  t.teardown(() => Promise.all([transport.close(), server.close()]));
  return { address: { id: nodeId(name), host, port }, transport, server, state, send };
}

/** Starts n0 with five peers, all at the address of n1, so that n1 sees any link that opens. */
async function startPair(t: ExecutionContext, timeouts: Partial<LinkTimeouts> = {}) {
  const [local, remote] = [await startPeer(t, 'n0', timeouts), await startPeer(t, 'n1')];
  const peers = [1, 2, 3, 4, 5].map(index => ({ ...remote.address, id: nodeId(`n${index}`) }));
  local.transport.setPeers(peers);
  const connect = async (): Promise<void> => {
    local.state.received.length = 0;
    await until('a heartbeat is answered', () => {
      if (local.state.received.length > 0) return true;
      local.send('n1', heartbeat);
      return false;
    });
  };
  return { local, remote, peers, connect };
}

/**
 * Waits for a period without events, and calls `begin` at the start of each attempt. A slow machine
 * can cause a reconnect, so one period with events proves nothing. A faulty link is never quiet.
 */
const untilQuiet = (events: string[], periodMs: number, begin?: () => void) =>
  until(`${periodMs} ms without a link event`, async () => {
    events.length = 0;
    begin?.();
    await wait(periodMs);
    return events.length === 0;
  });

test('with five peers, a link opens at its first request and the pull connection at the first pull', async t => {
  const { local, remote, connect } = await startPair(t);
  await connect();
  t.deepEqual(local.transport.connectedPeers(), ['n1']);
  t.is(remote.state.sockets, 1);
  // The peer still listens on its old address, which the late pull connection must use too.
  const [unusedPort = 0] = await freePorts(1);
  local.transport.setPeers(
    [1, 2, 3, 4, 5].map(index => ({ id: nodeId(`n${index}`), host, port: unusedPort })),
  );
  local.send('n1', pull);
  local.send('n1', update);
  await until('both requests arrive', () =>
    [pull.type, update.type].every(type => remote.state.received.includes(type)),
  );
  t.is(remote.state.sockets, 2);
});

test('an unused link releases its sockets, and the next request opens it again', async t => {
  const { local, remote, connect } = await startPair(t, { idleMs: 150 });
  await connect();
  await until('the pull arrives', () => {
    local.send('n1', pull);
    local.send('n1', update);
    return remote.state.received.includes(pull.type);
  });
  await until('the sockets are closed', () => remote.state.sockets === 0);
  t.deepEqual(local.transport.connectedPeers(), []);
  await connect();
  t.false(local.state.events.includes('connectionRefused'));
});

test('with up to four peers, links open without a request and stay open until the cluster grows', async t => {
  const { local, remote, peers } = await startPair(t, { idleMs: 20 });
  local.transport.setPeers([remote.address]);
  await until('both connections are open', () => remote.state.sockets === 2);
  await wait(60);
  t.deepEqual(local.state.events, ['connected']);
  local.transport.setPeers(peers);
  await until('the sockets are closed', () => remote.state.sockets === 0);
});

test('a quiet link stays connected, and reconnects only when a heartbeat is unanswered', async t => {
  const { local, remote, connect } = await startPair(t, { silenceMs: 200 });
  await connect();
  await untilQuiet(local.state.events, 300, () => local.send('n1', update));
  t.deepEqual(local.transport.connectedPeers(), ['n1']);
  remote.state.isMute = true;
  local.send('n1', heartbeat);
  await until('the link reconnects', () => local.state.events.includes('connected'));
});

test('a quiet link reports a refused connection when its peer exits', async t => {
  const { local, remote, connect } = await startPair(t);
  await connect();
  await remote.server.close();
  await until('the refusal is reported', () => local.state.events.includes('connectionRefused'));
  t.deepEqual(local.state.events, ['connected', 'disconnected', 'connectionRefused']);
});

test('an unused link stops reconnecting to a peer that accepts connections and never replies', async t => {
  const { local, remote } = await startPair(t, { silenceMs: 50, idleMs: 300 });
  remote.state.isMute = true;
  local.send('n1', heartbeat);
  await untilQuiet(local.state.events, 500);
  t.deepEqual(local.transport.connectedPeers(), []);
});
