import { EventEmitter } from 'node:events';
import test from 'ava';
import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { mebibyte } from '../../../src/common/types.ts';
import { keyRange } from '../../../src/machines/kv/key-range.ts';
import { encodeCommand } from '../../../src/machines/runtime/command.ts';
import { encodeFilter, encodeQuery, executeQuery } from '../../../src/machines/runtime/query.ts';
import {
  applyEntry,
  createReplicatedState,
  type ReplicatedState,
} from '../../../src/machines/runtime/replicated-state.ts';
import { createQueriesHandler } from '../../../src/server/rpc/reads/queries.ts';
import { watch } from '../../../src/server/rpc/reads/watch.ts';
import { AckStream } from '../../../src/server/rpc/writes/ack-stream.ts';
import { writeWithBackpressure } from '../../../src/transport/grpc/backpressure.ts';
import { PullReplyQueue } from '../../../src/transport/peer/pull-replies.ts';
import { EnvelopeWriter } from '../../../src/transport/wire/envelope-stream.ts';
import { at, fact, makeEntries, makeMessage } from '../../consensus/fixtures.ts';
import { putKey, transactCommand, txn } from '../../fixtures/commands.ts';
import { createOpenAccess } from '../../fixtures/open-access.ts';

/** A fake stream whose client reads nothing until `drain` is called. */
class SlowStream extends EventEmitter {
  readonly request: unknown;
  readonly written: object[] = [];
  readonly cancelled = false;
  writableEnded = false;
  #callbacks: (() => void)[] = [];

  constructor(request: object = {}) {
    super();
    this.request = request;
  }

  write(message: object, callback?: () => void): void {
    this.written.push(message);
    if (callback !== undefined) this.#callbacks.push(callback);
  }

  /** Completes all writes made so far. */
  drain(): void {
    const callbacks = this.#callbacks;
    this.#callbacks = [];
    for (const callback of callbacks) callback();
  }

  end(): void {
    this.writableEnded = true;
  }
}

test('AckStream ends the stream when the client stops reading write acknowledgements, instead of buffering them without limit', t => {
  const call = new SlowStream();
  const options = { intervalMs: 1000, isBusy: () => false };
  const acks = new AckStream(call as never, options);
  t.teardown(() => acks.stop());
  const result = Buffer.alloc(mebibyte);
  return new Promise<void>(resolve => {
    let sequence = 0;
    const push = (): void => {
      sequence += 1;
      acks.push({ sequence, position: at(1, sequence), result });
      if (sequence < 40) setImmediate(push);
      else {
        t.true(call.writableEnded);
        t.true(call.written.length < 20);
        resolve();
      }
    };
    push();
  });
});

test('AckStream sends keep-alives only while a commit is pending', async t => {
  const call = new SlowStream();
  let isBusy = false;
  const acks = new AckStream(call as never, { intervalMs: 5, isBusy: () => isBusy });
  t.teardown(() => acks.stop());
  t.is(call.written.length, 1);
  await new Promise(resolve => setTimeout(resolve, 50));
  t.is(call.written.length, 1);
  isBusy = true;
  await new Promise(resolve => setTimeout(resolve, 50));
  t.true(call.written.length > 1);
});

test("a stream write blocked by backpressure fails with the stream's error, not with a timeout", async t => {
  const call = Object.assign(new EventEmitter(), { cancelled: false, write: () => false });
  const written = writeWithBackpressure(call as never, {});
  call.emit('error', new Error('the connection is gone'));
  await t.throwsAsync(written, { message: 'the connection is gone' });
});

test('a stream write blocked by backpressure keeps waiting while the client reads slowly, and times out when it stops reading', async t => {
  const call = Object.assign(new EventEmitter(), {
    cancelled: false,
    writableLength: 16,
    write: () => false,
  });
  const reader = setInterval(() => {
    call.writableLength -= 1;
    if (call.writableLength === 0) call.emit('drain');
  }, 20);
  t.teardown(() => clearInterval(reader));
  await t.notThrowsAsync(writeWithBackpressure(call as never, {}, 100));
  clearInterval(reader);
  await t.throwsAsync(writeWithBackpressure(call as never, {}, 100), {
    message: /has read nothing for 0.1 s/,
  });
});

