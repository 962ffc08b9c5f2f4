import test from 'ava';
import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import { bytesPerRecord } from '../../../src/machines/contract/idempotency-table.ts';
import { encodeCommand } from '../../../src/machines/runtime/command.ts';
import {
  applyEntry,
  createReplicatedState,
  nextDueMs,
  stateLimits,
  UnreadableEntry,
} from '../../../src/machines/runtime/replicated-state.ts';
import { incrementKey, putKey } from '../../fixtures/commands.ts';
import { acquire, append, LogHarness, serializeState } from './log-harness.ts';
import { createLog, firstResult, hour, idempotencyKey, resultBytes } from './state-fixtures.ts';

test("a client session's ID is the log index that opened it, and journal appends from different sessions are numbered consecutively", t => {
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

test('a transaction resent with the same session and sequence number returns its original result and is not applied again', t => {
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

test('a request whose sequence number appears twice in one log entry is applied once', t => {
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

test('an aborted transaction does not affect the other transactions batched in the same log entry', t => {
  const log = createLog();
  log.do(putKey('text', 'x'));
  const abortingTransaction = {
    success: [putKey('trace', '1'), append('lost'), incrementKey('text', 1)],
  };
  const outcomes = log.entry([
    { sequence: 11, transaction: { success: [incrementKey('n', 1), append('a')] } },
    { sequence: 12, transaction: abortingTransaction },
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

test('when the last operation of a transaction fails, its earlier key, journal, lease and lock changes are all rolled back', t => {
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

test('a transaction whose condition covers 101,000 keys aborts with rangeTooLarge instead of throwing during apply', t => {
  const log = createLog();
  for (let count = 0; count < 101; count += 1) {
    log.do(...Array.from({ length: 1000 }, (_, index) => putKey(`k${count}/${index}`, 'x')));
  }
  const keyRange = { start: encodeUtf8('k'), end: encodeUtf8('l') };
  const compare = [{ on: 'keys.version', ...keyRange, is: '=', number: 1 } as const];
  const { appliedIndex } = log.state;
  t.deepEqual(log.transact({ compare, success: [append('a')] }), {
    type: 'aborted',
    place: undefined,
    reason: 'rangeTooLarge',
  });
  t.is(log.state.appliedIndex, appliedIndex + 1);
  t.is(log.journal.lastSeq, 0);
});

test('retrying a transaction whose result the client already acknowledged returns sessionExpired', t => {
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

test('opening a client session beyond sessionsMax evicts the least recently used session', t => {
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

test('applying a malformed or unsupported log entry throws UnreadableEntry and leaves the state unchanged', t => {
  const log = createLog();
  const before = serializeState(log.state);
  const unknownOperation = Buffer.from([4, 1, 1, 1, 1, 0, 0, 1, 0xff, 0x7f, 0, 0]);
  const unreadablePayloads = {
    'a transaction with an unknown operation': unknownOperation,
    nothing: new Uint8Array(0),
    'a command of an unknown kind': Buffer.of(9, 1),
    'an unsupported feature level': encodeCommand({
      type: 'raiseLevel',
      level: supportedFeatureLevel + 1,
    }),
    'one byte too many': Buffer.concat([
      encodeCommand({ type: 'openSession', nonce: 'x' }),
      Buffer.of(0),
    ]),
  };
  for (const [label, payload] of Object.entries(unreadablePayloads)) {
    const error = t.throws(() => log.apply(payload), { instanceOf: UnreadableEntry }, label);
    t.regex(error?.message ?? '', /^cannot apply log entry 2: this version supports/);
    t.regex(error?.message ?? '', /; start a newer version here$/);
  }
  t.is(log.state.appliedIndex, 1);
  t.is(serializeState(log.state), before);
});

test("a raiseLevel command with a lower value does not lower the cluster's feature level (command format version)", t => {
  const log = createLog();
  const levelAfter = (level: number): number => {
    log.run({ type: 'raiseLevel', level });
    return log.state.level;
  };
  t.is(levelAfter(supportedFeatureLevel), supportedFeatureLevel);
  t.is(levelAfter(1), supportedFeatureLevel);
  log.restart();
  t.is(log.state.level, supportedFeatureLevel);
});

test("if one operation of a leader-generated tick command fails, none of the command's operations take effect", t => {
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

test('a leases.expire operation accepts 1,000 leases and throws RangeError for 1,001', t => {
  const log = createLog();
  const expire = (count: number) => {
    const leases = Array.from({ length: count }, (_, lease) => ({ lease, renewals: 0 }));
    log.tick([{ op: 'leases.expire', leases }]);
  };
  t.notThrows(() => expire(1000));
  t.throws(() => expire(1001), { instanceOf: RangeError });
});

test('each lock acquisition gets a higher fencing token, even within one log entry', t => {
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
  const heldToken = tokens[0] ?? 0;
  const success = [{ op: 'keys.release', lock: 'a' as never, token: heldToken } as const];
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

test('a no-op log entry advances the applied index but not the state machine clock', t => {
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

test('the number of cached session results and of idempotency keys stays at the configured limits as more writes are applied', t => {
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
  t.is(log.state.idempotency.table.size, 5);
  t.is(log.state.sessions.byId.get(1)?.cachedResults.size, 5);
  t.is(log.journal.lastSeq, 50);
});
