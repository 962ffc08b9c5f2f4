import { EventEmitter } from 'node:events';
import test from 'ava';
import { utf8BytesOf } from '../../src/common/codec/byte-string.ts';
import { mebibyte } from '../../src/common/types.ts';
import { keyRange } from '../../src/machines/kv/key-range.ts';
import { encodeCommand } from '../../src/machines/runtime/command.ts';
import { answerQuery, encodeFilter, encodeQuery } from '../../src/machines/runtime/query.ts';
import {
  applyEntry,
  createReplicatedState,
  type ReplicatedState,
} from '../../src/machines/runtime/replicated-state.ts';
import { AckStream } from '../../src/server/rpc/ack-stream.ts';
import { queries } from '../../src/server/rpc/queries.ts';
import { watch } from '../../src/server/rpc/watch.ts';
import { write } from '../../src/transport/grpc/backpressure.ts';
import { PullAnswers } from '../../src/transport/peer/pull-replies.ts';
import { at, entriesOf, fact, messageOf } from '../consensus/fixtures.ts';
import { alone, only, putKey } from '../fixtures/commands.ts';

/** A fake stream whose client reads nothing until `drain` is called. */
class SlowStream extends EventEmitter {
  readonly request: unknown;
  readonly written: object[] = [];
  readonly cancelled = false;
  writableEnded = false;
  #taken: (() => void)[] = [];

  constructor(request: object = {}) {
    super();
    this.request = request;
  }

  write(message: object, taken?: () => void): void {
    this.written.push(message);
    if (taken !== undefined) this.#taken.push(taken);
  }

  /** Completes all writes made so far. */
  take(): void {
    const taken = this.#taken;
    this.#taken = [];
    for (const tell of taken) tell();
  }

  end(): void {
    this.writableEnded = true;
  }
}

test('AckStream disconnects a client that does not read, to bound memory', t => {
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

test('a blocked write fails with the stream error, not with a timeout', async t => {
  const call = Object.assign(new EventEmitter(), { cancelled: false, write: () => false });
  const written = write(call as never, {});
  call.emit('error', new Error('the connection is gone'));
  await t.throwsAsync(written, { message: 'the connection is gone' });
});

test('a blocked write times out only if the client makes no progress', async t => {
  const call = Object.assign(new EventEmitter(), {
    cancelled: false,
    writableLength: 16,
    write: () => false,
  });
  const taking = setInterval(() => {
    call.writableLength -= 1;
    if (call.writableLength === 0) call.emit('drain');
  }, 20);
  t.teardown(() => clearInterval(taking));
  await t.notThrowsAsync(write(call as never, {}, 100));
  clearInterval(taking);
  await t.throwsAsync(write(call as never, {}, 100), { message: /has read nothing for 0.1 s/ });
});

/** Sets the keys k1, k2, … with values of 1 MiB. */
function setKeys(state: ReplicatedState, count: number): void {
  const entry = { term: 1, wallMs: 1, kind: 'command' as const };
  const open = encodeCommand({ type: 'openSession', nonce: 'n' });
  applyEntry(state, { ...entry, index: 1, payload: open });
  for (let index = 2; index <= count + 1; index += 1) {
    const set = only(putKey(`k${index}`, 'v'.repeat(mebibyte)));
    const command = alone({ session: 1, sequence: index }, set);
    applyEntry(state, { ...entry, index, payload: encodeCommand(command) });
  }
}

test('a watch pauses while the client does not read, then delivers every change', t => {
  const state = createReplicatedState();
  const range = { start: utf8BytesOf('k'), end: utf8BytesOf('l') };
  const wanted = { ...range, puts: true, deletes: true, withPrevious: false };
  const filter = encodeFilter('keys', wanted);
  const call = new SlowStream({ machine: 'keys', filter, after: 0 });
  let advanced = (): void => undefined;
  const requests = {
    onAdvance: (run: () => void) => {
      advanced = run;
      return () => undefined;
    },
  };
  const host = { view: () => ({ leader: undefined }) };
  const queries = { view: () => ({ nowMs: 0, leaseRemainingMs: () => undefined }) };
  const context = { requests, applyLoop: { state }, host, queries };
  watch(context as never)(call as never);
  setKeys(state, 30);
  advanced();
  const told = (): number =>
    (call.written as { changes?: unknown[] }[]).reduce(
      (sum, { changes }) => sum + (changes?.length ?? 0),
      0,
    );
  t.true(told() >= 4 && told() < 8);
  for (let turn = 0; turn < 30; turn += 1) call.take();
  t.is(told(), 30);
  call.emit('close');
});

test('a pull stream buffers little for a slow follower and drops batches of a superseded pull', t => {
  const call = new SlowStream();
  const answers = new PullAnswers(call as never);
  const { envelope } = messageOf({ type: 'updatePosition', isOneWay: false }, [fact('n1')]);
  const send = (pullId: number, index: number): void => {
    const entries = entriesOf([1], index).map(entry => ({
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
  for (let turn = 0; turn < 10; turn += 1) call.take();
  const batches = (call.written as { batch: { pullId: number; piece: object } }[]).map(
    ({ batch }) => batch,
  );
  t.deepEqual(
    batches.map(({ pullId }) => pullId),
    [1, 1, 2, 2, 2, 2],
  );
  t.is(batches.length, 6);
  for (let index = 8; index <= 100; index += 1) send(2, index);
  for (let turn = 0; turn < 500; turn += 1) call.take();
  // Batches beyond the buffer limit are dropped. The follower then starts a new pull.
  t.true(call.written.length < 6 + 4 * 34);
});

test('Queries encodes large responses only as the client reads, and drops expired ones', async t => {
  const state = createReplicatedState();
  setKeys(state, 10);
  const view = { nowMs: 0, wallMs: 0, leaseRemainingMs: () => undefined } as never;
  const ask = async (name: 'keys.range', query: never) => ({
    answer: answerQuery(state.states, name, query, view),
    warrant: { consistency: 'local' },
  });
  const context = { queries: { ask }, applyLoop: { state }, host: { view: () => ({ term: 1 }) } };
  const call = Object.assign(new SlowStream(), { pause: () => undefined, resume: () => undefined });
  const fields = encodeQuery('keys.range', keyRange({ limit: 1000 }));
  const consistency = 'CONSISTENCY_LOCAL';
  const query = { name: 'keys.range', fields, consistency, maxStalenessMs: 0, minIndex: 0 };
  const asked = Array.from({ length: 20 }, (_, id) => ({
    ...{ id, query },
    leftMs: id === 19 ? 0 : 60_000,
  }));
  queries(context as never)(call as never).take({ queries: asked } as never);
  const turns = async (): Promise<void> => {
    for (let turn = 0; turn < 50; turn += 1) await new Promise(resolve => setImmediate(resolve));
  };
  await turns();
  // Each response is several MiB.
  t.true(call.written.length <= 5, `${call.written.length} responses were encoded`);
  for (let times = 0; times < 20; times += 1) {
    call.take();
    await turns();
  }
  t.is(call.written.length, 19);
});
