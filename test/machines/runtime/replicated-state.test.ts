import test from 'ava';
import { utf8BytesOf } from '../../../src/common/codec/byte-string.ts';
import { encodeCommand } from '../../../src/machines/runtime/command.ts';
import { bytesPerUse } from '../../../src/machines/runtime/idempotency-table.ts';
import {
  applyEntry,
  createReplicatedState,
  nextDueMs,
  stateLimits,
  UnreadableEntry,
} from '../../../src/machines/runtime/replicated-state.ts';
import type { Result } from '../../../src/machines/runtime/result.ts';
import { knownLevel } from '../../../src/machines/runtime/transaction.ts';
import { addTo, putKey } from '../../fixtures/commands.ts';
import { acquire, append, LogOn, textOf } from './log-on.ts';

/** Encoded size of the result of appending one journal entry with a one-letter batch ID. */
const answerBytes = 10;
const minute = 60 * 1000;
const hour = 60 * minute;

const opened = (state = createReplicatedState()): LogOn => {
  const log = new LogOn(state);
  log.open();
  return log;
};

/** Returns the first operation result of a successful or replayed transaction. */
function answerOf(result: Result | undefined): object | undefined {
  if (result?.type === 'remembered') return answerOf(result.result);
  return result?.type === 'done' ? result.answers[0] : undefined;
}

test('a session ID is its log index, and journal numbering is shared by all sessions', t => {
  const log = new LogOn();
  t.is(log.open(), 1);
  t.is(log.open(), 2);
  const first = log.entry([{ sequence: 1, transaction: { success: [append('a', 3)] } }], {
    session: 1,
  });
  t.like(answerOf(first[0]?.result), { first: 1, last: 3 });
  const second = log.entry([{ sequence: 1, transaction: { success: [append('b')] } }]);
  t.like(answerOf(second[0]?.result), { first: 4, last: 4 });
  t.like(log.journal.byBatchId.get('a'), { first: 1, last: 3, term: 1, index: 3 });
});

test('a retried transaction returns its original result and is not applied again', t => {
  const log = opened();
  const item = { sequence: 5, transaction: { success: [append('a'), addTo('n', 7)] } };
  const [first] = log.entry([item]);
  t.like(first, { session: 1, sequence: 5, hadEffect: true, result: { type: 'done' } });
  const before = textOf(log.state).length;
  const [second] = log.entry([item]);
  t.deepEqual(second, { ...first, hadEffect: false } as never);
  t.is(log.journal.lastSeq, 1);
  t.is(log.value('n'), '7');
  t.is(textOf(log.state).length, before);
});

test('a sequence number repeated within one entry is applied once', t => {
  const log = opened();
  const item = { sequence: 1, transaction: { success: [addTo('n', 1)] } };
  const [first, second, third] = log.entry([item, item, { ...item, sequence: 2 }]);
  t.deepEqual(second?.result, first?.result);
  t.deepEqual(
    [first, second, third].map(one => one?.hadEffect),
    [true, false, true],
  );
  t.is(log.value('n'), '2');
});

