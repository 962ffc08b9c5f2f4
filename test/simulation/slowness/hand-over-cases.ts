import assert from 'node:assert/strict';
import type { Fitness } from '../../../src/consensus/state/events.ts';
import type { Event } from '../../../src/consensus/state/types.ts';
import type { SimulatedServer } from '../../../src/simulation/cluster/server.ts';
import type { Case } from '../../fixtures/cases.ts';
import { SimulatedCluster } from '../scale/simulated-cluster.ts';
import { getTerm, slowDown, startWriter } from './steady-slowness.ts';

type Scene = Record<'n0' | 'n1' | 'n2', SimulatedServer> & { readonly cluster: SimulatedCluster };

/** A case on a cluster that n0 leads in term 1. */
const sceneCase = (
  title: string,
  run: (scene: Scene) => Promise<void>,
  { voters = 3, isIdle = false } = {},
): Case => ({
  title,
  async run() {
    const cluster = await SimulatedCluster.start({ voters });
    if (!isIdle) startWriter(cluster, 130);
    await cluster.run(2000);
    assert.equal(cluster.leader.identity.id, 'n0');
    await run({ cluster, n0: cluster.get('n0'), n1: cluster.get('n1'), n2: cluster.get('n2') });
  },
});

const dispatch = ({ process }: SimulatedServer, event: Event): void =>
  process?.runIfAlive(() => process.host.host.dispatch(event));

const setFitness = (server: SimulatedServer, change: Partial<Fitness>): void =>
  dispatch(server, { type: 'fitness', change });

const getAnnouncedOverride = ({ leader }: SimulatedCluster) =>
  leader.facts.get(leader.identity.id)?.fact.relievedLeader;

async function assertLeads(cluster: SimulatedCluster, server: SimulatedServer, withinMs: number) {
  assert.ok(await cluster.run(withinMs, () => server.isLeader), `${server.id} does not lead`);
}

async function assertNoMove(cluster: SimulatedCluster, durationMs = 30_000): Promise<void> {
  const term = getTerm(cluster);
  assert.ok(!(await cluster.run(durationMs, () => getTerm(cluster) > term)), 'the leader changed');
}

async function requestTransfer(cluster: SimulatedCluster, to: SimulatedServer): Promise<void> {
  const { process } = cluster.get(cluster.leader.identity.id);
  process?.host.requests.transferLeadership(to.id, () => undefined);
  await assertLeads(cluster, to, 3000);
}

/** Runs while the disks of these servers are slow whenever they lead. */
const runSlowWhileLeading = (
  cluster: SimulatedCluster,
  servers: readonly SimulatedServer[],
  durationMs: number,
) =>
  cluster.run(durationMs, () => {
    for (const server of servers) slowDown([server], { syncMs: server.isLeader ? 150 : 0 });
    return false;
  });

