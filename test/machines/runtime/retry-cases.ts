import assert from 'node:assert/strict';
import { formatCallKey, parseCallExpiry } from '../../../src/common/call-key.ts';
import { encodeUtf8, endOfKey } from '../../../src/common/codec/byte-string.ts';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import { mebibyte } from '../../../src/common/types.ts';
import { keyRange } from '../../../src/machines/kv/key-range.ts';
import { attributeCommand } from '../../../src/machines/runtime/access/attribution.ts';
import { encodeCommand, type Idempotency } from '../../../src/machines/runtime/command.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import {
  createReplicatedState,
  type StateLimits,
  stateLimits,
} from '../../../src/machines/runtime/replicated-state.ts';
import type { Result } from '../../../src/machines/runtime/result.ts';
import { callRecordBytes } from '../../../src/machines/runtime/retries/call-records.ts';
import { isRefusedAsFull } from '../../../src/machines/runtime/retries/deduplication.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import type { Case } from '../../fixtures/cases.ts';
import { deleteKey, incrementKey, putKey, txn } from '../../fixtures/commands.ts';
import { admin, outcome, SecuredLog } from '../auth/secured-log.ts';
import { type LogHarness, serializeState } from './log-harness.ts';
import { createLog, hour, idempotencyKey, minute } from './state-fixtures.ts';

const startMs = 100 * hour;
const increment = txn(incrementKey('counter'));
const document = encodeUtf8('document');
const getDocument = {
  op: 'keys.range',
  ...keyRange({ start: document, end: endOfKey(document), limit: 1 }),
} as Operation;
export const largeEdit = txn(getDocument, incrementKey('counter'));
const report = txn({ op: 'jobs.settle', words: [{ type: 'release', id: 'j-1', token: 1 }] });

export const call = (slot: number, sequence: number, stampMs = startMs): Idempotency =>
  idempotencyKey(formatCallKey({ slot: String(slot).padStart(36, '0'), sequence, stampMs }));

function raiseLevel<Log extends LogHarness>(
  log: Log,
  level = featureLevels.sharedRetryRecords,
): Log {
  log.wallMs = startMs;
  log.run({ type: 'raiseLevel', level });
  return log;
}

const createLimitedLog = (limits: Partial<StateLimits> = {}, level?: number): LogHarness =>
  raiseLevel(createLog(createReplicatedState({ ...stateLimits, ...limits })), level);

const callLimit = (maxBytes: number) => ({ calls: { ...stateLimits.calls, maxBytes } });

/** A secured log with a 1 MiB idempotency table, a 60 kB key and the users `alice` and `bob`. */
export function createSharedLog() {
  const log = raiseLevel(new SecuredLog());
  log.tick([], mebibyte);
  log.expect('done', admin, putKey('document', 'x'.repeat(60_000)));
  const [alice, bob] = ['alice', 'bob'].map(name => log.addUser(name, 'keys:read', 'keys:write'));
  assert.ok(alice && bob);
  return { log, alice, bob };
}

/** Sends writes with new keys until one is refused, and returns how many succeeded. */
export function fill(send: (key: Idempotency) => Result, prefix: string): number {
  for (let count = 0; count < 100_000; count += 1)
    if (send(idempotencyKey(`${prefix}-${count}`)).type === 'idempotencyFull') return count;
  return assert.fail('no write was refused');
}

const isReplay = (result: Result): boolean => result.type === 'remembered' && result.isReplay;

export function openOwnedSession(log: LogHarness, owner: string): number {
  log.apply(
    attributeCommand(encodeCommand({ type: 'openSession', nonce: '' }), { owner, principals: [] }),
  );
  return log.state.appliedIndex;
}

/** Advances time, and sometimes restarts the server or elects a leader whose clock is behind. */
function disturb(log: LogHarness, random: Random): void {
  log.wallMs += random.chance(0.02) ? 11 * minute : random.below(300);
  if (random.chance(0.02)) [log.term, log.wallMs] = [log.term + 1, log.wallMs - 15 * minute];
  if (random.chance(0.05)) log.restart();
}

/** Sends calls, retries and late copies under skewed clocks. Each call counts its runs in a key. */
function checkRandomCalls(seed: number): void {
  const random = new Random(seed);
  const log = createLimitedLog(callLimit(8 * callRecordBytes));
  const sent: Idempotency[] = [];
  const sequences = new Map<number, number>();
  let runs = 0;
  for (let step = 0; step < 400; step += 1) {
    disturb(log, random);
    const slot = random.below(12);
    sequences.set(slot, (sequences.get(slot) ?? 0) + 1);
    sent.push(call(slot, sequences.get(slot) ?? 0, log.wallMs + random.below(4000) - 2000));
    const oldIndex = Math.max(0, sent.length - 1 - random.below(random.chance(0.8) ? 20 : 400));
    for (const index of random.chance(0.9) ? [sent.length - 1, oldIndex] : [oldIndex]) {
      const result = log.transact(txn(incrementKey(`call-${index}`)), sent[index]);
      if (result.type === 'remembered' && !result.isReplay) runs += 1;
      assert.ok(
        Number(log.value(`call-${index}`) ?? 0) <= 1,
        `seed ${seed}: call ${index} ran twice`,
      );
    }
    assert.ok(log.state.calls.bytes <= 8 * callRecordBytes);
  }
  assert.ok(runs > 10, `seed ${seed}: only ${runs} calls ran`);
}

