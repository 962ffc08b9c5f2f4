import assert from 'node:assert/strict';
import { UnappliedEnds } from '../../../src/host/leases/unapplied-ends.ts';
import { getLeasesState } from '../../../src/machines/etcd/leases.ts';
import { getEtcdLeaseId } from '../../../src/machines/leases/aliases.ts';
import { parseLeaseKey } from '../../../src/machines/leases/lease-table.ts';
import { encodeCommand } from '../../../src/machines/runtime/command.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import type { Case } from '../../fixtures/cases.ts';
import { deleteKey, putKey, transactCommand, txn } from '../../fixtures/commands.ts';
import { DifferentialLog } from '../../machines/differential-log.ts';
import { addJob, claimJob, findJob, grantLease, hasLease } from '../time/operations.ts';
import { ScriptedCluster } from '../time/scripted-cluster.ts';

const openSession = encodeCommand({ type: 'openSession', nonce: '' });
const acquire = (holder: string, ttlMs = 2000): Operation => ({
  op: 'keys.acquire',
  lock: 'lock',
  holder,
  ttlMs,
  lease: undefined,
  waits: true,
});

/** Starts an entry that takes the leader about 6 s, followed by a client's `operations`. */
async function startLongEntry(cluster: ScriptedCluster, ...operations: Operation[]): Promise<void> {
  const { endpoint } = cluster.leader;
  let session = 0;
  endpoint.openSession(openSession, outcome => {
    if (outcome.type === 'opened') session = outcome.session;
  });
  await cluster.wait(50);
  cluster.process.appliesSlowly = true;
  cluster.send(...Array.from({ length: 500 }, () => deleteKey('none')));
  await cluster.wait(50);
  const write = { session, sequence: 1 };
  endpoint.submit(
    write,
    encodeCommand(transactCommand(write, txn(...operations))),
    () => undefined,
  );
  await cluster.wait(100);
}

/** Resolves to the confirmed TTL, or to undefined if none is confirmed in time. */
async function keepAlive(
  cluster: ScriptedCluster,
  lease: number,
  waitMs: number,
  consistency: 'lease' | 'quorum' = 'lease',
): Promise<number | undefined> {
  let ttlMs: number | undefined;
  const readOptions = { consistency, maxStalenessMs: 0, minIndex: 0 };
  const request = { name: 'leases.keepAlive', query: { leases: [lease] }, readOptions };
  cluster.leader.endpoint.query(request, reply => {
    ttlMs = (reply?.answer as { leases: { ttlMs: number }[] } | undefined)?.leases[0]?.ttlMs;
  });
  await cluster.wait(waitMs, () => ttlMs !== undefined);
  return ttlMs;
}

function drawOperation(random: Random, { log, states }: DifferentialLog): Operation {
  // Leases, tokens and tickets share one counter. A number above it may be issued meanwhile.
  const number = Math.max(1, log.state.token + 2 - random.below(7));
  const [lock, holder, ttlMs] = ['lock', random.pick(['a', 'é']), random.pick([1000, 2000])];
  return random.pick<Operation>([
    acquire(holder, ttlMs),
    { op: 'keys.acquire', lock, holder, ttlMs: undefined, lease: number, waits: true },
    { op: 'keys.renew', lock, token: number, ttlMs },
    { op: 'keys.release', lock, token: number },
    { op: 'keys.leave', lock, ticket: number },
    { op: 'leases.grant', ttlMs },
    { op: 'leases.revoke', leases: [number] },
    { op: 'etcd.revoke', id: getEtcdLeaseId(getLeasesState(states).aliases, number) },
    putKey('key', '', ttlMs),
    deleteKey('key'),
  ]);
}

export const longEntryCases: readonly Case[] = [
  {
    title: 'the first and later keep-alives of a contended lock pass a long entry',
    run: async () => {
      const cluster = await ScriptedCluster.start();
      await cluster.write(acquire('ada'));
      const lease = cluster.state.token - 1;
      await startLongEntry(cluster, acquire('bob'));
      for (const consistency of ['lease', 'quorum', 'lease'] as const) {
        assert.equal(await keepAlive(cluster, lease, 200, consistency), 2000);
        await cluster.wait(1000);
      }
      assert.ok(cluster.state.isMidEntry);
    },
  },
  {
    title: 'a keep-alive does not renew a lease whose revocation waits behind a long entry',
    run: async () => {
      const cluster = await ScriptedCluster.start();
      const lease = await grantLease(cluster, 2000);
      await startLongEntry(cluster, { op: 'leases.revoke', leases: [lease] });
      assert.equal(await keepAlive(cluster, lease, 10_000), 0);
    },
  },
  {
    title: 'a keep-alive waits for a grant behind a long entry',
    run: async () => {
      const cluster = await ScriptedCluster.start();
      await startLongEntry(cluster, { op: 'leases.grant', ttlMs: 2000 });
      assert.equal(await keepAlive(cluster, cluster.state.token + 1, 10_000), 2000);
    },
  },
  {
    title: 'the next leader honours a keep-alive that passed a long entry',
    run: async () => {
      const cluster = await ScriptedCluster.start();
      const lease = await grantLease(cluster, 20_000);
      await cluster.wait(15_000);
      await startLongEntry(cluster);
      assert.equal(await keepAlive(cluster, lease, 200), 20_000);
      cluster.stall(5000);
      await cluster.wait(19_000);
      assert.ok(hasLease(cluster, lease));
    },
  },
  {
    title: 'a job lease outlasts a long entry, and expires afterwards without a renewal',
    run: async () => {
      const cluster = await ScriptedCluster.start();
      await cluster.write(addJob('a'), claimJob('a', 3000));
      await startLongEntry(cluster);
      cluster.every(300, () => cluster.send());
      assert.ok((await cluster.wait(10_000, () => !cluster.state.isMidEntry)) > 3000);
      await cluster.wait(1000);
      assert.equal(findJob(cluster, 'a')?.state, 'claimed');
      await cluster.wait(2000);
      assert.notEqual(findJob(cluster, 'a')?.state, 'claimed');
    },
  },
  {
    title: 'a lease that random unapplied writes are said to spare keeps its TTL',
    run: () => {
      let sparedCount = 0;
      for (let seed = 1; seed <= 100; seed += 1) {
        const [random, log, ends] = [new Random(seed), new DifferentialLog(), new UnappliedEnds()];
        log.apply(openSession);
        for (let sequence = 1; sequence < 30; sequence += 3) {
          const { states } = log;
          const commands = [0, 1, 2].map(offset =>
            transactCommand(
              { session: 1, sequence: sequence + offset },
              txn(drawOperation(random, log)),
            ),
          );
          ends.add(commands, sequence);
          ends.dropThrough(sequence - 1);
          for (const command of commands) log.apply(encodeCommand(command));
          for (const [key, { ttlMs }] of getLeasesState(states).granted.entries()) {
            if (!ends.spares({ states }, parseLeaseKey(key))) continue;
            sparedCount += 1;
            assert.equal(getLeasesState(log.states).granted.get(key)?.ttlMs, ttlMs, `seed ${seed}`);
          }
        }
      }
      assert.ok(sparedCount > 500);
    },
  },
];
