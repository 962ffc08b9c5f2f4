import assert from 'node:assert/strict';
import type { ByteString } from '../../../src/common/codec/byte-string.ts';
import { getLeasesState, resolveLease } from '../../../src/machines/etcd/leases.ts';
import { branchOf, type Step } from '../../../src/machines/etcd/steps.ts';
import { newestRevision } from '../../../src/machines/kv/state.ts';
import { noLeaseId, toEtcdLeaseId } from '../../../src/machines/leases/aliases.ts';
import { formatTransaction } from '../../../src/machines/runtime/encoding/command-text.ts';
import { parseCommandLine } from '../../../src/machines/runtime/encoding/parse-command-text.ts';
import { captureBackup } from '../../../src/machines/runtime/encoding/snapshot-records.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { createRestoredState } from '../../../src/machines/runtime/restored-state.ts';
import { encodeResult } from '../../../src/machines/runtime/result.ts';
import type { Case } from '../../fixtures/cases.ts';
import { putKey, txn } from '../../fixtures/commands.ts';
import { admin, outcome, SecuredLog } from '../auth/secured-log.ts';
import { acquire, LogHarness, restoreState } from '../runtime/log-harness.ts';

const bytes = (text: string): ByteString => text as ByteString;
const steps = (...list: Step[]): Operation => ({ op: 'etcd.txn', call: 0, steps: list });
const put = (key: string, value = '', id = 0n, branch = 0): Step => ({
  kind: 'put',
  branch,
  key: bytes(key),
  value: bytes(value),
  lease: toEtcdLeaseId(id),
  wantsPrevious: true,
});
const deleteAll: Step = {
  kind: 'delete',
  branch: 0,
  start: bytes('\0'),
  end: bytes(''),
  wantsPrevious: true,
};
const grant = (id: bigint): Operation => ({ op: 'etcd.grant', id: toEtcdLeaseId(id), ttlMs: 5000 });
const revoke = (id: bigint): Operation => ({ op: 'etcd.revoke', id: toEtcdLeaseId(id) });
const publish: Operation = { op: 'etcd.publish', member: 'n0', address: 'localhost:2379' };

function createLog(): LogHarness {
  const log = new LogHarness();
  log.open();
  log.run({ type: 'raiseLevel', level: 7 });
  return log;
}

