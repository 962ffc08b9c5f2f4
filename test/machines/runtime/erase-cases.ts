import assert from 'node:assert/strict';
import { parseCallExpiry } from '../../../src/common/call-key.ts';
import { encodeUtf8, endOfKey } from '../../../src/common/codec/byte-string.ts';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import { keyRange } from '../../../src/machines/kv/key-range.ts';
import { captureState } from '../../../src/machines/runtime/encoding/snapshot-records.ts';
import type { Result } from '../../../src/machines/runtime/result.ts';
import type { Case } from '../../fixtures/cases.ts';
import { deleteKey, incrementKey, putKey, txn } from '../../fixtures/commands.ts';
import { type LogHarness, serializeState } from './log-harness.ts';
import { call } from './retry-cases.ts';
import { createLog, hour, idempotencyKey } from './state-fixtures.ts';

const secret = 'a secret value';
const start = encodeUtf8('customer');
const readAndCount = txn(
  { op: 'keys.range', ...keyRange({ start, end: endOfKey(start), limit: 1 }) },
  incrementKey('runs'),
);

function createLogWithSecret(): LogHarness {
  const log = createLog();
  log.wallMs = 100 * hour;
  log.run({ type: 'raiseLevel', level: featureLevels.erasure });
  log.transact(txn(putKey('customer', secret)));
  return log;
}

const holdsSecret = (records: Iterable<Uint8Array>): boolean =>
  Buffer.concat([...records]).includes(secret);

function deleteAndErase(log: LogHarness, deletion = txn(deleteKey('customer'))): void {
  log.transact(deletion);
  assert.ok(holdsSecret(captureState(log.state)));
  log.run({ type: 'erase' });
  assert.ok(!holdsSecret(captureState(log.state)), 'the snapshot must not hold the value');
}

const isUnknown = (result: Result): boolean =>
  result.type === 'aborted' && parseCallExpiry(result.reason) !== undefined;

export const eraseCases: readonly Case[] = [
  {
    title: 'erase removes a deleted value from the key history and the results of sessions',
    run: () => {
      const log = createLogWithSecret();
      // The session keeps the result of its last write until it is acknowledged.
      deleteAndErase(log, txn(...readAndCount.success, deleteKey('customer')));
      assert.equal(log.value('runs'), '1');
    },
  },
  ...Object.entries({ 'an idempotency key': idempotencyKey('a'), 'an SDK call': call(0, 1) }).map(
    ([name, key]): Case => ({
      title: `erase removes the result recorded for ${name}, and a retry does not run again`,
      run: () => {
        const log = createLogWithSecret();
        log.transact(readAndCount, key);
        deleteAndErase(log);
        const erasedState = serializeState(log.state);
        const { sizeBytes } = log.state.idempotency.table;
        log.restart();
        assert.deepEqual(serializeState(log.state), erasedState);
        assert.equal(log.state.idempotency.table.sizeBytes, sizeBytes);
        log.run({ type: 'erase' });
        assert.ok(isUnknown(log.transact(readAndCount, key)));
        assert.equal(log.value('runs'), '1');
      },
    }),
  ),
  {
    title: 'erase keeps the recorded results that hold no data',
    run: () => {
      const log = createLogWithSecret();
      log.transact(readAndCount, idempotencyKey('erased'));
      const keys = [idempotencyKey('kept'), call(0, 1)];
      const results = keys.map(key => log.transact(txn(deleteKey('a')), key));
      deleteAndErase(log);
      assert.deepEqual(
        keys.map(key => log.transact(txn(deleteKey('a')), key)),
        results.map(result => ({ ...result, isReplay: true })),
      );
    },
  },
  {
    title: 'erase removes the result of an expired record that shares a page with a newer one',
    run: () => {
      const log = createLogWithSecret();
      log.transact(readAndCount, idempotencyKey('old'));
      for (const name of ['newer', 'newest']) {
        log.wallMs += 13 * hour;
        log.transact(txn(putKey(name, '1')), idempotencyKey(name));
      }
      assert.equal(log.state.idempotency.table.size, 2);
      deleteAndErase(log);
    },
  },
  {
    title: 'erase does not change a snapshot that is being written',
    run: () => {
      const log = createLogWithSecret();
      log.transact(readAndCount, idempotencyKey('a'));
      const expected = Buffer.concat([...captureState(log.state)]);
      const inProgress = captureState(log.state);
      deleteAndErase(log);
      assert.deepEqual(Buffer.concat([...inProgress]), expected);
    },
  },
];
