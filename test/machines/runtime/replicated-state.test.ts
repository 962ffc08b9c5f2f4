import test from 'ava';
import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { encodeCommand } from '../../../src/machines/runtime/command.ts';
import { bytesPerRecord } from '../../../src/machines/runtime/idempotency-table.ts';
import {
  applyEntry,
  createReplicatedState,
  nextDueMs,
  stateLimits,
  UnreadableEntry,
} from '../../../src/machines/runtime/replicated-state.ts';
import type { Result } from '../../../src/machines/runtime/result.ts';
import { supportedLevel } from '../../../src/machines/runtime/transaction.ts';
import { incrementKey, putKey } from '../../fixtures/commands.ts';
import { acquire, append, LogHarness, serializeState } from './log-harness.ts';

/** Encoded size of the result of appending one journal entry with a one-letter batch ID. */
const resultBytes = 10;
const minute = 60 * 1000;
const hour = 60 * minute;

const createLog = (state = createReplicatedState()): LogHarness => {
  const log = new LogHarness(state);
  log.open();
  return log;
};

/** Returns the first operation result of a successful or replayed transaction. */
function firstResult(result: Result | undefined): object | undefined {
  if (result?.type === 'remembered') return firstResult(result.result);
  return result?.type === 'done' ? result.answers[0] : undefined;
}

test('a session ID is its log index, and journal numbering is shared by all sessions', t => {
  const log = new LogHarness();
  t.is(log.open(), 1);
  t.is(log.open(), 2);
  const first = log.entry([{ sequence: 1, transaction: { success: [append('a', 3)] } }], {
    session: 1,
  });
  t.like(firstResult(first[0]?.result), { first: 1, last: 3 });
  const second = log.entry([{ sequence: 1, transaction: { success: [append('b')] } }]);
  t.like(firstResult(second[0]?.result), { first: 4, last: 4 });
  t.like(log.journal.byBatchId.get('a'), { first: 1, last: 3, term: 1, index: 3 });
});

test('a retried transaction returns its original result and is not applied again', t => {
  const log = createLog();
  const item = { sequence: 5, transaction: { success: [append('a'), incrementKey('n', 7)] } };
  const [first] = log.entry([item]);
  t.like(first, { session: 1, sequence: 5, hadEffect: true, result: { type: 'done' } });
  const before = serializeState(log.state).length;
  const [second] = log.entry([item]);
  t.deepEqual(second, { ...first, hadEffect: false } as never);
  t.is(log.journal.lastSeq, 1);
  t.is(log.value('n'), '7');
  t.is(serializeState(log.state).length, before);
});

test('a sequence number repeated within one entry is applied once', t => {
  const log = createLog();
  const item = { sequence: 1, transaction: { success: [incrementKey('n', 1)] } };
  const [first, second, third] = log.entry([item, item, { ...item, sequence: 2 }]);
  t.deepEqual(second?.result, first?.result);
  t.deepEqual(
    [first, second, third].map(item => item?.hadEffect),
    [true, false, true],
  );
  t.is(log.value('n'), '2');
});

test('an aborted transaction does not affect the other transactions in its entry', t => {
  const log = createLog();
  log.do(putKey('text', 'x'));
  const aborted = { success: [putKey('trace', '1'), append('lost'), incrementKey('text', 1)] };
  const outcomes = log.entry([
    { sequence: 11, transaction: { success: [incrementKey('n', 1), append('a')] } },
    { sequence: 12, transaction: aborted },
    { sequence: 13, transaction: { success: [incrementKey('n', 1), append('b')] } },
  ]);
  t.deepEqual(
    outcomes.map(({ sequence, hadEffect }) => [sequence, hadEffect]),
    [
      [11, true],
      [12, false],
      [13, true],
    ],
  );
  t.deepEqual(outcomes[1]?.result, { type: 'aborted', place: 2, reason: 'notANumber' });
  t.like(outcomes[2]?.result, { answers: [{ item: { value: '2' } }, { first: 2, last: 2 }] });
  t.is(log.value('trace'), undefined);
  t.is(log.journal.byBatchId.get('lost'), undefined);
  t.deepEqual(
    [...log.journal.places.capture()].map(({ first, item }) => [first, item]),
    [
      [1, 0],
      [2, 2],
    ],
  );
});

test('a transaction is atomic across all state machines', t => {
  const log = createLog();
  log.do(putKey('text', 'x'), acquire('held', 'x'));
  const before = serializeState(log.state);
  const { token, states } = log.state;
  const success = [
    putKey('a', '1'),
    append('b'),
    { op: 'leases.grant', ttlMs: 1000 } as const,
    acquire('free', 'y'),
    acquire('held', 'y'),
  ];
  t.deepEqual(log.transact({ success }), { type: 'aborted', place: 4, reason: 'lockHeld' });
  t.is(log.state.token, token);
  t.is(log.state.states, states);
  // Only the cached result and the applied index have changed.
  t.not(serializeState(log.state), before);
  t.like(log.do(putKey('a', '1'), append('b')), [{ item: { version: 1 } }, { first: 1 }]);
});