async function flushEventLoop(): Promise<void> {
  for (let round = 0; round < 50; round += 1) await new Promise(resolve => setImmediate(resolve));
}

/** Sets the keys k1, k2, … with values of 1 MiB. */
function setKeys(state: ReplicatedState, count: number): void {
  const entry = { term: 1, wallMs: 1, kind: 'command' as const };
  const openSessionCommand = encodeCommand({ type: 'openSession', nonce: 'n' });
  applyEntry(state, { ...entry, index: 1, payload: openSessionCommand });
  for (let index = 2; index <= count + 1; index += 1) {
    const set = txn(putKey(`k${index}`, 'v'.repeat(mebibyte)));
    const command = transactCommand({ session: 1, sequence: index }, set);
    applyEntry(state, { ...entry, index, payload: encodeCommand(command) });
  }
}

test('the Watch RPC stops sending while the client does not read, and delivers every change once the client resumes', async t => {
  const state = createReplicatedState();
  const range = { start: encodeUtf8('k'), end: encodeUtf8('l') };
  const options = { ...range, puts: true, deletes: true, withPrevious: false };
  const filter = encodeFilter('keys', options);
  const call = new SlowStream({ machine: 'keys', filter, after: 0 });
  let notifyAdvanced = (): void => undefined;
  const requests = {
    onAdvance: (run: () => void) => {
      notifyAdvanced = run;
      return () => undefined;
    },
    awaitCommits: () => () => undefined,
  };
  const host = { view: () => ({ leader: undefined }) };
  const repair = { onDiverged: () => () => undefined };
  const queries = { view: () => ({ nowMs: 0, leaseRemainingMs: () => undefined }) };
  const context = {
    access: createOpenAccess(),
    requests,
    applyLoop: { state },
    host,
    queries,
    repair,
  };
  watch(context as never)(call as never);
  setKeys(state, 30);
  notifyAdvanced();
  const sentChanges = (): number =>
    (call.written as { changes?: unknown[] }[]).reduce(
      (sum, { changes }) => sum + (changes?.length ?? 0),
      0,
    );
  await flushEventLoop();
  t.true(sentChanges() >= 4 && sentChanges() < 8);
  for (let round = 0; round < 30; round += 1) {
    call.drain();
    await flushEventLoop();
  }
  t.is(sentChanges(), 30);
  call.emit('close');
});

test('PullReplyQueue limits the log entries buffered for a slow follower, and drops those queued for its previous replication request', t => {
  const call = new SlowStream();
  const answers = new PullReplyQueue(call as never, new EnvelopeWriter());
  const { envelope } = makeMessage({ type: 'updatePosition', isOneWay: false }, [fact('n1')]);
  const send = (pullId: number, index: number): void => {
    const entries = makeEntries([1], index).map(entry => ({
      ...entry,
      payload: new Uint8Array(mebibyte),
    }));
    const prev = at(1, index - 1);
    const sourceLast = at(1, 100);
    answers.send(envelope, { type: 'pullBatch', pullId, prev, entries, sourceLast, path: [] });
  };
  for (let index = 1; index <= 100; index += 1) send(1, index);
  t.is(call.written.length, 2);
  send(2, 7);
  for (let round = 0; round < 10; round += 1) call.drain();
  const batches = (call.written as { batch: { pullId: number; piece: object } }[]).map(
    ({ batch }) => batch,
  );
  t.deepEqual(
    batches.map(({ pullId }) => pullId),
    [1, 1, 2, 2, 2, 2],
  );
  t.is(batches.length, 6);
  for (let index = 8; index <= 100; index += 1) send(2, index);
  for (let round = 0; round < 500; round += 1) call.drain();
  // Batches beyond the buffer limit are dropped. The follower then starts a new pull.
  t.true(call.written.length < 6 + 4 * 34);
});

