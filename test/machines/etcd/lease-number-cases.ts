import assert from 'node:assert/strict';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import { noLeaseId, toEtcdLeaseId } from '../../../src/machines/leases/aliases.ts';
import { captureBackup } from '../../../src/machines/runtime/encoding/snapshot-records.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { createRestoredState } from '../../../src/machines/runtime/restored-state.ts';
import type { Case } from '../../fixtures/cases.ts';
import { LogHarness, restoreState, serializeState } from '../runtime/log-harness.ts';

const nativeGrant: Operation = { op: 'leases.grant', ttlMs: 5000 };
const etcdGrant: Operation = { op: 'etcd.grant', id: noLeaseId, ttlMs: 5000 };
const publish = (address: string): Operation => ({ op: 'etcd.publish', member: 'n0', address });

function createLog(level = featureLevels.largeLeaseIds, wallMs = 1000): LogHarness {
  const log = new LogHarness();
  log.wallMs = wallMs;
  log.open();
  log.run({ type: 'raiseLevel', level });
  return log;
}

function grant(log: LogHarness, operation: Operation): number {
  const [result] = log.do(operation);
  const isGrant = result?.op === 'leases.grant' || result?.op === 'etcd.grant';
  return isGrant ? result.lease : assert.fail('not a grant');
}

const isLarge = (lease: number): boolean => lease >= 2 ** 52 && Number.isSafeInteger(lease);

export const leaseNumberCases: readonly Case[] = [
  {
    title: 'generated etcd lease IDs leave the small IDs free, and are valid in the native API',
    run: () => {
      const log = createLog();
      log.do(publish('a:2379'));
      const leases = [1, 2, 3].map(() => grant(log, etcdGrant));
      assert.ok(leases.every(isLarge));
      for (const id of [1, 2, 3]) log.do({ op: 'etcd.grant', id: toEtcdLeaseId(id), ttlMs: 5000 });
      assert.deepEqual(log.do({ op: 'leases.revoke', leases }), [
        { op: 'leases.revoke', ended: 3 },
      ]);
    },
  },
  {
    title: 'clusters that start at another time or address generate other lease IDs',
    run: () => {
      const starts = [
        [1000, 'a:2379'],
        [1001, 'a:2379'],
        [1000, 'a:2380'],
      ] as const;
      const leases = starts.map(([wallMs, address]) => {
        const log = createLog(featureLevels.largeLeaseIds, wallMs);
        log.do(publish(address));
        return grant(log, etcdGrant);
      });
      assert.equal(new Set(leases).size, starts.length);
    },
  },
  {
    title: 'lease IDs stay small below feature level 12, and in the native API',
    run: () => {
      const log = createLog(featureLevels.largeLeaseIds - 1);
      log.do(publish('a:2379'));
      assert.equal(grant(log, etcdGrant), 1);
      assert.doesNotMatch(serializeState(log.state), /leaseBase/);
      log.run({ type: 'raiseLevel', level: featureLevels.largeLeaseIds });
      assert.ok(isLarge(grant(log, etcdGrant)));
      assert.equal(grant(log, nativeGrant), 3);
      log.do({ op: 'etcd.revoke', id: toEtcdLeaseId(1) });
    },
  },
  {
    title: 'generated lease IDs keep rising through a restart, a new address and a restore',
    run: () => {
      const log = createLog();
      const first = grant(log, etcdGrant);
      log.restart();
      log.do(publish('b:2379'));
      assert.equal(grant(log, etcdGrant), first + 1);
      const backup = restoreState(captureBackup(log.state), log.state);
      const restored = new LogHarness(createRestoredState(backup, 1e12));
      restored.open();
      assert.equal(grant(restored, etcdGrant), first + 1e12);
    },
  },
];