export const handOverCases: readonly Case[] = [
  ...[3, 7].map(voters =>
    sceneCase(
      `a preferred leader of ${voters} with a slow disk hands over until it recovers`,
      async ({ cluster, n0, n1, n2 }) => {
        for (const [index, server] of [n2, n1, n0].entries())
          setFitness(server, { priority: 2 + index });
        slowDown([n0, n1], { syncMs: 250 });
        await assertLeads(cluster, n2, 13_000);
        await assertNoMove(cluster);
        slowDown([n0], {});
        await assertLeads(cluster, n0, 20_000);
      },
      { voters },
    ),
  ),
  sceneCase('a leader stays if it is slow only slightly or briefly', async ({ cluster, n0 }) => {
    for (const [syncMs, durationMs] of [
      [60, 15_000],
      [150, 4000],
      [0, 10_000],
      [150, 4000],
      [0, 10_000],
    ] as const) {
      slowDown([n0], { syncMs });
      await assertNoMove(cluster, durationMs);
    }
  }),
  sceneCase(
    'a leader stays if all are slow, although it is the slowest',
    async ({ cluster, n0 }) => {
      slowDown(cluster.servers, { syncMs: 150 });
      slowDown([n0], { syncMs: 400 });
      await assertNoMove(cluster);
    },
  ),
  sceneCase(
    'a late leader stays while it is busy, and hands over when it gets little CPU',
    async ({ cluster, n0 }) => {
      slowDown([n0], { stepMs: 60 });
      await assertNoMove(cluster);
      setFitness(n0, { usesLittleCpu: true });
      assert.ok(await cluster.run(15_000, () => !n0.isLeader));
    },
  ),
  sceneCase(
    'the leadership moves once if leading makes any server slow',
    async ({ cluster, n0 }) => {
      setFitness(n0, { priority: 2 });
      await runSlowWhileLeading(cluster, cluster.servers, 90_000);
      assert.equal(getTerm(cluster), 2);
    },
  ),
  sceneCase(
    'a preferred server that is slow only as the leader returns ever more rarely',
    async ({ cluster, n0 }) => {
      setFitness(n0, { priority: 2 });
      await runSlowWhileLeading(cluster, [n0], 200_000);
      assert.equal(getTerm(cluster), 6);
    },
  ),
  sceneCase('a preferred server that keeps crashing returns only once', async ({ cluster, n0 }) => {
    for (let crash = 0; crash < 4; crash += 1) {
      n0.crash(true);
      await cluster.run(2000);
      n0.start();
      setFitness(n0, { priority: 2 });
      await cluster.run(14_000);
      assert.equal(n0.isLeader, crash === 0);
    }
    assert.equal(getTerm(cluster), 4);
    await assertLeads(cluster, n0, 30_000);
  }),
  sceneCase(
    'a requested transfer overrides the priorities until one is edited',
    async ({ cluster, n0, n1, n2 }) => {
      setFitness(n0, { priority: 3 });
      setFitness(n1, { priority: 2 });
      await cluster.run(1000);
      await requestTransfer(cluster, n2);
      await assertNoMove(cluster);
      assert.equal(getAnnouncedOverride(cluster), 'n0');
      setFitness(n0, { priority: 4 });
      await assertLeads(cluster, n0, 12_000);
      assert.equal(getAnnouncedOverride(cluster), undefined);
    },
  ),
  sceneCase(
    'no hand-over returns to the server that an operator has relieved',
    async ({ cluster, n0, n1, n2 }) => {
      setFitness(n0, { priority: 2 });
      await cluster.run(1000);
      await requestTransfer(cluster, n2);
      slowDown([n2], { syncMs: 250 });
      await assertLeads(cluster, n1, 15_000);
      await assertNoMove(cluster);
    },
  ),
  sceneCase(
    'a slow server that an operator has chosen stays the leader',
    async ({ cluster, n2 }) => {
      slowDown([n2], { syncMs: 150 });
      await cluster.run(6000);
      await requestTransfer(cluster, n2);
      await assertNoMove(cluster);
    },
  ),
  sceneCase(
    'a preferred server waits while it is drained, full or lacks code',
    async ({ cluster, n0, n2 }) => {
      setFitness(n2, { priority: 2, isDrained: true });
      await assertNoMove(cluster, 15_000);
      setFitness(n2, { isDrained: false });
      dispatch(n2, { type: 'diskMeasured', room: { roomBytes: 0, isReserveLow: false } });
      await assertNoMove(cluster, 15_000);
      dispatch(n2, { type: 'diskMeasured', room: undefined });
      const machines = {
        type: 'machines',
        loaded: 'bank@1',
        required: ['bank@1'],
        note: '',
      } as const;
      dispatch(n0, machines);
      await assertNoMove(cluster, 15_000);
      dispatch(n2, machines);
      await assertLeads(cluster, n2, 12_000);
    },
    { isIdle: true },
  ),
  sceneCase(
    'an election prefers the higher priority',
    async ({ cluster, n0, n2 }) => {
      setFitness(n2, { priority: 2 });
      await cluster.run(1000);
      n0.crash(true);
      await assertLeads(cluster, n2, 1000);
    },
    { isIdle: true },
  ),
  sceneCase('an election ranks a newer log above a priority', async ({ cluster, n0, n1, n2 }) => {
    setFitness(n1, { priority: 2 });
    await cluster.run(1000);
    // Otherwise n1 would catch up from n2 before the election.
    const receive = n1.receive.bind(n1);
    n1.receive = message => {
      if (message.body.type !== 'pullBatch') receive(message);
    };
    await cluster.run(300);
    n0.crash(true);
    await assertLeads(cluster, n2, 1000);
  }),
  sceneCase(
    'a transfer without a target passes over slow and drained servers',
    async ({ cluster, n0, n1, n2 }) => {
      setFitness(n1, { priority: 3, isDrained: true });
      setFitness(n2, { priority: 3 });
      slowDown([n2], { syncMs: 150 });
      await cluster.run(5000);
      n0.transferLeadership();
      await assertLeads(cluster, cluster.get('n3'), 2000);
    },
    { voters: 4 },
  ),
  sceneCase(
    'a replaying leader hands over to a voter that is ready sooner',
    async ({ cluster }) => {
      await cluster.run(40_000);
      for (const server of cluster.servers) server.crash(true);
      slowDown(cluster.servers, { applyMs: 50 });
      for (const server of cluster.servers) server.start();
      assert.ok(await cluster.run(5000, () => cluster.leader !== undefined));
      const { leader } = cluster;
      slowDown(
        cluster.servers.filter(({ isLeader }) => !isLeader),
        {},
      );
      assert.ok(await cluster.run(6000, () => cluster.leader?.replay.isReplaying === false));
      assert.ok(leader.replay.isReplaying);
    },
  ),
];