function createQueryContext(state: ReplicatedState): never {
  const view = { nowMs: 0, wallMs: 0, leaseRemainingMs: () => undefined } as never;
  const run = async (name: 'keys.range', query: never) => ({
    answer: executeQuery(state.states, name, query, view),
    guarantee: { consistency: 'local' },
  });
  const context = {
    access: createOpenAccess(),
    queries: { run },
    requests: { confirmTogether: (start: () => void) => start() },
    applyLoop: { state },
    host: { view: () => ({ term: 1 }) },
  };
  return context as never;
}

function createRangeQuery(withValues: boolean) {
  const fields = encodeQuery('keys.range', { ...keyRange({ limit: 1000 }), withValues });
  const consistency = 'CONSISTENCY_LOCAL';
  return { name: 'keys.range', fields, consistency, maxStalenessMs: 0, minIndex: 0 };
}

test('the Queries RPC encodes large responses only as fast as the client reads, and skips queries whose deadline has passed', async t => {
  const state = createReplicatedState();
  setKeys(state, 10);
  const call = Object.assign(new SlowStream(), { pause: () => undefined, resume: () => undefined });
  const query = createRangeQuery(true);
  const batch = Array.from({ length: 20 }, (_, id) => ({
    ...{ id, query },
    leftMs: id === 19 ? 0 : 60_000,
  }));
  createQueriesHandler(createQueryContext(state))(call as never).handle({
    queries: batch,
  } as never);
  await flushEventLoop();
  // Each response is several MiB.
  t.true(call.written.length <= 5, `${call.written.length} responses were encoded`);
  for (let times = 0; times < 20; times += 1) {
    call.drain();
    await flushEventLoop();
  }
  t.is(call.written.length, 19);
});

test.serial('the Queries RPC sends a small response before the large ones that wait', async t => {
  const state = createReplicatedState();
  setKeys(state, 10);
  const call = Object.assign(new SlowStream(), { pause: () => undefined, resume: () => undefined });
  const handler = createQueriesHandler(createQueryContext(state))(call as never);
  const ask = (ids: readonly number[], withValues: boolean): void => {
    const query = createRangeQuery(withValues);
    handler.handle({ queries: ids.map(id => ({ id, query, leftMs: 60_000 })) } as never);
  };
  ask([1, 2, 3, 4, 5, 6, 7, 8, 9, 10], true);
  await flushEventLoop();
  ask([11], false);
  await flushEventLoop();
  const sentCount = call.written.length;
  call.drain();
  await flushEventLoop();
  t.true(sentCount < 10);
  call.emit('close');
  t.like(call.written[sentCount], { replies: [{ id: 11 }] });
});

test.serial(
  'the Queries RPC skips the queries of a large batch after a cancellation or their deadline',
  async t => {
    const countRuns = async (leftMs: number, cancelled: boolean): Promise<number> => {
      const onResumed = new EventEmitter();
      const flow = { pause: () => undefined, resume: () => onResumed.emit('resume') };
      const call = Object.assign(new SlowStream(), flow, { cancelled });
      const query = createRangeQuery(false);
      let runCount = 0;
      const request = {
        leftMs,
        get query() {
          runCount += 1;
          return query;
        },
      };
      const resumed = new Promise(resolve => onResumed.once('resume', resolve));
      const handler = createQueriesHandler(createQueryContext(createReplicatedState()))(
        call as never,
      );
      handler.handle({ queries: new Array(100).fill(request) } as never);
      await resumed;
      call.emit('close');
      return runCount;
    };
    t.deepEqual(
      [await countRuns(60_000, false), await countRuns(0, false), await countRuns(60_000, true)],
      [100, 0, 0],
    );
  },
);
