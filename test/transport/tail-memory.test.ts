import { credentials } from '@grpc/grpc-js';
import test from 'ava';
import { append } from '../../src/consensus/replication/append.ts';
import type { Replica } from '../../src/consensus/state/replica.ts';
import type { Entry, PullBatch } from '../../src/consensus/state/types.ts';
import type { ClientToServerHandlers } from '../../src/transport/generated/gossipraft/ClientToServer.ts';
import type { ServerToServerHandlers } from '../../src/transport/generated/gossipraft/ServerToServer.ts';
import { startGrpcServer } from '../../src/transport/grpc/grpc-server.ts';
import { ClientToServer, ServerToServer } from '../../src/transport/grpc/proto-definitions.ts';
import { ChunkAssembler } from '../../src/transport/wire/chunks.ts';
import { readPullReply, writePullReply } from '../../src/transport/wire/messages.ts';
import { at, makeEntries, monotonicMs, replica } from '../consensus/fixtures.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { until } from '../fixtures/until.ts';

/* These tests use real connections, because they depend on how gRPC allocates message buffers. */

const host = '127.0.0.1';
const messageCount = 1000;
const makePayload = (bytes: number): Buffer => Buffer.alloc(bytes, 'x');

const appendTo = (server: Replica, entries: readonly Entry[]): void =>
  append(server, { now: monotonicMs(0), effects: [], outbox: [] }, entries);

/** Returns the total size of the buffers that the log tail retains. */
function retainedBytes({ log }: Replica): number {
  const buffers = new Set(log.tail.map(entry => entry.payload.buffer));
  return [...buffers].reduce((sum, { byteLength }) => sum + byteLength, 0);
}

test('client commands received over gRPC and cached in the leader’s log retain at most 25% more memory than their counted size', async t => {
  const server = replica({ term: 1 });
  const PutEntries: ClientToServerHandlers['PutEntries'] = call => {
    call.on('data', ({ commands, requestId }: { commands: Buffer[]; requestId: number }) => {
      const first = server.log.lastIndex + 1;
      const entries = makeEntries(
        commands.map(() => 1),
        first,
      );
      appendTo(
        server,
        entries.map((entry, index) => ({ ...entry, payload: commands[index] ?? makePayload(0) })),
      );
      call.write({ requestId, accepted: at(1, first) });
    });
    call.on('end', () => call.end());
  };
  const [port = 0] = await freePorts(1);
  const grpc = await startGrpcServer({ host, port }, [
    { definition: ClientToServer.service, implementation: { PutEntries } },
  ]);
  t.teardown(() => grpc.close());
  const client = new ClientToServer(`${host}:${port}`, credentials.createInsecure());
  t.teardown(() => client.close());
  const stream = client.putEntries();
  stream.on('error', () => undefined);
  // Send the requests sequentially, as a single client would.
  const write = (requestId: number): void => {
    const commands = requestId % 2 === 0 ? [makePayload(300)] : [makePayload(40), makePayload(900)];
    if (requestId <= messageCount) stream.write({ clusterName: 'test', requestId, commands });
  };
  stream.on('data', ({ requestId }) => write(requestId + 1));
  write(1);
  await until('all entries are appended', () => server.log.lastIndex === 1.5 * messageCount);
  t.true(retainedBytes(server) <= 1.25 * server.log.tailBytes);
});

test('a follower’s cache of entries received over gRPC retains at most 25% more memory than log.tailBytes reports', async t => {
  const server = replica({ term: 1 });
  const PullEntries: ServerToServerHandlers['PullEntries'] = call => {
    for (let index = 1; index <= messageCount; index += 1) {
      const [entry] = makeEntries([1], index);
      if (entry === undefined) return;
      const batch: PullBatch = {
        type: 'pullBatch',
        pullId: 1,
        prev: at(1, index - 1),
        entries: [{ ...entry, payload: makePayload(300) }],
        sourceLast: at(1, index),
        path: [],
      };
      for (const part of writePullReply(batch)) call.write({ envelope: null, ...part });
    }
    call.end();
  };
  const [port = 0] = await freePorts(1);
  const grpc = await startGrpcServer({ host, port }, [
    { definition: ServerToServer.service, implementation: { PullEntries } },
  ]);
  t.teardown(() => grpc.close());
  const client = new ServerToServer(`${host}:${port}`, credentials.createInsecure());
  t.teardown(() => client.close());
  const stream = client.pullEntries();
  const assembler = new ChunkAssembler();
  stream.on('data', reply => {
    const body = readPullReply(reply, assembler);
    if (body.type === 'pullBatch') appendTo(server, body.entries);
  });
  await until('all entries are appended', () => server.log.lastIndex === messageCount);
  t.true(retainedBytes(server) <= 1.25 * server.log.tailBytes);
});
