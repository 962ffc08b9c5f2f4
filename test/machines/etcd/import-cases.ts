import assert from 'node:assert/strict';
import type { ByteString } from '../../../src/common/codec/byte-string.ts';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import type { ImportedKey } from '../../../src/machines/etcd/import.ts';
import { scanKeys } from '../../../src/machines/kv/select.ts';
import { newestRevision, oldestRevision } from '../../../src/machines/kv/state.ts';
import { formatTransaction } from '../../../src/machines/runtime/encoding/command-text.ts';
import { parseCommandLine } from '../../../src/machines/runtime/encoding/parse-command-text.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { requiredFeatureLevel } from '../../../src/machines/runtime/transaction.ts';
import type { Case } from '../../fixtures/cases.ts';
import { putKey, txn } from '../../fixtures/commands.ts';
import { outcome, SecuredLog } from '../auth/secured-log.ts';
import { LogHarness } from '../runtime/log-harness.ts';

const key = (name: string, fields: Partial<ImportedKey> = {}): ImportedKey => ({
  key: name as ByteString,
  value: 'old' as ByteString,
  version: 3,
  createRevision: 5,
  modRevision: 9,
  lease: 0,
  ...fields,
});
const importKeys = (revision: number, ...keys: ImportedKey[]): Operation => ({
  op: 'etcd.import',
  revision,
  keys,
});

function createLog(): LogHarness {
  const log = new LogHarness();
  log.open();
  log.run({ type: 'raiseLevel', level: featureLevels.etcdImport });
  return log;
}

/** Lists each key with its value, version, create revision and mod revision. */
const listKeys = (log: LogHarness, revision?: number): string[] =>
  Array.from(
    scanKeys(log.keys, { start: 'a' as ByteString, end: undefined }, revision),
    ([name, { value, version, createRevision, modRevision }]) =>
      [name, value, version, createRevision, modRevision].join(' '),
  );

export const importCases: readonly Case[] = [
  {
    title: 'an imported key keeps its revisions through a restart, and later writes continue them',
    run: () => {
      const log = createLog();
      log.do(importKeys(200, key('a')));
      log.restart();
      log.do(putKey('b', 'other'));
      for (let count = 0; count < 20; count += 1) log.do(putKey('a', 'new'));
      assert.deepEqual(listKeys(log, 200), ['a old 3 5 9']);
      assert.deepEqual(listKeys(log, 202), ['a new 4 5 202', 'b other 1 201 201']);
    },
  },
  {
    title: 'an import into a store that is ahead takes a new revision and compacts all before it',
    run: () => {
      const log = createLog();
      for (let count = 0; count < 20; count += 1) log.do(putKey('b', 'kept'));
      log.do(importKeys(10, key('a')));
      assert.deepEqual([oldestRevision(log.keys), newestRevision(log.keys)], [21, 21]);
      assert.deepEqual(listKeys(log), ['a old 3 5 9', 'b kept 20 1 20']);
    },
  },
  {
    title:
      'an import that is inconsistent, shares its transaction or exceeds the quota has no effect',
    run: () => {
      const log = createLog();
      const run = (...operations: Operation[]) => outcome(log.transact({ success: operations }));
      assert.equal(run(importKeys(8, key('a'))), 'invalidRevision');
      assert.equal(run(importKeys(9, key('a', { createRevision: 10 }))), 'invalidRevision');
      assert.equal(run(importKeys(9, key('a'), key('\0lock\0a'))), 'reservedKey');
      assert.equal(run(importKeys(9, key('a', { lease: 7 }))), 'leaseNotFound');
      assert.equal(run(importKeys(9, key('a')), putKey('b', '')), 'notAlone');
      log.run({ type: 'setQuota', quotaBytes: 1 });
      assert.equal(run(importKeys(9, key('a'))), 'quotaExceeded');
      assert.deepEqual([log.keys.keys.size, newestRevision(log.keys)], [0, 0]);
    },
  },
  {
    title: 'an import needs feature level 12, a write grant on all keys, and its own leases',
    run: () => {
      assert.equal(requiredFeatureLevel(txn(importKeys(9))), featureLevels.etcdImport);
      const log = new SecuredLog();
      log.run({ type: 'raiseLevel', level: featureLevels.etcdImport });
      const [ann, bob] = [log.addUser('ann', 'keys:write'), log.addUser('bob', 'keys:write:a')];
      log.expect('permissionDenied', bob, importKeys(9, key('a')));
      log.expect('permissionDenied', ann, importKeys(9, key('a', { lease: log.grantLease(bob) })));
      log.expect('done', ann, importKeys(9, key('a', { lease: log.grantLease(ann) })));
    },
  },
  {
    title: 'logs.txt replays an import with its revisions, and without its leased keys',
    run: () => {
      const value = '\0\xff "\n' as ByteString;
      const operation = importKeys(200, key('a', { value }), key('leased', { lease: 7 }));
      const line = formatTransaction(txn(operation));
      const command = parseCommandLine(`${line} 1`);
      const log = createLog();
      log.transact(command?.type === 'transact' ? command.transaction : assert.fail(line));
      assert.deepEqual([listKeys(log), newestRevision(log.keys)], [[`a ${value} 3 5 9`], 200]);
    },
  },
];