test('an aborted transaction does not affect the other transactions in its entry', t => {
  const log = opened();
  log.do(putKey('text', 'x'));
  const aborted = { success: [putKey('trace', '1'), append('lost'), addTo('text', 1)] };
  const outcomes = log.entry([
    { sequence: 11, transaction: { success: [addTo('n', 1), append('a')] } },
    { sequence: 12, transaction: aborted },
    { sequence: 13, transaction: { success: [addTo('n', 1), append('b')] } },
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
  const log = opened();
  log.do(putKey('text', 'x'), acquire('held', 'x'));
  const before = textOf(log.state);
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
  t.not(textOf(log.state), before);
  t.like(log.do(putKey('a', '1'), append('b')), [{ item: { version: 1 } }, { first: 1 }]);
});

test('a comparison over too many keys aborts the transaction without crashing the server', t => {
  const log = opened();
  for (let count = 0; count < 101; count += 1) {
    log.do(...Array.from({ length: 1000 }, (_, place) => putKey(`k${count}/${place}`, 'x')));
  }
  const all = { start: utf8BytesOf('k'), end: utf8BytesOf('l') };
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
  const log = opened();
  const item = { sequence: 1, transaction: { success: [append('a')] } };
  log.entry([item]);
  log.entry([{ sequence: 2, transaction: { success: [append('b')] } }], { ackedBelow: 2 });
  const [again] = log.entry([item]);
  t.like(again, { result: { type: 'sessionExpired' }, hadEffect: false });
  t.is(log.journal.lastSeq, 2);
});

test('transactions of an unknown session return sessionExpired and have no effect', t => {
  const log = opened();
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
  const log = opened(createReplicatedState({ ...stateLimits, sessions }));
  log.open();
  const from = (session: number, sequence: number) =>
    log.entry([{ sequence, transaction: { success: [append('a')] } }], { session })[0]?.result;
  from(1, 1);
  log.open();
  t.like(from(1, 2), { type: 'done' });
  t.deepEqual(from(2, 1), { type: 'sessionExpired' });
});

const named = (key: string, fingerprint = 'f1') => ({ key, fingerprint });

test('an idempotency key deduplicates every kind of write, across sessions and snapshots', t => {
  const log = opened();
  const other = log.session;
  log.open();
  log.do(putKey('held', 'x'));
  const writes = {
    put: [putKey('a', '1')],
    delete: [
      {
        op: 'keys.delete',
        start: utf8BytesOf('held'),
        end: utf8BytesOf('held0'),
        wantsPrevious: true,
      } as const,
    ],
    add: [addTo('n', 1)],
    append: [append('a', 2)],
    lock: [acquire('l', 'x')],
    lease: [{ op: 'leases.grant', ttlMs: 1000 } as const],
    all: [putKey('b', '1'), addTo('n', 1), append('b'), acquire('m', 'x')],
  };
  const first = new Map<string, Result>();
  for (const [name, success] of Object.entries(writes)) {
    const result = log.transact({ success }, named(name));
    t.like(result, { type: 'remembered', isReplay: false, index: log.state.appliedIndex });
    first.set(name, result);
  }
  log.restart();
  const { states, token } = log.state;
  let sequence = 0;
  for (const [name, success] of Object.entries(writes)) {
    sequence += 1;
    const item = { sequence, named: named(name), transaction: { success } };
    const [again] = log.entry([item], { session: other });
    t.deepEqual(again?.result, { ...first.get(name), isReplay: true } as never, name);
    t.false(again?.hadEffect);
    const changed = { ...item, sequence: sequence + 100, named: named(name, 'f2') };
    const [reused] = log.entry([changed], { session: other });
    t.like(reused, { result: { type: 'keyReused' }, hadEffect: false });
  }
  t.is(log.state.states, states);
  t.is(log.state.token, token);
});

test('an idempotency key repeated within one entry is applied once', t => {
  const log = opened();
  const item = { named: named('order'), transaction: { success: [addTo('n', 1)] } };
  const [first, second] = log.entry([
    { sequence: 1, ...item },
    { sequence: 2, ...item },
  ]);
  t.like(first?.result, { type: 'remembered', isReplay: false });
  t.like(second?.result, { type: 'remembered', isReplay: true, index: 2 });
  t.is(log.value('n'), '1');
});

test('an aborted transaction can be retried with the same idempotency key', t => {
  const log = opened();
  log.do(putKey('n', 'x'));
  const count = () => log.transact({ success: [addTo('n', 1)] }, named('order'));
  t.like(count(), { type: 'aborted', reason: 'notANumber' });
  log.do(putKey('n', '1'));
  t.like(count(), { type: 'remembered', isReplay: false });
  t.like(count(), { type: 'remembered', isReplay: true });
  t.is(log.value('n'), '2');
});

test('an idempotency key expires after a day of log time', t => {
  const log = opened();
  const order = (fingerprint?: string) =>
    log.transact({ success: [append('a')] }, named('order', fingerprint));
  order();
  log.wallMs += 23 * hour;
  t.like(order(), { isReplay: true, term: 1, index: 2, windowMs: 24 * hour });
  t.like(order('f2'), { type: 'keyReused' });
  t.is(log.journal.lastSeq, 1);
  log.wallMs += hour;
  t.like(order(), { isReplay: false, index: log.state.appliedIndex });
});

test('a new leader whose clock is a day ahead does not expire idempotency keys', t => {
  const log = opened();
  log.transact({ success: [append('a')] }, named('order'));
  log.term = 2;
  log.wallMs += 25 * hour;
  t.like(log.transact({ success: [append('a')] }, named('order')), { isReplay: true, index: 2 });
});

/** Creates a log with space for `capacity` idempotency keys and a minimum retention of a minute. */
function namedPuts(room: number) {
  const maxBytes = room * (bytesPerUse + answerBytes);
  const idempotency = { promisedMs: minute, lifetimeMs: 24 * hour, maxBytes };
  const log = opened(createReplicatedState({ ...stateLimits, idempotency }));
  const begin = log.wallMs;
  const putNamed = (name: string, atMs: number): Result => {
    log.wallMs = begin + atMs;
    return log.transact({ success: [append(name)] }, named(name, name));
  };
  return { log, putNamed, roomOf: (keys: number) => keys * (bytesPerUse + answerBytes) };
}

test('a full idempotency table rejects new keys until the minimum retention has passed', t => {
  const { log, putNamed } = namedPuts(3);
  for (const [place, name] of ['a', 'b', 'c'].entries()) {
    t.like(putNamed(name, 1000 * place), { isReplay: false, windowMs: 24 * hour });
  }
  t.deepEqual(putNamed('d', 10_000), { type: 'idempotencyFull' });
  t.is(log.journal.lastSeq, 3);
  t.like(putNamed('a', 11_000), { isReplay: true, index: 2 });
  // The first key can now be evicted, which shortens the reported window.
  t.like(putNamed('d', minute), { isReplay: false, windowMs: minute });
  t.deepEqual(putNamed('e', minute), { type: 'idempotencyFull' });
  t.like(putNamed('b', minute + 500), { isReplay: true, windowMs: minute + 500 });
  t.like(putNamed('e', minute + 1000), { isReplay: false, windowMs: minute });
});

test('a tick resizes the idempotency table without evicting keys before their minimum retention', t => {
  const { log, putNamed, roomOf } = namedPuts(2);
  putNamed('a', 0);
  putNamed('b', 0);
  t.deepEqual(putNamed('c', 0), { type: 'idempotencyFull' });
  log.tick([], roomOf(3));
  t.like(putNamed('c', 0), { isReplay: false });
  log.tick([], roomOf(1));
  t.like(putNamed('a', 1000), { isReplay: true });
  t.deepEqual(putNamed('d', 1000), { type: 'idempotencyFull' });
  t.like(putNamed('d', minute), { isReplay: false });
  t.is(log.state.idempotency.uses.size, 1);
});

test('the size limit on cached results also covers replays from idempotency keys', t => {
  const sessions = { ...stateLimits.sessions, valuesMaxBytes: 5000 };
  const log = opened(createReplicatedState({ ...stateLimits, sessions }));
  log.do(putKey('a', 'x'.repeat(1000)));
  const range = { start: utf8BytesOf('a'), end: utf8BytesOf('b'), limit: 1, withValues: true };
  const read = { success: [{ op: 'keys.range', ...range } as const] };
  for (let sequence = 100; sequence < 150; sequence += 1) {
    log.entry([{ sequence, named: named('read'), transaction: read }]);
    t.true(log.state.sessions.valueBytes <= 5000);
  }
  t.true((log.state.sessions.byId.get(1)?.answers.size ?? 0) <= 5);
});

test('an unreadable entry throws UnreadableEntry and leaves the state unchanged', t => {
  const log = opened();
  const before = textOf(log.state);
  const unknownOperation = Buffer.from([4, 1, 1, 1, 1, 0, 0, 1, 0xff, 0x7f, 0, 0]);
  const unreadable = {
    'a transaction with an unknown operation': unknownOperation,
    nothing: new Uint8Array(0),
    'a command of an unknown kind': Buffer.of(9, 1),
    'an unsupported feature level': encodeCommand({ type: 'raiseLevel', level: knownLevel + 1 }),
    'one byte too many': Buffer.concat([
      encodeCommand({ type: 'openSession', nonce: 'x' }),
      Buffer.of(0),
    ]),
  };
  for (const [what, payload] of Object.entries(unreadable)) {
    const error = t.throws(() => log.apply(payload), { instanceOf: UnreadableEntry }, what);
    t.regex(error?.message ?? '', /^cannot apply log entry 2: this version supports/);
    t.regex(error?.message ?? '', /; start a newer version here$/);
  }
  t.is(log.state.appliedIndex, 1);
  t.is(textOf(log.state), before);
});

test('the feature level never decreases', t => {
  const log = opened();
  const levelAfter = (level: number): number => {
    log.run({ type: 'raiseLevel', level });
    return log.state.level;
  };
  t.is(levelAfter(knownLevel), knownLevel);
  t.is(levelAfter(1), knownLevel);
  log.restart();
  t.is(log.state.level, knownLevel);
});

test('a tick applies the operations of the leader atomically', t => {
  const log = opened();
  log.tick([{ op: 'leases.grant', ttlMs: 5 }, putKey('a', '1')]);
  t.is(log.value('a'), '1');
  const { states, token } = log.state;
  log.tick([
    putKey('b', '1'),
    { op: 'leases.grant', ttlMs: 5 },
    addTo('b', 1),
    putKey('c', 'x'),
    addTo('c', 1),
  ]);
  t.is(log.state.states, states);
  t.is(log.state.token, token);
  t.is(nextDueMs(log.state), undefined);
});

test('an expire operation is limited to 1000 leases', t => {
  const log = opened();
  const expire = (count: number) => {
    const leases = Array.from({ length: count }, (_, lease) => ({ lease, renewals: 0 }));
    log.tick([{ op: 'leases.expire', leases }]);
  };
  t.notThrows(() => expire(1000));
  t.throws(() => expire(1001), { instanceOf: RangeError });
});

test('fencing tokens increase across all grants, also within one entry', t => {
  const log = opened();
  const tokenOf = (name: string, place: number): number => {
    const answers = log.do(acquire(name, 'x'), { op: 'leases.grant', ttlMs: 9 });
    return Number((answers[place] as { token?: number; lease?: number }).token);
  };
  const tokens = ['a', 'b', 'c'].map(name => tokenOf(name, 0));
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
  const granted = answerOf(outcomes[1]?.result) as { token: number };
  t.true(granted.token > Math.max(...tokens));
  t.like(outcomes[2]?.result, { type: 'aborted', reason: 'staleToken' });
  log.restart();
  t.is(log.state.token, granted.token);
});

test('a no-op entry advances the applied index but not log time', t => {
  const log = opened();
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
  const log = opened(
    createReplicatedState({
      ...stateLimits,
      sessions: { ...stateLimits.sessions, answersMax: 5 },
      idempotency: { promisedMs: 0, lifetimeMs: hour, maxBytes: 5 * (bytesPerUse + answerBytes) },
    }),
  );
  for (let sequence = 1; sequence <= 50; sequence += 1) {
    const transaction = { success: [append('b')] };
    log.entry([{ sequence, named: named(`k${sequence}`), transaction }]);
  }
  t.is(log.state.idempotency.uses.size, 5);
  t.is(log.state.sessions.byId.get(1)?.answers.size, 5);
  t.is(log.journal.lastSeq, 50);
});
