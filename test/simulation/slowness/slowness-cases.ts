import assert from 'node:assert/strict';
import type { NodeId, RequestResult } from '../../../src/consensus/state/types.ts';
import { type Command, encodeCommand } from '../../../src/machines/runtime/command.ts';
import type { SimulatedServer } from '../../../src/simulation/cluster/server.ts';
import type { Case } from '../../fixtures/cases.ts';
import { append } from '../../machines/runtime/log-harness.ts';
import { type ClusterShape, SimulatedCluster } from '../scale/simulated-cluster.ts';
import {
  checkSteadySlowness,
  getTerm,
  type SlowRun,
  slowDown,
  startWriter,
} from './steady-slowness.ts';

const steadyCase = (
  slowness: SlowRun['slowness'],
  placement: SlowRun['placement'],
  fault: SlowRun['fault'],
  elections: number,
): Case => ({
  title: `${JSON.stringify(slowness)} on ${placement} with the fault ${fault} takes ${elections} elections`,
  run: async () =>
    assert.equal(
      await checkSteadySlowness({ voters: 3, seed: 1, slowness, placement, fault }),
      elections,
    ),
});

/** Starts a cluster that n0 leads, and commits about 100 entries. */
async function startWriting(shape: ClusterShape = { voters: 3 }) {
  const cluster = await SimulatedCluster.start(shape);
  const writes = startWriter(cluster, 40);
  await cluster.run(4000);
  assert.equal(cluster.leader.identity.id, 'n0');
  return { cluster, writes, n0: cluster.get('n0'), n1: cluster.get('n1'), n2: cluster.get('n2') };
}

const isReplaying = ({ replica }: SimulatedServer): boolean => replica?.replay.isReplaying === true;

const countSavers = ({ replicas }: SimulatedCluster): number =>
  replicas.filter(({ ownFact }) => ownFact.isSavingSnapshot).length;

const hasPurged = ({ replica }: SimulatedServer): boolean => (replica?.log.base.index ?? 0) > 0;

/** Starts a cluster whose servers must all purge their logs, because an entry has been trimmed. */
async function startPurging() {
  const cluster = await SimulatedCluster.start({ voters: 3, compactionKeeps: 0 });
  await cluster.run(4000);
  const success = [append('batch'), { op: 'journal.trim', before: 2 } as const];
  const transaction = { compare: [], success, failure: [] };
  const commands: Command[] = [
    { type: 'openSession', nonce: 'trim' },
    {
      type: 'transact',
      session: cluster.leader.log.lastIndex + 1,
      ackedBelow: 0,
      items: [{ sequence: 1, idempotency: undefined, transaction }],
    },
  ];
  const { process } = cluster.get(cluster.leader.identity.id);
  for (const command of commands)
    process?.runIfAlive(() =>
      process.host.requests.propose([encodeCommand(command)], () => undefined),
    );
  // A purge continues from promises, which the simulator runs only on request.
  const run = (durationMs: number, isDone: () => boolean): Promise<boolean> =>
    cluster.run(durationMs, () => {
      cluster.env.flushPromises();
      return isDone();
    });
  return { cluster, run, n1: cluster.get('n1'), n2: cluster.get('n2') };
}

/** Restarts the server, which then needs several seconds to catch up. */
async function restartSlowly(cluster: SimulatedCluster, server: SimulatedServer): Promise<void> {
  server.crash(true);
  slowDown([server], { applyMs: 28 });
  server.start();
  await cluster.run(1000);
  assert.ok(isReplaying(server));
}

async function transfer(
  cluster: SimulatedCluster,
  to?: NodeId,
): Promise<RequestResult | undefined> {
  const results: RequestResult[] = [];
  cluster.get('n0').process?.host.requests.transferLeadership(to, result => results.push(result));
  await cluster.run(300);
  return results[0];
}

