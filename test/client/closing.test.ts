import type { ServerDuplexStream, ServerWritableStream } from '@grpc/grpc-js';
import test from 'ava';
import { ClusterClient } from '../../src/client/cluster-client.ts';
import { keyRange } from '../../src/machines/kv/key-range.ts';
import { encodeQueryResult } from '../../src/machines/runtime/query.ts';
import { startGrpcServer } from '../../src/transport/grpc/grpc-server.ts';
import { ClientToServer } from '../../src/transport/grpc/proto-definitions.ts';
import { serveQueries } from '../fixtures/fake-servers.ts';
import { freePorts } from '../fixtures/free-ports.ts';

const emptyRange = { items: [], next: undefined, isMore: false, count: 0, revision: 0, oldest: 0 };
const emptyPage = {
  fields: encodeQueryResult('keys.range', emptyRange),
  view: { server: 'n0', term: 1, appliedIndex: 1, knownCommitIndex: 1 },
  consistency: 'CONSISTENCY_LEASE',
} as const;

type Callback = (error: null, reply: object) => void;

/** Starts a fake leader that opens sessions but never acknowledges a write. */
async function startSilentLeader(
  onSubscribed: () => void,
): Promise<{ port: number; sessions: () => number; close: () => Promise<void> }> {
  const [port = 0] = await freePorts(1);
  let sessionCount = 0;
  const implementation = {
    openSession: (_: unknown, callback: Callback) => {
      sessionCount += 1;
      callback(null, { sessionId: sessionCount });
    },
    ackEntries: (call: ServerWritableStream<unknown, object>) => {
      call.write({ acks: [] });
      onSubscribed();
    },
    putEntries: (call: ServerDuplexStream<unknown, unknown>) => call.resume(),
    ...serveQueries(() => ({ answer: emptyPage })),
  };
  const services = [{ definition: ClientToServer.service, implementation }];
  const server = await startGrpcServer({ host: '127.0.0.1', port }, services);
  return { port, sessions: () => sessionCount, close: () => server.close() };
}

const createClient = (port: number, connectsAtOnce: boolean): ClusterClient =>
  new ClusterClient({
    clusterName: 'test',
    servers: [{ id: 'n0', host: '127.0.0.1', port }],
    pendingMaxBytes: 1000,
    stallMs: 1000,
    connectsAtOnce,
  });

test('closing the client does not throw at any stage of connecting', async t => {
  let onSubscribed = (): void => undefined;
  const leader = await startSilentLeader(() => onSubscribed());
  t.teardown(leader.close);
  const ticksMax = 60;
  for (let ticks = 0; ticks < ticksMax; ticks += 1) {
    const isSubscribed = new Promise<void>(resolve => {
      onSubscribed = resolve;
    });
    const client = createClient(leader.port, true);
    await isSubscribed;
    for (let tick = 0; tick < ticks; tick += 1) await new Promise(setImmediate);
    client.close();
  }
  t.is(leader.sessions(), ticksMax);
});

test('a ClusterClient that connects lazily and only reads opens no client session on the leader', async t => {
  const leader = await startSilentLeader(() => undefined);
  t.teardown(leader.close);
  const client = createClient(leader.port, false);
  await client.query('keys.range', keyRange({ limit: 1 }), { consistency: 'lease' }, 5000);
  client.close();
  t.is(leader.sessions(), 0);
});

/** Long enough for leftover retry timers to fire. An exception in one fails the test file. */
const retriesEndMs = 500;

const { start, end } = keyRange({ limit: 1 });

test('closing the client rejects pending and later requests, and stops its retries and watches', async t => {
  const [port = 0] = await freePorts(1);
  const client = createClient(port, false);
  const filter = { start, end, puts: true, deletes: true, withPrevious: false };
  const callbacks = { onChanges: () => t.fail(), onEnd: () => t.fail() };
  const watch = () => client.watch({ machine: 'keys', filter, after: 0, ...callbacks });
  watch();
  const read = () =>
    client.query('keys.range', keyRange({ limit: 1 }), { consistency: 'lease' }, 60_000);
  const requests = [read(), client.changeMembers([], 60_000)];
  await new Promise(resolve => setTimeout(resolve, retriesEndMs));
  requests.push(read());
  client.close();
  const transaction = { compare: [], success: [], failure: [] };
  requests.push(read(), client.transact(transaction, { timeoutMs: 60_000 }) as never);
  watch();
  for (const request of requests)
    await t.throwsAsync(request, { message: 'the client was closed' });
  await new Promise(resolve => setTimeout(resolve, retriesEndMs));
});
