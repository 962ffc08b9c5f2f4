import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { isDeepStrictEqual } from 'node:util';
import { status } from '@grpc/grpc-js';
import test, { type ExecutionContext } from 'ava';
import { systemTimers } from '../../src/common/scheduling/system-timers.ts';
import { mebibyte } from '../../src/common/types.ts';
import type { ClusterId, LogIndex, NodeId, Position } from '../../src/consensus/state/types.ts';
import type { ArchivedBatch } from '../../src/formats/journal-batch.ts';
import { journalSlot } from '../../src/machines/journal/state.ts';
import { type KeysState, keysSlot } from '../../src/machines/kv/state.ts';
import { encodeCommand } from '../../src/machines/runtime/command.ts';
import { captureState } from '../../src/machines/runtime/encoding/snapshot-records.ts';
import {
  applyEntry,
  createReplicatedState,
  type ReplicatedState,
} from '../../src/machines/runtime/replicated-state.ts';
import { DownloadProgress } from '../../src/server/snapshot/download-progress.ts';
import { SnapshotFetcher } from '../../src/server/snapshot/snapshot-fetcher.ts';
import { SnapshotSource } from '../../src/server/snapshot/snapshot-source.ts';
import { JournalArchive } from '../../src/storage/archive/journal-archive.ts';
import { nodeFileSystem } from '../../src/storage/fs/file-system.ts';
import { MemoryStore } from '../../src/storage/log/memory-store.ts';
import { listSnapshotPaths, writeSnapshot } from '../../src/storage/snapshot/snapshot-file.ts';
import type { ServerToServerHandlers } from '../../src/transport/generated/gossipraft/ServerToServer.ts';
import { startGrpcServer } from '../../src/transport/grpc/grpc-server.ts';
import { ServerToServer } from '../../src/transport/grpc/proto-definitions.ts';
import { ChunkAssembler, chunkMaxBytes } from '../../src/transport/wire/chunks.ts';
import { readEnvelope } from '../../src/transport/wire/gossip.ts';
import {
  BatchGroupWriter,
  readBatchGroup,
  readTransferHeader,
  readTransferRequest,
  readTransferredBatch,
  writeTransferredBatch,
} from '../../src/transport/wire/snapshot.ts';
import { requirePresent } from '../../src/transport/wire/validate.ts';
import { clusterId, fact, makeMessage } from '../consensus/fixtures.ts';
import { putKey, transactCommand, txn } from '../fixtures/commands.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { until } from '../fixtures/until.ts';

type Call = Parameters<ServerToServerHandlers['FetchSnapshot']>[0];

const healthyRepair = {
  createGuard: () => () => undefined,
  prepareSnapshot: () => Promise.resolve(),
};

const emptyLogView = { committedPositionNear: () => ({ term: 0, index: 0 }) as Position };

/** Aborts the call after the given number of snapshot bytes. */
function breakAfter(call: Call, bytes: number): void {
  const write = call.write.bind(call);
  let sent = 0;
  call.write = (reply: { data?: Uint8Array | string }) => {
    sent += reply.data?.length ?? 0;
    if (sent <= bytes) return write(reply);
    call.emit('error', { code: status.ABORTED, details: 'cut' });
    return true;
  };
}

/** A state with this many keys of 1 kB. */
function stateWith(keys: number): ReplicatedState {
  const state = createReplicatedState();
  const open = encodeCommand({ type: 'openSession', nonce: 'n' });
  const entry = { term: 1, wallMs: 1, kind: 'command' as const };
  applyEntry(state, { ...entry, index: 1, payload: open });
  for (let index = 2; index <= keys + 1; index += 1) {
    const command = transactCommand(
      { session: 1, sequence: index },
      txn(putKey(`key ${index}`, 'v'.repeat(1000))),
    );
    applyEntry(state, { ...entry, index, payload: encodeCommand(command) });
  }
  return state;
}