test('a comparison over too many keys aborts the transaction without crashing the server', t => {
  const log = createLog();
  for (let count = 0; count < 101; count += 1) {
    log.do(...Array.from({ length: 1000 }, (_, index) => putKey(`k${count}/${index}`, 'x')));
  }
  const all = { start: encodeUtf8('k'), end: encodeUtf8('l') };
  const compare = [{ on: 'keys.version', ...all, is: '=', number: 1 } as const];
  const { appliedIndex } = log.state;
  t.deepEqual(log.transact({ compare, success: [append('a')] }), {
    type: 'aborted',
    place: undefined,
    reason: 'rangeTooLarge',
  });
  t.is(log.state.appliedIndex, appliedIndex + 1);
  t.is(log.journal.lastSeq, 0);
});

test('a retry of an acknowledged transaction returns sessionExpired', t => {
  const log = createLog();
  const item = { sequence: 1, transaction: { success: [append('a')] } };
  log.entry([item]);
  log.entry([{ sequence: 2, transaction: { success: [append('b')] } }], { ackedBelow: 2 });
  const [retry] = log.entry([item]);
  t.like(retry, { result: { type: 'sessionExpired' }, hadEffect: false });
  t.is(log.journal.lastSeq, 2);
});

test('transactions of an unknown session return sessionExpired and have no effect', t => {
  const log = createLog();
  const outcomes = log.entry(
    [1, 2].map(sequence => ({ sequence, transaction: { success: [append('a')] } })),
    { session: 99 },
  );
  for (const { result } of outcomes) t.deepEqual(result, { type: 'sessionExpired' });
  t.is(outcomes.length, 2);
  t.is(log.journal.lastSeq, 0);
});

test('the least recently used session is evicted at the session limit', t => {
  const sessions = { ...stateLimits.sessions, sessionsMax: 2 };
  const log = createLog(createReplicatedState({ ...stateLimits, sessions }));
  log.open();
  const from = (session: number, sequence: number) =>
    log.entry([{ sequence, transaction: { success: [append('a')] } }], { session })[0]?.result;
  from(1, 1);
  log.open();
  t.like(from(1, 2), { type: 'done' });
  t.deepEqual(from(2, 1), { type: 'sessionExpired' });
});

const idempotencyKey = (key: string, fingerprint = 'f1') => ({ key, fingerprint });

test('an idempotency key deduplicates every kind of write, across sessions and snapshots', t => {
  const log = createLog();
  const other = log.session;
  log.open();
  log.do(putKey('held', 'x'));
  const writes = {
    put: [putKey('a', '1')],
    delete: [
      {
        op: 'keys.delete',
        start: encodeUtf8('held'),
        end: encodeUtf8('held0'),
        wantsPrevious: true,
      } as const,
    ],
    add: [incrementKey('n', 1)],
    append: [append('a', 2)],
    lock: [acquire('l', 'x')],
    lease: [{ op: 'leases.grant', ttlMs: 1000 } as const],
    all: [putKey('b', '1'), incrementKey('n', 1), append('b'), acquire('m', 'x')],
  };
  const first = new Map<string, Result>();
  for (const [name, success] of Object.entries(writes)) {
    const result = log.transact({ success }, idempotencyKey(name));
    t.like(result, { type: 'remembered', isReplay: false, index: log.state.appliedIndex });
    first.set(name, result);
  }
  log.restart();
  const { states, token } = log.state;
  let sequence = 0;
  for (const [name, success] of Object.entries(writes)) {
    sequence += 1;
    const item = { sequence, named: idempotencyKey(name), transaction: { success } };
    const [retry] = log.entry([item], { session: other });
    t.deepEqual(retry?.result, { ...first.get(name), isReplay: true } as never, name);
    t.false(retry?.hadEffect);
    const changed = { ...item, sequence: sequence + 100, named: idempotencyKey(name, 'f2') };
    const [reused] = log.entry([changed], { session: other });
    t.like(reused, { result: { type: 'keyReused' }, hadEffect: false });
  }
  t.is(log.state.states, states);
  t.is(log.state.token, token);
});

test('an idempotency key repeated within one entry is applied once', t => {
  const log = createLog();
  const item = { named: idempotencyKey('order'), transaction: { success: [incrementKey('n', 1)] } };
  const [first, second] = log.entry([
    { sequence: 1, ...item },
    { sequence: 2, ...item },
  ]);
  t.like(first?.result, { type: 'remembered', isReplay: false });
  t.like(second?.result, { type: 'remembered', isReplay: true, index: 2 });
  t.is(log.value('n'), '1');
});

