import { once } from 'node:events';
import { setTimeout as wait } from 'node:timers/promises';
import { type Etcd3, EtcdLeaseInvalidError } from 'etcd3';
import type { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { fillInBatches, keyName } from '../filled-clusters.ts';
import { connectEtcd3, type EtcdSystem } from './etcd-systems.ts';
import { largeStateSchedule, type Row, type Sample, time } from './row.ts';

const keyCount = 200_000;
/** The default limit of etcd, and ours. */
const putsPerTransaction = 128;
const fillConcurrency = 4;
const longTtlSeconds = 3600;
const otherTtlSeconds = 3;
const otherKey = 'other';
const probeIntervalMs = 10;

/** The value is the longest put of another client, which is how long the cluster pauses. */
export const leaseRow: Row<EtcdSystem> = {
  name: 'Ending one lease with 200,000 keys: pause',
  unit: 'ms',
  schedule: largeStateSchedule,
  prepare: async (system, scope) => {
    const [leader = ''] = await system.listEndpoints();
    const client = connectEtcd3(scope, leader);
    return async () => measureRevocation(scope, client, await fillLease(client));
  },
};

async function fillLease(client: Etcd3): Promise<string> {
  const { ID: lease } = await client.leaseClient.leaseGrant({ TTL: longTtlSeconds });
  // Scattered keys are the worst case for a B+ tree.
  const toPut = (index: number) => ({
    request_put: { key: Buffer.from(keyName((index * 7919) % keyCount)), lease },
  });
  await fillInBatches(keyCount, fillConcurrency, async indexes => {
    for (let first = 0; first < indexes.length; first += putsPerTransaction)
      await client.kv.txn({ success: indexes.slice(first, first + putsPerTransaction).map(toPut) });
  });
  return lease;
}

async function measureRevocation(scope: TeardownScope, client: Etcd3, ID: string): Promise<Sample> {
  const readTerm = async (): Promise<number> =>
    Number((await client.maintenance.status()).raftTerm);
  const termBefore = await readTerm();
  const watcher = await client.watch().key(otherKey).create();
  scope.teardown(() => watcher.cancel());
  const other = await client.leaseClient.leaseGrant({ TTL: otherTtlSeconds });
  const otherLifeMs = time(() => once(watcher, 'delete'));
  await client.put(otherKey).value('').lease(other.ID);

  const revokeMs = time(() => revoke(client, ID));
  const ended = Promise.all([revokeMs, otherLifeMs]);
  const [pauseMs] = await Promise.all([measureLongestPutMs(client, ended), ended]);
  const left = await client.getAll().prefix('key-').count();
  if (left > 0) throw new Error(`${left} keys outlived their lease`);
  const details = {
    'Revocation, ms': await revokeMs,
    Elections: (await readTerm()) - termBefore,
    [`Delay of another lease's expiry, ms`]: (await otherLifeMs) - 1000 * Number(other.TTL),
  };
  return { value: pauseMs, details };
}

async function revoke(client: Etcd3, ID: string): Promise<void> {
  try {
    await client.leaseClient.leaseRevoke({ ID });
  } catch (error) {
    // After an election or a timeout, the client repeats a call that has already taken effect.
    if (!(error instanceof EtcdLeaseInvalidError)) throw error;
  }
}

async function measureLongestPutMs(client: Etcd3, ended: Promise<unknown>): Promise<number> {
  const hasEnded = ended.then(
    () => true,
    () => true,
  );
  let longestMs = 0;
  do longestMs = Math.max(longestMs, await time(() => client.put('probe').value('').exec()));
  while (!(await Promise.race([hasEnded, wait(probeIntervalMs, false)])));
  return longestMs;
}