test('an interrupted snapshot download resumes after the bytes already received and also copies the archived journal entries', async t => {
  const root = mkdtempSync(join(tmpdir(), 'gossip-raft-transfer-'));
  t.teardown(() => rmSync(root, { recursive: true, force: true }));
  const [source, target] = [join(root, 'source'), join(root, 'target')];
  for (const folder of [source, target]) mkdirSync(folder);
  const state = stateWith(20_000);
  const position = { term: 1, index: state.appliedIndex } as Position;
  const savedSnapshot = await writeSnapshot(
    nodeFileSystem,
    source,
    { clusterName: 'test', clusterId, position, commandLevel: 1 },
    captureState(state),
  );
  const archive = new JournalArchive(nodeFileSystem, source);
  const journal = { ...journalSlot.create(), lastSeq: 2 };
  state.states = { ...state.states, [journalSlot.name]: journal };
  const batch = { index: 2, term: 1, wallMs: 1, firstSeq: 1, count: 2, data: Buffer.from('[1,2]') };
  await archive.add(
    (async function* () {
      yield batch;
    })(),
    2,
  );

  const [port = 0] = await freePorts(1);
  const log = new MemoryStore({ persisted: () => undefined, failed: () => undefined });
  const snapshotSource = new SnapshotSource({
    view: emptyLogView,
    isMember: ({ id }) => id === 'n0',
    directory: source,
    sources: { state, log, archive, timers: systemTimers },
    getRepair: () => healthyRepair,
  });
  let calls = 0;
  const FetchSnapshot: ServerToServerHandlers['FetchSnapshot'] = call => {
    calls += 1;
    if (calls === 1) breakAfter(call, 2_000_000);
    snapshotSource.serve(call, readEnvelope(requirePresent(call.request.envelope, 'envelope')));
  };
  const services = [{ definition: ServerToServer.service, implementation: { FetchSnapshot } }];
  const server = await startGrpcServer({ host: 'localhost', port }, services);
  t.teardown(() => server.close());

  const messages: string[] = [];
  const targetArchive = new JournalArchive(nodeFileSystem, target);
  const fetcher = new SnapshotFetcher({
    envelope: source => ({
      ...makeMessage({ type: 'requestVote' }, [fact('n0')]).envelope,
      to: source,
    }),
    directory: target,
    archive: targetArchive,
    addressOf: id => ({ id, host: 'localhost', port }),
    log: text => messages.push(text),
    beforeInstall: (): void =>
      void t.regex(fetcher.describeProgress() ?? '', /^[1-9][\d.]* (of [\d.]+ )?MiB/),
  });
  t.is(await fetcher.fetch('n1' as NodeId), undefined);
  const partialBytes = statSync(join(target, 'snapshot.part')).size;
  t.true(partialBytes > 1_000_000 && partialBytes < (savedSnapshot?.sizeBytes ?? 0));

  const fetched = await fetcher.fetch('n1' as NodeId);
  t.deepEqual(fetched?.position, position);
  t.is(fetcher.describeProgress(), undefined);
  t.true(messages.some(text => text === `resuming the snapshot download at byte ${partialBytes}`));
  const keys = fetched?.state.states[keysSlot.name] as KeysState | undefined;
  t.is(keys?.keys.size, 20_000);
  t.is(targetArchive.lastSeq, 2);
  t.is(listSnapshotPaths(nodeFileSystem, target).length, 1);
});