const callCases: readonly Case[] = [
  {
    title: 'the SDK writes of one slot share one record, and none enters the idempotency table',
    run: () => {
      const log = createLimitedLog();
      log.transact(increment, call(0, 1));
      for (let sequence = 1; sequence <= 1000; sequence += 1)
        log.transact(increment, call(1, sequence));
      assert.ok(log.state.calls.bytes < 3 * callRecordBytes);
      assert.equal(log.state.idempotency.table.size, 0);
      log.restart();
      assert.ok(isReplay(log.transact(increment, call(0, 1))), 'the slow call keeps its record');
      assert.ok(isReplay(log.transact(increment, call(1, 1000))));
      assert.equal(
        log.transact(increment, { ...call(0, 1), fingerprint: 'other' }).type,
        'keyReused',
      );
      assert.equal(outcome(log.transact(increment, call(1, 999))), 'callExpired');
      assert.equal(log.value('counter'), '1001');
    },
  },
  {
    title: 'a late copy of an SDK write that aborted has no effect',
    run: () => {
      const log = createLimitedLog();
      log.do(putKey('counter', 'text'));
      assert.equal(outcome(log.transact(increment, call(0, 1))), 'notANumber');
      log.do(putKey('counter', '0'));
      assert.equal(outcome(log.transact(increment, call(0, 1))), 'notANumber');
    },
  },
  {
    title: 'an SDK write from before the feature level was raised is not repeated after it',
    run: () => {
      const log = createLimitedLog({}, featureLevels.sharedRetryRecords - 1);
      log.transact(increment, call(0, 1));
      assert.equal(log.state.calls.bytes, 0);
      log.run({ type: 'raiseLevel', level: featureLevels.sharedRetryRecords });
      assert.ok(isReplay(log.transact(increment, call(0, 1))));
      log.wallMs += 25 * hour;
      assert.equal(outcome(log.transact(increment, call(0, 1))), 'callExpired');
    },
  },
  {
    title:
      'short-lived clients are never refused, and their large results displace no small record',
    run: () => {
      const log = createLimitedLog(callLimit(mebibyte));
      log.do(putKey('document', 'x'.repeat(60_000)));
      log.transact(increment, call(0, 1));
      for (let slot = 1; slot <= 500; slot += 1)
        assert.equal(log.transact(largeEdit, call(slot, 1)).type, 'remembered');
      assert.ok(log.state.calls.bytes <= mebibyte);
      assert.ok(isReplay(log.transact(increment, call(0, 1))));
      assert.ok(isReplay(log.transact(largeEdit, call(500, 1))));
      const retry = log.transact(largeEdit, call(1, 1));
      assert.equal(retry.type === 'aborted' && parseCallExpiry(retry.reason)?.windowMs, 0);
      assert.equal(log.value('counter'), '501');
    },
  },
  {
    title: 'an idle slot is forgotten, and its client can write again',
    run: () => {
      const log = createLimitedLog();
      log.transact(increment, call(0, 1));
      log.wallMs += 11 * minute;
      log.tick();
      assert.equal(log.state.calls.bytes, 0);
      assert.equal(log.transact(increment, call(0, 2, log.wallMs)).type, 'remembered');
    },
  },
  {
    title: 'a stamp from a wrong clock is refused with one that the cluster accepts',
    run: () => {
      const log = createLimitedLog();
      for (const [slot, skewMs] of [-hour, hour].entries()) {
        const result = log.transact(increment, call(slot, 1, startMs + skewMs));
        const expiry = result.type === 'aborted' ? parseCallExpiry(result.reason) : undefined;
        assert.ok(expiry && expiry.windowMs > 0);
        assert.equal(log.transact(increment, call(slot, 1, expiry.stampMs)).type, 'remembered');
      }
    },
  },
  {
    title: "one user can neither read, replace nor evict another user's SDK records",
    run: () => {
      const { log, alice, bob } = createSharedLog();
      log.run({ type: 'setQuota', quotaBytes: 16 * mebibyte });
      log.send(alice, increment, call(0, 1));
      assert.ok(!isReplay(log.send(bob, increment, call(0, 1))));
      log.send(bob, increment, call(0, 2));
      for (let slot = 1; slot < 5000; slot += 1) {
        log.wallMs += 1;
        log.send(bob, increment, call(slot, 1, log.wallMs));
      }
      assert.ok(log.state.calls.bytes <= mebibyte);
      const before = serializeState(log.state);
      log.restart();
      assert.ok(serializeState(log.state) === before, 'a snapshot restores the same state');
      assert.equal(outcome(log.send(bob, increment, call(1, 1, startMs + 1))), 'callExpired');
      assert.ok(isReplay(log.send(alice, increment, call(0, 1))));
      assert.equal(log.send(alice, increment, call(1, 1)).type, 'remembered');
    },
  },
  {
    title: 'no SDK write runs twice under eviction, expiry, restarts and clock steps',
    run: () => {
      for (let seed = 1; seed <= 20; seed += 1) checkRandomCalls(seed);
    },
  },
];