export const etcdCases: readonly Case[] = [
  {
    title: 'publishing an endpoint moves an empty store to revision 1 and renumbers no other',
    run: () => {
      const [empty, used, mixed] = [createLog(), createLog(), createLog()] as const;
      empty.do(publish);
      empty.do(publish);
      used.do(putKey('a', '1'));
      used.do(publish);
      mixed.do(publish, putKey('a', '1'));
      assert.deepEqual(
        [empty, used, mixed].map(log => newestRevision(log.keys)),
        [1, 1, 1],
      );
    },
  },
  {
    title: 'an etcd transaction can replace a large value, and its cached result stays small',
    run: () => {
      const log = createLog();
      log.do(steps(put('a', 'x'.repeat(1_000_000))));
      const result = log.transact(txn(steps(put('a', 'small'))));
      assert.equal(result.type, 'done');
      assert.ok(encodeResult(result).length < 20);
    },
  },
  {
    title: 'an etcd transaction cannot delete or overwrite the keys that store locks',
    run: () => {
      const log = createLog();
      log.do(acquire('l', 'ann'), putKey('a', '1'));
      log.do(steps(deleteAll));
      assert.deepEqual(
        Array.from(log.keys.keys.entries(), ([key]) => key),
        ['\0lock\0l'],
      );
      assert.equal(outcome(log.transact(txn(steps(put('\0lock\0l'))))), 'reservedKey');
    },
  },
  {
    title: 'a chosen lease ID survives a restore from backup, and later leases avoid it',
    run: () => {
      const log = createLog();
      const baseIndex = 1e12;
      const id = BigInt(baseIndex + 1);
      log.do(grant(id), steps(put('a', '1', id)));
      const backup = restoreState(captureBackup(log.state), log.state);
      const restored = new LogHarness(createRestoredState(backup, baseIndex));
      restored.open();
      const [granted] = restored.do({ op: 'etcd.grant', id: noLeaseId, ttlMs: 5000 });
      assert.equal(granted?.op === 'etcd.grant' && granted.lease, baseIndex + 2);
      restored.do(revoke(id));
      assert.equal(restored.value('a'), undefined);
    },
  },
  {
    title: 'the ID of an ended lease is free at once, and takes no memory after a compaction',
    run: () => {
      const log = createLog();
      const aliasCount = () => getLeasesState(log.state.states).aliases.byLease.size;
      log.do(grant(-1n));
      log.do(revoke(-1n));
      assert.equal(aliasCount(), 0);
      log.do(grant(-1n), steps(put('a', '1', -1n)));
      log.do(revoke(-1n));
      assert.equal(resolveLease(log.state.states, toEtcdLeaseId(-1n)), undefined);
      log.do(putKey('b', '1'));
      assert.equal(aliasCount(), 1);
      log.do({ op: 'etcd.compact', revision: 3 });
      assert.equal(aliasCount(), 0);
    },
  },
  {
    title: 'above the memory quota, etcd puts and grants abort while deletes and revokes succeed',
    run: () => {
      const log = createLog();
      log.do(grant(7n), steps(put('a', '1', 7n), put('b')));
      log.run({ type: 'setQuota', quotaBytes: 1 });
      const operations = [steps(put('c')), grant(8n), publish, revoke(7n), steps(deleteAll)];
      const outcomes = operations.map(operation => outcome(log.transact(txn(operation))));
      assert.deepEqual(outcomes, ['quotaExceeded', 'quotaExceeded', 'done', 'done', 'done']);
    },
  },
  {
    title: 'a lease with a chosen ID belongs to the user who granted it',
    run: () => {
      const log = new SecuredLog();
      const [ann, bob] = [
        log.addUser('ann', 'keys:write', 'keys:read'),
        log.addUser('bob', 'keys:write', 'keys:read'),
      ];
      log.expect('done', ann, grant(-5n));
      log.expect('permissionDenied', bob, revoke(-5n));
      log.expect('permissionDenied', bob, steps(put('b', '', -5n)));
      log.expect('done', ann, steps(put('a', '', -5n)));
      log.expect('done', admin, revoke(-5n));
    },
  },
  {
    title: 'logs.txt replays the etcd writes that ran, without comparisons or leased keys',
    run: () => {
      const log = createLog();
      log.do(grant(7n), putKey('exists', ''));
      const bounds = { start: bytes('exists'), end: bytes('exists\0') };
      const transaction = txn(
        steps(
          {
            kind: 'txn',
            branch: 0,
            compare: [{ target: 'version', ...bounds, is: '=', number: 1 }],
          },
          put('ran', '\0\xff "\n', 0n, branchOf(0, true)),
          put('leased', '', 7n, branchOf(0, true)),
          put('skipped', '', 0n, branchOf(0, false)),
        ),
      );
      const line = formatTransaction(transaction, log.transact(transaction));
      const command = parseCommandLine(`${line} 1`);
      const replayed = createLog();
      replayed.transact(command?.type === 'transact' ? command.transaction : assert.fail(line));
      const entries = Array.from(replayed.keys.keys.entries(), ([key, { value }]) => [key, value]);
      assert.deepEqual(entries, [['ran', '\0\xff "\n']]);
      for (const operation of [
        grant(1n),
        revoke(1n),
        publish,
        { op: 'etcd.compact', revision: 1 } as const,
      ]) {
        assert.equal(parseCommandLine(`${formatTransaction(txn(operation))} 1`), undefined);
      }
    },
  },
];
