import test from 'ava';
import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { bytesPerRecord } from '../../../src/machines/contract/idempotency-table.ts';
import {
  createReplicatedState,
  stateLimits,
} from '../../../src/machines/runtime/replicated-state.ts';
import type { Result } from '../../../src/machines/runtime/result.ts';
import { incrementKey, putKey } from '../../fixtures/commands.ts';
import { acquire, append } from './log-harness.ts';
import { createLog, hour, idempotencyKey, minute, resultBytes } from './state-fixtures.ts';

test('a write retried with the same idempotency key returns its original result, even from another session after a snapshot restore', t => {
  const log = createLog();
  const otherSession = log.session;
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
    const [retry] = log.entry([item], { session: otherSession });
    t.deepEqual(retry?.result, { ...first.get(name), isReplay: true } as never, name);
    t.false(retry?.hadEffect);
    const conflictingItem = {
      ...item,
      sequence: sequence + 100,
      named: idempotencyKey(name, 'f2'),
    };
    const [reused] = log.entry([conflictingItem], { session: otherSession });
    t.like(reused, { result: { type: 'keyReused' }, hadEffect: false });
  }
  t.is(log.state.states, states);
  t.is(log.state.token, token);
});

test('of two transactions with the same idempotency key in one log entry, only the first is applied', t => {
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

test('an idempotency key stops deduplicating writes 24 hours after its first use, as measured by log entry timestamps', t => {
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

test('a full idempotency table rejects writes with new idempotency keys until its oldest key reaches the minimum retention time', t => {
  const { log, putWithKey } = createLimitedLog(3);
  for (const [index, name] of ['a', 'b', 'c'].entries()) {
    t.like(putWithKey(name, 1000 * index), { isReplay: false, windowMs: 24 * hour });
  }
  t.deepEqual(putWithKey('d', 10_000), { type: 'idempotencyFull' });
  t.is(log.journal.lastSeq, 3);
  t.like(putWithKey('a', 11_000), { isReplay: true, index: 2 });
  // The oldest key can now be evicted, which shortens the reported deduplication window.
  t.like(putWithKey('d', minute), { isReplay: false, windowMs: minute });
  t.deepEqual(putWithKey('e', minute), { type: 'idempotencyFull' });
  t.like(putWithKey('b', minute + 500), { isReplay: true, windowMs: minute + 500 });
  t.like(putWithKey('e', minute + 1000), { isReplay: false, windowMs: minute });
});

test('changing the capacity of the idempotency table evicts no key before its minimum retention time', t => {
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
  t.is(log.state.idempotency.table.size, 1);
});

test("results returned again for a repeated idempotency key count towards the byte limit of the client sessions' result cache", t => {
  const sessions = { ...stateLimits.sessions, valuesMaxBytes: 5000 };
  const log = createLog(createReplicatedState({ ...stateLimits, sessions }));
  log.do(putKey('a', 'x'.repeat(1000)));
  const range = { start: encodeUtf8('a'), end: encodeUtf8('b'), limit: 1, withValues: true };
  const read = { success: [{ op: 'keys.range', ...range } as const] };
  for (let sequence = 100; sequence < 150; sequence += 1) {
    log.entry([{ sequence, named: idempotencyKey('read'), transaction: read }]);
    t.true(log.state.sessions.valueBytes <= 5000);
  }
  t.true((log.state.sessions.byId.get(1)?.cachedResults.size ?? 0) <= 5);
});