const shareCases: readonly Case[] = [
  {
    title: 'a user whose keys fill its share blocks no other user, and its share returns in time',
    run: () => {
      const { log, alice, bob } = createSharedLog();
      const largeCount = fill(key => log.send(alice, largeEdit, key), 'large');
      assert.equal(log.value('counter'), String(largeCount), 'the refused write had no effect');
      assert.ok(fill(key => log.send(alice, increment, key), 'small') > 100);
      log.restart();
      assert.equal(log.send(alice, increment, idempotencyKey('new')).type, 'idempotencyFull');
      assert.ok(isReplay(log.send(alice, increment, idempotencyKey('small-0'))));
      assert.equal(log.send(alice, increment, call(0, 1)).type, 'remembered');
      assert.equal(log.send(bob, largeEdit, idempotencyKey('new')).type, 'remembered');
      log.wallMs += 10 * minute;
      assert.equal(log.send(alice, largeEdit, idempotencyKey('new')).type, 'remembered');
    },
  },
  {
    title: 'with a full idempotency table, deleting and revoking are still recorded',
    run: () => {
      const { log } = createSharedLog();
      log.tick([], 20_000);
      fill(key => log.send(admin, increment, key), 'small');
      const operations: readonly Operation[] = [
        deleteKey('counter'),
        { op: 'leases.revoke', leases: [log.grantLease(admin)] },
        { op: 'auth.revokeToken', id: 'bob' },
      ];
      for (const operation of operations) {
        const send = (): Result => log.send(admin, txn(operation), idempotencyKey(operation.op));
        assert.equal(send().type, 'remembered');
        assert.ok(isReplay(send()));
      }
      fill(key => log.send(admin, txn(deleteKey('counter')), key), 'reserve');
      assert.ok(log.state.idempotency.table.sizeBytes < 26_000, 'the reserve is bounded');
    },
  },
  {
    title: 'job reports are never refused, and take at most half of the idempotency table',
    run: () => {
      const log = createLimitedLog();
      log.tick([], 20_000);
      for (let count = 0; count < 1000; count += 1)
        assert.notEqual(log.transact(report, idempotencyKey(`${count}`)).type, 'idempotencyFull');
      assert.ok(fill(key => log.transact(increment, key), 'small') > 50);
      assert.equal(log.transact(report, idempotencyKey('last')).type, 'done');
      assert.equal(log.transact(report, call(0, 1, 0)).type, 'done');
      const isRefused = (transaction: typeof report, idempotency: Idempotency): boolean =>
        isRefusedAsFull(log.state, { transaction, idempotency }, undefined, log.state.clock.nowMs);
      assert.ok(isRefused(increment, idempotencyKey('new')));
      assert.ok(!isRefused(report, idempotencyKey('new')) && !isRefused(increment, call(0, 1)));
    },
  },
];

const sessionCases: readonly Case[] = [
  {
    title: 'a full session table evicts from the owner with the most sessions',
    run: () => {
      const log = createLimitedLog({ sessions: { ...stateLimits.sessions, sessionsMax: 10 } });
      const quietSession = openOwnedSession(log, 'quiet');
      for (let count = 0; count < 30; count += 1) openOwnedSession(log, 'busy');
      assert.equal(log.state.sessions.byId.size, 10);
      assert.ok(log.state.sessions.byId.has(quietSession));
    },
  },
  {
    title: "one owner's large results do not evict the cached results of another",
    run: () => {
      const log = createLimitedLog({
        sessions: { ...stateLimits.sessions, valuesMaxBytes: mebibyte },
      });
      log.do(putKey('document', 'x'.repeat(60_000)));
      const item = { sequence: 1, transaction: largeEdit };
      const quiet = { session: openOwnedSession(log, 'quiet') };
      log.entry([item], quiet);
      for (let count = 0; count < 100; count += 1)
        log.entry([item], { session: openOwnedSession(log, 'busy') });
      assert.ok(log.state.sessions.resultsBytes <= mebibyte);
      assert.equal(log.entry([item], quiet)[0]?.result.type, 'done');
      assert.equal(log.value('counter'), '101');
    },
  },
];

export const retryCases: readonly Case[] = [...callCases, ...shareCases, ...sessionCases];