/** Starts a source that sends `content()` as its snapshot, followed by one journal entry. */
async function serveFile(t: ExecutionContext, content: () => Buffer) {
  const [port = 0] = await freePorts(1);
  const fileServer = { port, openCount: 0 };
  const FetchSnapshot: ServerToServerHandlers['FetchSnapshot'] = call => {
    fileServer.openCount += 1;
    call.on('cancelled', () => {
      fileServer.openCount -= 1;
    });
    const data = content();
    const position = { term: 1, index: 9 };
    call.write({ header: { position, sizeBytes: data.length, offset: 0 } });
    call.write({ data });
    const batch = { index: 5, term: 1, wallMs: 1, firstSeq: 1, count: 1, data: Buffer.from('[1]') };
    call.write({ batch });
    call.write({ isComplete: true });
  };
  const services = [{ definition: ServerToServer.service, implementation: { FetchSnapshot } }];
  const server = await startGrpcServer({ host: 'localhost', port }, services);
  t.teardown(() => server.close());
  return fileServer;
}

test('a fetched snapshot and its journal entries are rejected if the snapshot is corrupt or from another cluster', async t => {
  const root = mkdtempSync(join(tmpdir(), 'gossip-raft-transfer-'));
  t.teardown(() => rmSync(root, { recursive: true, force: true }));
  const [source, target] = [join(root, 'source'), join(root, 'target')];
  for (const folder of [source, target]) mkdirSync(folder);
  const createSnapshotFile = async (of: ClusterId) => {
    const position = { term: 1, index: 9 } as Position;
    const header = { clusterName: 'test', clusterId: of, position, commandLevel: 1 };
    const savedSnapshot = await writeSnapshot(
      nodeFileSystem,
      source,
      header,
      captureState(stateWith(8)),
    );
    return readFileSync(savedSnapshot?.path ?? '');
  };
  const intact = await createSnapshotFile(clusterId);
  const corrupt = Buffer.from(intact);
  corrupt[200] = (corrupt[200] ?? 0) ^ 1;
  let sent = corrupt;
  const fileServer = await serveFile(t, () => sent);
  const { port } = fileServer;
  const targetArchive = new JournalArchive(nodeFileSystem, target);
  const messages: string[] = [];
  const fetcher = new SnapshotFetcher({
    envelope: to => ({ ...makeMessage({ type: 'requestVote' }, [fact('n0')]).envelope, to }),
    directory: target,
    archive: targetArchive,
    addressOf: id => ({ id, host: 'localhost', port }),
    log: text => messages.push(text),
  });
  t.is(await fetcher.fetch('n1' as NodeId), undefined);
  sent = await createSnapshotFile('another' as ClusterId);
  t.is(await fetcher.fetch('n1' as NodeId), undefined);
  t.regex(messages.join(), /is corrupt.*the snapshot belongs to cluster another/);
  t.deepEqual([targetArchive.lastSeq, targetArchive.throughIndex], [0, 0]);
  sent = intact;
  t.is((await fetcher.fetch('n1' as NodeId))?.position.index, 9 as LogIndex);
  t.is(targetArchive.lastSeq, 1);
  await until('all snapshot streams are closed', () => fileServer.openCount === 0);
});

/** Returns 6,000 small batches between holes, and one batch that needs chunks in their middle. */
const createBatches = (): ArchivedBatch[] =>
  Array.from({ length: 12_000 }, (_, at) => {
    const header = { index: at + 1, term: 1, wallMs: 1.7e12 + at, firstSeq: at + 1, count: 1 };
    const text = 'x'.repeat(at === 5000 ? 2 * chunkMaxBytes : 100);
    const trace = at % 10 === 0 && { trace: `{"é":"${at}"}` };
    return at % 2 === 1
      ? { ...header, data: Buffer.alloc(0) }
      : { ...header, data: Buffer.from(`["${text}"]`), stream: `orders/é${at}`, ...trace };
  });

