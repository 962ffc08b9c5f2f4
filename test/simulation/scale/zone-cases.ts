import assert from 'node:assert/strict';
import type { Message, NodeId } from '../../../src/consensus/state/types.ts';
import type { Case } from '../../fixtures/cases.ts';
import { startWriter } from '../slowness/steady-slowness.ts';
import { type ClusterShape, SimulatedCluster } from './simulated-cluster.ts';

/* Clusters in several sites. `sites` has a letter for each server, and n0 leads. */

type RoundTrips = Readonly<Record<string, number>>;
type Layout = Partial<ClusterShape> & {
  readonly sites: string;
  readonly roundTrips: RoundTrips;
  readonly isLabelled?: boolean;
};

const zones: RoundTrips = { ab: 1, ac: 1, bc: 1 };
const regions: RoundTrips = { ab: 30, ac: 140, bc: 70 };

const compacting = { compactionKeeps: 0, snapshotInterval: 1 };

async function startSites(layout: Layout) {
  const { sites, roundTrips, isLabelled = true, nonVoters = 0, ...shape } = layout;
  const getSite = (id: string): string => sites[Number(id.slice(1))] ?? '';
  const cluster = await SimulatedCluster.start(
    { ...shape, voters: sites.length - nonVoters, nonVoters, zones: isLabelled ? [...sites] : [] },
    ({ servers, env }) => {
      for (const { id: from } of servers)
        for (const { id: to } of servers) {
          const roundTripMs =
            roundTrips[getSite(from) + getSite(to)] ?? roundTrips[getSite(to) + getSite(from)] ?? 0;
          env.network.degrade(from, to, { loss: 0, delayMs: roundTripMs / 2 });
        }
    },
  );
  assert.equal(cluster.leader.identity.id, 'n0');
  const getSource = (id: string) => cluster.get(id).replica?.pulling.stream?.source;
  /** Returns the sites that the pull streams between two sites enter. */
  const listCrossings = (): string =>
    cluster.servers
      .filter(({ id }) => getSite(getSource(id) ?? id) !== getSite(id))
      .map(({ id }) => getSite(id))
      .sort()
      .join('');
  return { cluster, getSite, getSource, listCrossings };
}

const countStreams = ({ replicas }: SimulatedCluster): number =>
  replicas.reduce((sum, { pulling }) => sum + pulling.streamCount, 0);

/** Writes every 20 ms, and returns the median time from an append to its commit. */
async function measureCommitMs(cluster: SimulatedCluster): Promise<number> {
  for (let startMs = 0; startMs < 400; startMs += 20)
    cluster.env.queue.push(cluster.nowMs + startMs, () => startWriter(cluster, 400));
  const appendedAtMs = new Map<number, number>();
  const durationsMs: number[] = [];
  await cluster.run(3000, () => {
    const { log, commit } = cluster.leader;
    if (log.lastIndex > commit.index && !appendedAtMs.has(log.lastIndex))
      appendedAtMs.set(log.lastIndex, cluster.nowMs);
    for (const [index, atMs] of appendedAtMs)
      if (index <= commit.index && appendedAtMs.delete(index))
        durationsMs.push(cluster.nowMs - atMs);
    return false;
  });
  return durationsMs.sort((a, b) => a - b)[durationsMs.length >> 1] ?? Number.NaN;
}

const countRelayed = (messages: readonly Message[]): number =>
  messages.reduce((sum, { envelope }) => sum + envelope.facts.length - 1, 0);

const entersOnce = (title: string, layout: Layout, crossings: string): Case => ({
  title: `entries enter each zone once, and the sources then stay: ${title}`,
  async run() {
    const { cluster, listCrossings } = await startSites(layout);
    startWriter(cluster);
    await cluster.run(30_000);
    const streamCount = countStreams(cluster);
    await cluster.run(15_000);
    assert.equal(listCrossings(), crossings);
    assert.equal(countStreams(cluster), streamCount);
  },
});

const commitsIn = (title: string, layout: Layout, roundTripMs: number): Case => ({
  title: `a commit takes one round trip to the nearest majority: ${title}`,
  async run() {
    const { cluster } = await startSites(layout);
    await cluster.run(30_000);
    const commitMs = await measureCommitMs(cluster);
    assert.ok(commitMs >= roundTripMs && commitMs < roundTripMs + 10, `${commitMs} ms`);
  },
});

const downloadsNearby = (title: string, layout: Layout): Case => ({
  title: `a server downloads a snapshot from its own zone: ${title}`,
  async run() {
    const { cluster, getSite } = await startSites({ ...layout, ...compacting });
    const returning = cluster.get(`n${layout.sites.length - 1}`);
    const neighbours = cluster.servers.filter(({ id }) => getSite(id) === getSite(returning.id));
    startWriter(cluster, 50);
    returning.crash(true);
    await cluster.run(15_000);
    // The neighbours respond last, as they do while their connections are opening.
    for (const { id } of neighbours) cluster.cut(id, returning.id);
    returning.start();
    const getDonor = (): NodeId | undefined => returning.replica?.pulling.fetchingFrom;
    await cluster.run(800, () => getDonor() !== undefined);
    for (const { id } of neighbours) cluster.heal(id, returning.id);
    assert.ok(await cluster.run(5000, () => getDonor() !== undefined));
    assert.equal(getSite(getDonor() ?? ''), getSite(returning.id));
  },
});

