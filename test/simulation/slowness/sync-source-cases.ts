import assert from 'node:assert/strict';
import type { Message, NodeId } from '../../../src/consensus/state/types.ts';
import { noSlowness } from '../../../src/simulation/cluster/slowness.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import type { Case } from '../../fixtures/cases.ts';
import { SimulatedCluster } from '../scale/simulated-cluster.ts';
import { startWriter } from './steady-slowness.ts';

const isRemote = (id: NodeId): boolean => id === 'n3' || id === 'n4';

const getSource = (cluster: SimulatedCluster, id: string): NodeId | undefined =>
  cluster.get(id).replica?.pulling.stream?.source;

const countStreams = ({ replicas }: SimulatedCluster): number =>
  replicas.reduce((sum, { pulling }) => sum + pulling.streamCount, 0);

/** Blocks a server again and again for up to `blockMaxMs`, with `gapMs` of other work in between. */
function keepBusy(cluster: SimulatedCluster, id: string, blockMaxMs: number, gapMs: number): void {
  const [server, random] = [cluster.get(id), new Random(1)];
  const block = (): void => {
    const endMs = cluster.nowMs + blockMaxMs * random.next();
    server.pause();
    cluster.env.queue.push(endMs, () => server.resume());
    cluster.env.queue.push(endMs + gapMs, block);
  };
  block();
}

/** Moves n3 and n4 60 ms away from the other three, and runs until n4 pulls from n3. */
async function startTwoSites(): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.start({ voters: 5 });
  await cluster.run(2000);
  for (const { id: from } of cluster.servers) {
    for (const { id: to } of cluster.servers.filter(({ id }) => isRemote(id) !== isRemote(from)))
      cluster.env.network.degrade(from, to, { loss: 0, delayMs: 30 });
  }
  startWriter(cluster, 130);
  assert.ok(await cluster.run(8000, () => getSource(cluster, 'n4') === 'n3'));
  return cluster;
}

/** Returns how often the average entry was sent to the remote site. */
function countCopies(messages: readonly Message[]): number {
  const indexes = messages
    .filter(({ envelope: { from, to } }) => !isRemote(from) && isRemote(to))
    .flatMap(({ body }) => (body.type === 'pullBatch' ? body.entries : []))
    .map(({ index }) => index);
  return indexes.length / new Set(indexes).size;
}

const busyLeaderCase = (blockMaxMs: number): Case => ({
  title: `followers keep pulling from a leader that is blocked for up to ${blockMaxMs} ms at a time`,
  async run() {
    const cluster = await SimulatedCluster.start({ voters: 3 });
    startWriter(cluster);
    await cluster.run(2000);
    const streamCount = countStreams(cluster);
    keepBusy(cluster, 'n0', blockMaxMs, 5);
    await cluster.run(40_000);
    assert.equal(countStreams(cluster) - streamCount, 0);
  },
});

const cutCase = (from: string, to: string): Case => ({
  title: `the remote site receives entries within 1.5 s of a cut between ${from} and ${to}`,
  async run() {
    const cluster = await startTwoSites();
    await cluster.run(2000);
    cluster.cut(from as NodeId, to as NodeId);
    const index = cluster.leader.log.lastIndex + 2;
    const hasEntry = (): boolean => cluster.replicas.every(({ log }) => log.lastIndex >= index);
    assert.ok(await cluster.run(1500, hasEntry));
  },
});

export const syncSourceCases: readonly Case[] = [
  busyLeaderCase(120),
  busyLeaderCase(300),
  {
    title: 'a source stops sending entries to a follower that has left it',
    async run() {
      const cluster = await startTwoSites();
      await cluster.run(400);
      assert.equal(countCopies(await cluster.record(3000)), 1);
    },
  },
  {
    title: 'each entry crosses between two sites once while the remote source is busy',
    async run() {
      const cluster = await startTwoSites();
      await cluster.run(5000);
      keepBusy(cluster, 'n3', 400, 500);
      assert.equal(countCopies(await cluster.record(30_000)), 1);
    },
  },
  {
    title: 'a follower leaves a nearby source that is far slower than the other servers',
    async run() {
      const cluster = await startTwoSites();
      cluster.get('n3').slowness = { ...noSlowness, stepMs: 100 };
      await cluster.run(10_000);
      assert.ok(!(await cluster.run(15_000, () => getSource(cluster, 'n4') !== 'n0')));
    },
  },
  cutCase('n3', 'n4'),
  cutCase('n0', 'n3'),
];