for (const takesGroups of [true, false]) {
  test(`a peer that takes ${takesGroups ? 'groups gets a message per chunk' : 'no groups gets a message per batch'}, and the same journal`, async t => {
    const directory = mkdtempSync(join(tmpdir(), 'gossip-raft-transfer-'));
    t.teardown(() => rmSync(directory, { recursive: true, force: true }));
    const [batches, state] = [createBatches(), createReplicatedState()];
    const lastSeq = batches.length;
    state.states = { ...state.states, [journalSlot.name]: { ...journalSlot.create(), lastSeq } };
    const archive = new JournalArchive(nodeFileSystem, directory);
    await archive.add(Readable.from(batches), lastSeq);
    const log = new MemoryStore({ persisted: () => undefined, failed: () => undefined });
    const source = new SnapshotSource({
      view: emptyLogView,
      isMember: () => true,
      directory,
      sources: { state, log, archive, timers: systemTimers },
      getRepair: () => healthyRepair,
    });
    let messageCount = 0;
    const FetchSnapshot: ServerToServerHandlers['FetchSnapshot'] = call => {
      const write = call.write.bind(call);
      call.write = (reply: object) => ++messageCount > 0 && write(reply);
      call.request.takesGroups &&= takesGroups;
      source.serve(call, readEnvelope(requirePresent(call.request.envelope, 'envelope')));
    };
    const [port = 0] = await freePorts(1);
    const services = [{ definition: ServerToServer.service, implementation: { FetchSnapshot } }];
    const server = await startGrpcServer({ host: 'localhost', port }, services);
    t.teardown(() => server.close());
    const fetcher = new SnapshotFetcher({
      envelope: to => ({ ...makeMessage({ type: 'requestVote' }, [fact('n0')]).envelope, to }),
      ...{ directory, archive, log: () => undefined },
      addressOf: id => ({ id, host: 'localhost', port }),
    });
    const received: ArchivedBatch[] = [];
    await fetcher.fetchEntries('n1' as NodeId, { firstSeq: 1, lastSeq }, async fetched => {
      for await (const batch of fetched) received.push({ ...batch, data: Buffer.from(batch.data) });
    });
    t.true(isDeepStrictEqual(received, batches));
    t.true(takesGroups ? messageCount < 100 : messageCount > lastSeq, `${messageCount} messages`);
  });
}

test('readBatchGroup rejects a group with a wrong count or an invalid batch', t => {
  const read = (fields: object, count = 1) => {
    const writer = new BatchGroupWriter();
    const data = Buffer.from('[1]');
    writer.tryAdd({ index: 5, term: 1, wallMs: 7, firstSeq: 3, count: 1, data, ...fields });
    return readBatchGroup({ count, batches: writer.take()?.group?.batches as Buffer });
  };
  t.is(read({ stream: 'a' })[0]?.stream, 'a');
  for (const count of [0, 2, 2 ** 32 - 1]) t.throws(() => read({}, count));
  for (const fields of [
    { firstSeq: 0 },
    { count: 0 },
    { stream: '\n' },
    { trace: '{' },
    { stream: 'a'.repeat(257) },
  ])
    t.throws(() => read(fields));
});

test('a snapshot request from a non-member is rejected', async t => {
  const [port = 0] = await freePorts(1);
  const snapshotSource = new SnapshotSource({
    view: emptyLogView,
    isMember: () => false,
    directory: tmpdir(),
    sources: undefined as never,
    getRepair: () => healthyRepair,
  });
  const FetchSnapshot: ServerToServerHandlers['FetchSnapshot'] = call =>
    snapshotSource.serve(call, readEnvelope(requirePresent(call.request.envelope, 'envelope')));
  const services = [{ definition: ServerToServer.service, implementation: { FetchSnapshot } }];
  const server = await startGrpcServer({ host: 'localhost', port }, services);
  t.teardown(() => server.close());
  const messages: string[] = [];
  const fetcher = new SnapshotFetcher({
    envelope: source => ({
      ...makeMessage({ type: 'requestVote' }, [fact('n9')]).envelope,
      to: source,
    }),
    directory: tmpdir(),
    archive: { lastSeq: 0 } as never,
    addressOf: id => ({ id, host: 'localhost', port }),
    log: text => messages.push(text),
  });
  t.is(await fetcher.fetch('n1' as NodeId), undefined);
  t.regex(messages.join(), /n9 is not a member/);
});