const triangle = { sites: 'acb', roundTrips: { ab: 140, ac: 200, bc: 65 } };
const farSites = {
  ab: 150,
  ac: 150,
  ad: 150,
  ae: 150,
  bc: 90,
  bd: 90,
  be: 90,
  cd: 90,
  ce: 90,
  de: 90,
};

export const zoneCases: readonly Case[] = [
  entersOnce('five voters, 1 ms apart', { sites: 'aabbc', roundTrips: zones }, 'bc'),
  entersOnce('five voters in regions', { sites: 'abbcc', roundTrips: regions }, 'bc'),
  entersOnce('four voters in one zone', { sites: 'abbbb', roundTrips: zones }, 'b'),
  entersOnce('nine voters, 1 ms apart', { sites: 'abcabcabc', roundTrips: zones }, 'bc'),
  entersOnce('non-voters', { sites: 'abcabcabcabcabc', nonVoters: 12, roundTrips: zones }, 'bc'),
  entersOnce(
    'other zones fill the places at the leader',
    { sites: 'abcdeaa', nonVoters: 2, roundTrips: zones },
    'bcde',
  ),
  commitsIn('three voters', triangle, 140),
  commitsIn('three voters without a zone', { ...triangle, isLabelled: false }, 140),
  commitsIn(
    '20 writes in flight',
    { sites: 'abc', roundTrips: { ab: 300, ac: 300, bc: 300 } },
    300,
  ),
  commitsIn(
    'distant voters fill the places at the leader',
    { sites: 'abcdeaaaa', roundTrips: farSites, isLabelled: false },
    0,
  ),
  downloadsNearby('five members', { sites: 'aabcc', roundTrips: regions }),
  downloadsNearby('seven members', { sites: 'aabbccc', nonVoters: 2, roundTrips: regions }),
  downloadsNearby('no labels', { sites: 'aabbcc', roundTrips: regions, isLabelled: false }),
  {
    title: 'a server downloads a snapshot from another zone if its neighbour stays unreachable',
    async run() {
      const { cluster } = await startSites({
        sites: 'aabcc',
        roundTrips: regions,
        ...compacting,
      });
      const writes = startWriter(cluster, 50);
      cluster.get('n4').crash(true);
      await cluster.run(15_000);
      writes.isStopped = true;
      cluster.cut('n3' as NodeId, 'n4' as NodeId);
      cluster.get('n4').start();
      assert.ok(await cluster.run(6000, () => cluster.isConverged));
    },
  },
  {
    title: 'a follower leaves a neighbour whose entries take a detour, and then feeds it',
    async run() {
      const roundTrips = { ab: 30, ac: 140, bc: 140 };
      const { cluster, getSource } = await startSites({ sites: 'abbcc', roundTrips });
      startWriter(cluster);
      assert.ok(await cluster.run(15_000, () => getSource('n2') === 'n1'));
      cluster.cut('n0' as NodeId, 'n1' as NodeId);
      await cluster.run(30_000);
      assert.deepEqual([getSource('n1'), getSource('n2')], ['n2', 'n0']);
    },
  },
  {
    title: 'a follower stays with a neighbour whose entries are late, unless they stay away',
    async run() {
      const { cluster, getSource } = await startSites({ sites: 'aaacc', roundTrips: regions });
      assert.ok(await cluster.run(15_000, () => getSource('n4') === 'n3'));
      for (const id of ['n0', 'n1', 'n2'])
        cluster.env.network.setDropsEntries(id as NodeId, 'n3' as NodeId, true);
      startWriter(cluster);
      assert.ok(!(await cluster.run(2500, () => getSource('n4') !== 'n3')));
      assert.ok(await cluster.run(3000, () => getSource('n4') === 'n0'));
    },
  },
  {
    title: 'facts are relayed only while a link is down',
    async run() {
      const { cluster } = await startSites({ sites: 'aabbc', roundTrips: zones });
      startWriter(cluster);
      await cluster.run(12_000);
      assert.ok(countRelayed(await cluster.record(5000)) <= 60);
      cluster.cut('n1' as NodeId, 'n4' as NodeId);
      await cluster.run(600);
      assert.ok(countRelayed(await cluster.record(1000)) > 200);
      cluster.heal('n1' as NodeId, 'n4' as NodeId);
      await cluster.run(2000);
      assert.ok(countRelayed(await cluster.record(5000)) <= 60);
    },
  },
  {
    title: 'a leader that loses all links but one keeps its term, whenever the cut happens',
    async run() {
      for (let offsetMs = 0; offsetMs < 200; offsetMs += 25) {
        const { cluster } = await startSites({ sites: 'aabbc', roundTrips: regions });
        await cluster.run(3000 + offsetMs);
        const { term } = cluster.leader;
        for (const id of ['n1', 'n2', 'n4']) cluster.cut('n0' as NodeId, id as NodeId);
        await cluster.run(5000);
        assert.deepEqual([cluster.leader.identity.id, cluster.leader.term], ['n0', term]);
      }
    },
  },
];