test('an aborted transaction can be retried with the same idempotency key', t => {
  const log = createLog();
  log.do(putKey('n', 'x'));
  const count = () => log.transact({ success: [incrementKey('n', 1)] }, idempotencyKey('order'));
  t.like(count(), { type: 'aborted', reason: 'notANumber' });
  log.do(putKey('n', '1'));
  t.like(count(), { type: 'remembered', isReplay: false });
  t.like(count(), { type: 'remembered', isReplay: true });
  t.is(log.value('n'), '2');
});

test('an idempotency key expires after a day of log time', t => {
  const log = createLog();
  const order = (fingerprint?: string) =>
    log.transact({ success: [append('a')] }, idempotencyKey('order', fingerprint));
  order();
  log.wallMs += 23 * hour;
  t.like(order(), { isReplay: true, term: 1, index: 2, windowMs: 24 * hour });
  t.like(order('f2'), { type: 'keyReused' });
  t.is(log.journal.lastSeq, 1);
  log.wallMs += hour;
  t.like(order(), { isReplay: false, index: log.state.appliedIndex });
});

test('a new leader whose clock is a day ahead does not expire idempotency keys', t => {
  const log = createLog();
  log.transact({ success: [append('a')] }, idempotencyKey('order'));
  log.term = 2;
  log.wallMs += 25 * hour;
  t.like(log.transact({ success: [append('a')] }, idempotencyKey('order')), {
    isReplay: true,
    index: 2,
  });
});

/** Creates a log with space for `capacity` idempotency keys and a minimum retention of a minute. */
function createLimitedLog(capacity: number) {
  const maxBytes = capacity * (bytesPerRecord + resultBytes);
  const idempotency = { retentionMinMs: minute, lifetimeMs: 24 * hour, maxBytes };
  const log = createLog(createReplicatedState({ ...stateLimits, idempotency }));
  const begin = log.wallMs;
  const putWithKey = (name: string, atMs: number): Result => {
    log.wallMs = begin + atMs;
    return log.transact({ success: [append(name)] }, idempotencyKey(name, name));
  };
  return { log, putWithKey, bytesForKeys: (keys: number) => keys * (bytesPerRecord + resultBytes) };
}

test('a full idempotency table rejects new keys until the minimum retention has passed', t => {
  const { log, putWithKey } = createLimitedLog(3);
  for (const [index, name] of ['a', 'b', 'c'].entries()) {
    t.like(putWithKey(name, 1000 * index), { isReplay: false, windowMs: 24 * hour });
  }
  t.deepEqual(putWithKey('d', 10_000), { type: 'idempotencyFull' });
  t.is(log.journal.lastSeq, 3);
  t.like(putWithKey('a', 11_000), { isReplay: true, index: 2 });
  // The first key can now be evicted, which shortens the reported window.
  t.like(putWithKey('d', minute), { isReplay: false, windowMs: minute });
  t.deepEqual(putWithKey('e', minute), { type: 'idempotencyFull' });
  t.like(putWithKey('b', minute + 500), { isReplay: true, windowMs: minute + 500 });
  t.like(putWithKey('e', minute + 1000), { isReplay: false, windowMs: minute });
});

test('a tick resizes the idempotency table without evicting keys before their minimum retention', t => {
  const { log, putWithKey, bytesForKeys } = createLimitedLog(2);
  putWithKey('a', 0);
  putWithKey('b', 0);
  t.deepEqual(putWithKey('c', 0), { type: 'idempotencyFull' });
  log.tick([], bytesForKeys(3));
  t.like(putWithKey('c', 0), { isReplay: false });
  log.tick([], bytesForKeys(1));
  t.like(putWithKey('a', 1000), { isReplay: true });
  t.deepEqual(putWithKey('d', 1000), { type: 'idempotencyFull' });
  t.like(putWithKey('d', minute), { isReplay: false });
  t.is(log.state.idempotency.uses.size, 1);
});

test('the size limit on cached results also covers replays from idempotency keys', t => {
  const sessions = { ...stateLimits.sessions, valuesMaxBytes: 5000 };
  const log = createLog(createReplicatedState({ ...stateLimits, sessions }));
  log.do(putKey('a', 'x'.repeat(1000)));
  const range = { start: encodeUtf8('a'), end: encodeUtf8('b'), limit: 1, withValues: true };
  const read = { success: [{ op: 'keys.range', ...range } as const] };
  for (let sequence = 100; sequence < 150; sequence += 1) {
    log.entry([{ sequence, named: idempotencyKey('read'), transaction: read }]);
    t.true(log.state.sessions.valueBytes <= 5000);
  }
  t.true((log.state.sessions.byId.get(1)?.answers.size ?? 0) <= 5);
});