const position = { term: 1, index: 2 };

test('a snapshot transfer rejects replies with an unrequested offset or invalid numeric fields', t => {
  const header = (offset: number, sizeBytes = 100) =>
    readTransferHeader(
      { position, offset, sizeBytes, journalBytes: 0, journalFloor: 0, fingerprint: '' },
      40,
    );
  t.is(header(0).offset, 0);
  t.is(header(40).offset, 40);
  for (const offset of [1, 41, 2 ** 53, Number.NaN, -1]) t.throws(() => header(offset));
  t.throws(() => header(40, 39), { message: /offset is 40/ });
  t.throws(() => header(0, 2 ** 53), { message: /size_bytes/ });
  const batch = { index: 5, term: 1, wallMs: 7, firstSeq: 3, count: 2, data: Buffer.from('[1,2]') };
  const read = (fields: object) => {
    const assembler = new ChunkAssembler();
    return readTransferredBatch(
      { batch: { ...batch, stream: '', trace: '', ...fields }, piece: null },
      assembler,
    );
  };
  t.deepEqual(read({}), batch);
  t.deepEqual(read({ stream: 'a' }), { ...batch, stream: 'a' });
  t.throws(() => read({ stream: 'a'.repeat(257) }));
  for (const field of ['index', 'term', 'wallMs', 'firstSeq', 'count']) {
    for (const value of [-1, 0.5, Number.NaN, 2 ** 53]) {
      t.throws(() => read({ [field]: value }), undefined, field);
    }
  }
  t.throws(() => read({ count: 0 }), { message: /must be at least 1/ });
});

test('a snapshot transfer splits a large batch of journal entries into chunks only if the receiver supports chunking', t => {
  const data = Buffer.alloc(2.5 * chunkMaxBytes, 'x');
  const batch = { index: 5, term: 1, wallMs: 7, firstSeq: 3, count: 2, data };
  const chunks = [...writeTransferredBatch(batch, { takesParts: true })];
  t.is(chunks.length, 3);
  t.is(
    [...writeTransferredBatch(batch, { takesParts: false })].length,
    1,
    'older servers get one message',
  );
  const assembler = new ChunkAssembler();
  const read = chunks.map(part => readTransferredBatch(part as never, assembler));
  t.deepEqual(read, [undefined, undefined, batch]);
});

test('readTransferRequest rejects a snapshot request whose offset or sequence numbers are negative, fractional, NaN or too large', t => {
  const numbers = { offset: 40, afterSeq: 3, throughSeq: 0, minIndex: 7, fingerprint: '' };
  const request = { envelope: null, position, ...numbers, takesParts: true, takesGroups: true };
  t.deepEqual(readTransferRequest(request), {
    known: position,
    ...numbers,
    takesParts: true,
    takesGroups: true,
  });
  t.is(readTransferRequest({ ...request, position: null }).known, undefined);
  for (const field of ['offset', 'afterSeq', 'throughSeq', 'minIndex']) {
    for (const value of [-1, 0.5, Number.NaN, 2 ** 53]) {
      t.throws(() => readTransferRequest({ ...request, [field]: value }), undefined, field);
    }
  }
  t.throws(() => readTransferRequest({ ...request, position: { term: 1, index: -1 } }));
});

test('DownloadProgress estimates the time left from the bytes of this attempt, once a second', t => {
  const progress = new DownloadProgress(100 * mebibyte, 200 * mebibyte, 5000);
  progress.add(10 * mebibyte, 5500);
  t.is(progress.describe(), '100 MiB of 200 MiB');
  progress.add(10 * mebibyte, 7000);
  t.is(progress.describe(), '120 MiB of 200 MiB, about 8 s left');
  progress.add(90 * mebibyte, 9000);
  t.is(progress.describe(), '210 MiB');
});
