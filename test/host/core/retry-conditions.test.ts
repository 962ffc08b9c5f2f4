import test from 'ava';
import { mebibyte } from '../../../src/common/types.ts';
import {
  checkCallRecords,
  checkIdempotencyKeys,
  SessionChurn,
} from '../../../src/host/core/retry-conditions.ts';
import {
  createReplicatedState,
  stateLimits,
} from '../../../src/machines/runtime/replicated-state.ts';
import { incrementKey, txn } from '../../fixtures/commands.ts';
import {
  call,
  createSharedLog,
  fill,
  largeEdit,
  openOwnedSession,
} from '../../machines/runtime/retry-cases.ts';
import { createLog, minute } from '../../machines/runtime/state-fixtures.ts';

const increment = txn(incrementKey('counter'));

test('a filling idempotency table is reported with its largest caller until its records age', t => {
  const { log, alice } = createSharedLog();
  const check = (laterMs = 0) => checkIdempotencyKeys(log.state, log.state.clock.nowMs + laterMs);
  t.deepEqual(check(), []);
  fill(key => log.send(alice, largeEdit, key), 'large');
  t.like(check(), [{ code: 'idempotencyNearlyFull' }]);
  fill(key => log.send(alice, increment, key), 'small');
  t.like(check(), [{ code: 'idempotencyFull' }]);
  t.regex(check()[0]?.cause ?? '', /user alice/);
  t.deepEqual(check(10 * minute), []);
});

test('the early eviction of SDK records is reported with its caller', t => {
  const { log, bob } = createSharedLog();
  log.run({ type: 'setQuota', quotaBytes: 16 * mebibyte });
  for (let slot = 0; slot < 5000; slot += 1) {
    log.wallMs += 1;
    log.send(bob, increment, call(slot, 1, log.wallMs));
  }
  const [report] = checkCallRecords(log.state, log.state.clock.nowMs);
  t.is(report?.code, 'retryWindowShort');
  t.regex(report?.cause ?? '', /user bob/);
  t.deepEqual(checkCallRecords(log.state, log.state.clock.nowMs + minute), []);
});

test('the session table is reported only while it fills within a minute', t => {
  const sessions = { ...stateLimits.sessions, sessionsMax: 100 };
  const log = createLog(createReplicatedState({ ...stateLimits, sessions }));
  const churn = new SessionChurn();
  const openAndCheck = (count: number, nowMs: number) => {
    for (let index = 0; index < count; index += 1) openOwnedSession(log, 'gateway busy');
    return churn.check(log.state, nowMs);
  };
  t.deepEqual(openAndCheck(0, 0), []);
  t.like(openAndCheck(85, 10_000), [{ code: 'sessionsNearlyFull' }]);
  const [report] = openAndCheck(50, 20_000);
  t.is(report?.code, 'sessionsFull');
  t.regex(report?.cause ?? '', /gateway busy/);
  t.deepEqual(openAndCheck(10, 3 * minute), []);
});