test('an unreadable entry throws UnreadableEntry and leaves the state unchanged', t => {
  const log = createLog();
  const before = serializeState(log.state);
  const unknownOperation = Buffer.from([4, 1, 1, 1, 1, 0, 0, 1, 0xff, 0x7f, 0, 0]);
  const unreadable = {
    'a transaction with an unknown operation': unknownOperation,
    nothing: new Uint8Array(0),
    'a command of an unknown kind': Buffer.of(9, 1),
    'an unsupported feature level': encodeCommand({
      type: 'raiseLevel',
      level: supportedLevel + 1,
    }),
    'one byte too many': Buffer.concat([
      encodeCommand({ type: 'openSession', nonce: 'x' }),
      Buffer.of(0),
    ]),
  };
  for (const [label, payload] of Object.entries(unreadable)) {
    const error = t.throws(() => log.apply(payload), { instanceOf: UnreadableEntry }, label);
    t.regex(error?.message ?? '', /^cannot apply log entry 2: this version supports/);
    t.regex(error?.message ?? '', /; start a newer version here$/);
  }
  t.is(log.state.appliedIndex, 1);
  t.is(serializeState(log.state), before);
});

test('the feature level never decreases', t => {
  const log = createLog();
  const levelAfter = (level: number): number => {
    log.run({ type: 'raiseLevel', level });
    return log.state.level;
  };
  t.is(levelAfter(supportedLevel), supportedLevel);
  t.is(levelAfter(1), supportedLevel);
  log.restart();
  t.is(log.state.level, supportedLevel);
});

test('a tick applies the operations of the leader atomically', t => {
  const log = createLog();
  log.tick([{ op: 'leases.grant', ttlMs: 5 }, putKey('a', '1')]);
  t.is(log.value('a'), '1');
  const { states, token } = log.state;
  log.tick([
    putKey('b', '1'),
    { op: 'leases.grant', ttlMs: 5 },
    incrementKey('b', 1),
    putKey('c', 'x'),
    incrementKey('c', 1),
  ]);
  t.is(log.state.states, states);
  t.is(log.state.token, token);
  t.is(nextDueMs(log.state), undefined);
});

test('an expire operation is limited to 1000 leases', t => {
  const log = createLog();
  const expire = (count: number) => {
    const leases = Array.from({ length: count }, (_, lease) => ({ lease, renewals: 0 }));
    log.tick([{ op: 'leases.expire', leases }]);
  };
  t.notThrows(() => expire(1000));
  t.throws(() => expire(1001), { instanceOf: RangeError });
});

test('fencing tokens increase across all grants, also within one entry', t => {
  const log = createLog();
  const acquireToken = (name: string, index: number): number => {
    const answers = log.do(acquire(name, 'x'), { op: 'leases.grant', ttlMs: 9 });
    return Number((answers[index] as { token?: number; lease?: number }).token);
  };
  const tokens = ['a', 'b', 'c'].map(name => acquireToken(name, 0));
  t.deepEqual(
    tokens,
    [...tokens].sort((a, b) => a - b),
  );
  const held = tokens[0] ?? 0;
  const success = [{ op: 'keys.release', lock: 'a' as never, token: held } as const];
  const outcomes = log.entry([
    { sequence: 50, transaction: { success } },
    { sequence: 51, transaction: { success: [acquire('a', 'y')] } },
    { sequence: 52, transaction: { success } },
  ]);
  const granted = firstResult(outcomes[1]?.result) as { token: number };
  t.true(granted.token > Math.max(...tokens));
  t.like(outcomes[2]?.result, { type: 'aborted', reason: 'staleToken' });
  log.restart();
  t.is(log.state.token, granted.token);
});

test('a no-op entry advances the applied index but not log time', t => {
  const log = createLog();
  const { clock } = log.state;
  const entry = {
    index: 2,
    term: 1,
    wallMs: 9000,
    kind: 'noop',
    payload: new Uint8Array(0),
  } as const;
  t.deepEqual(applyEntry(log.state, entry), []);
  t.is(log.state.appliedIndex, 2);
  t.is(log.state.clock, clock);
});

test('cached results and idempotency records stay within their limits', t => {
  const log = createLog(
    createReplicatedState({
      ...stateLimits,
      sessions: { ...stateLimits.sessions, answersMax: 5 },
      idempotency: {
        retentionMinMs: 0,
        lifetimeMs: hour,
        maxBytes: 5 * (bytesPerRecord + resultBytes),
      },
    }),
  );
  for (let sequence = 1; sequence <= 50; sequence += 1) {
    const transaction = { success: [append('b')] };
    log.entry([{ sequence, named: idempotencyKey(`k${sequence}`), transaction }]);
  }
  t.is(log.state.idempotency.uses.size, 5);
  t.is(log.state.sessions.byId.get(1)?.answers.size, 5);
  t.is(log.journal.lastSeq, 50);
});