export const slownessCases: readonly Case[] = [
  steadyCase({ syncMs: 2000 }, 'all', 'none', 0),
  steadyCase({ syncMs: 600 }, 'all', 'leaderKilled', 1),
  steadyCase({ syncMs: 600 }, 'follower', 'leaderSilent', 1),
  steadyCase({ syncMs: 1500 }, 'all', 'restart', 1),
  steadyCase({ syncMs: 3000 }, 'leader', 'none', 1),
  steadyCase({ stepMs: 100 }, 'all', 'none', 0),
  steadyCase({ stepMs: 100 }, 'follower', 'followerKilled', 0),
  steadyCase({ applyMs: 2000 }, 'follower', 'followerKilled', 0),
  {
    title: 'a new cluster with slow disks keeps its first leader',
    run: async () => {
      for (const syncMs of [600, 3000]) {
        const cluster = SimulatedCluster.create({ voters: 3 });
        slowDown(cluster.servers, { syncMs });
        for (const server of cluster.servers) server.start();
        assert.ok(await cluster.run(50 * syncMs, () => cluster.isConverged));
        assert.equal(getTerm(cluster), 1);
      }
    },
  },
  {
    title: 'an idle cluster with slow disks elects a leader in one term',
    run: async () => {
      const cluster = await SimulatedCluster.start({ voters: 3 });
      slowDown(cluster.servers, { syncMs: 1500 });
      cluster.get('n0').crash(true);
      assert.ok(await cluster.run(15_000, () => cluster.leader?.commit.term === 2));
    },
  },
  {
    title:
      'a leader with a dead disk stays while no majority works without it, and reports the disk',
    run: async () => {
      const { cluster, n0, n2, writes } = await startWriting();
      n2.crash(true);
      slowDown([n0], { syncMs: 1e6 });
      await cluster.run(10_000);
      assert.deepEqual([n0.isLeader, n0.replica?.disk.isStalled], [true, true]);
      const { count } = writes;
      n2.start();
      assert.ok(await cluster.run(5000, () => writes.count > count));
    },
  },
  {
    title: 'a leader whose disk stalls is replaced without waiting for the ranking',
    run: async () => {
      const { cluster, n0 } = await startWriting();
      slowDown([n0], { syncMs: 1e6 });
      assert.ok(await cluster.run(1800, () => !n0.isLeader));
    },
  },
  {
    title: 'followers wait for a leader that is up to five times as slow, and no longer',
    run: async () => {
      const { cluster, n0 } = await startWriting();
      for (const applyMs of [400, 1500, 3000]) {
        slowDown([n0], { applyMs });
        await cluster.run(10_000);
      }
      assert.equal(getTerm(cluster), 1);
      slowDown([n0], { applyMs: 7000 });
      assert.ok(await cluster.run(20_000, () => getTerm(cluster) === 2));
    },
  },
  {
    title: 'one long pause of a follower does not delay a later failover',
    run: async () => {
      const { cluster, n0, n1 } = await startWriting();
      n1.pause();
      await cluster.run(10_000);
      n1.resume();
      await cluster.run(2500);
      n0.pause();
      assert.ok(await cluster.run(1100, () => getTerm(cluster) === 2));
    },
  },
  {
    title: 'a ready server is elected before one that is replaying',
    run: async () => {
      for (let seed = 1; seed <= 4; seed += 1) {
        const { cluster, n0, n1, n2 } = await startWriting({ voters: 3, seed });
        await restartSlowly(cluster, n1);
        n0.crash(seed % 2 === 0);
        assert.ok(await cluster.run(3000, () => n2.isLeader));
      }
    },
  },
  {
    title: 'leadership is transferred only to a ready server',
    run: async () => {
      const { cluster, n1, n2 } = await startWriting();
      await restartSlowly(cluster, n1);
      assert.match(JSON.stringify(await transfer(cluster, n1.id)), /n1 is still replaying/);
      await transfer(cluster);
      assert.ok(n2.isLeader);
    },
  },
  {
    title: 'a replaying server leads if all are replaying, and all become ready',
    run: async () => {
      const { cluster } = await startWriting();
      for (const server of cluster.servers) server.crash(true);
      slowDown(cluster.servers, { applyMs: 50 });
      for (const server of cluster.servers) server.start();
      assert.ok(await cluster.run(5000, () => cluster.leader?.replay.isReplaying === true));
      assert.ok(await cluster.run(20_000, () => !cluster.servers.some(isReplaying)));
      assert.ok(cluster.servers.every(({ appliedIndex }) => appliedIndex > 80));
    },
  },
  {
    title: 'a learner is promoted only after its replay',
    run: async () => {
      const { cluster, n0, n2 } = await startWriting({ voters: 2, nonVoters: 1 });
      await restartSlowly(cluster, n2);
      n0.changeMembers([{ type: 'setVoter', id: n2.id, isVoter: true }]);
      const isPromoted = (): boolean => n0.replica?.config?.members[2]?.isVoter === true;
      assert.ok(await cluster.run(30_000, isPromoted));
      assert.ok(!isReplaying(n2));
    },
  },
  {
    title: 'a follower that falls behind is replaying, but not one that is as slow as the leader',
    run: async () => {
      const { cluster, n1 } = await startWriting();
      slowDown(cluster.servers, { applyMs: 100 });
      assert.ok(!(await cluster.run(20_000, () => cluster.servers.some(isReplaying))));
      slowDown(cluster.servers, {});
      slowDown([n1], { applyMs: 100 });
      assert.ok(await cluster.run(60_000, () => isReplaying(n1)));
    },
  },
  {
    title: 'an overloaded leader postpones a snapshot that would only shorten its replay',
    run: async () => {
      const { cluster, n0 } = await startWriting();
      const hasSnapshot = (): boolean => n0.peerData?.disk.snapshot !== undefined;
      slowDown([n0], { applyMs: 400 });
      assert.ok(!(await cluster.run(10_000, hasSnapshot)));
      slowDown([n0], {});
      assert.ok(await cluster.run(20_000, hasSnapshot));
    },
  },
  {
    title: 'slow entries cause snapshots, on one server at a time, which keep the log',
    run: async () => {
      const { cluster, n0 } = await startWriting({ voters: 3, compactionKeeps: 0 });
      slowDown(cluster.servers, { applyMs: 30, syncMs: 100 });
      assert.ok(!(await cluster.run(60_000, () => countSavers(cluster) > 1)));
      for (const { peerData, appliedIndex } of cluster.servers)
        assert.ok(appliedIndex - (peerData?.disk.snapshot?.position.index ?? 0) < 100);
      assert.equal(n0.replica?.log.base.index, 0);
    },
  },
  {
    title: 'after a trim, one server at a time takes the snapshot of its purge',
    run: async () => {
      const { cluster, run } = await startPurging();
      slowDown(cluster.servers, { syncMs: 100 });
      assert.ok(!(await run(10_000, () => countSavers(cluster) > 1)));
      assert.ok(cluster.servers.every(hasPurged));
    },
  },
  {
    title: "a purge does not wait for ever for another server's snapshot",
    run: async () => {
      const { cluster, run, n1, n2 } = await startPurging();
      assert.ok(await run(10_000, () => hasPurged(cluster.get('n0'))));
      slowDown([n1], { syncMs: 600_000 });
      assert.ok(!(await run(30_000, () => hasPurged(n2))));
      assert.ok(await run(15_000, () => hasPurged(n2)));
    },
  },
];
