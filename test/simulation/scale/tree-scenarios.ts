import type { Message, NodeId } from '../../../src/consensus/state/types.ts';
import { encodeCommand } from '../../../src/machines/runtime/command.ts';
import { SimulatedCluster } from './simulated-cluster.ts';

/** Like `Scenario`, for checks that run a simulated cluster. */
type ClusterScenario = { readonly title: string; readonly holds: () => Promise<boolean> };

const countSources = ({ replicas }: SimulatedCluster): number =>
  replicas.reduce((sum, { pulling }) => sum + pulling.streamCount, 0);

const isFed = (cluster: SimulatedCluster): boolean =>
  cluster.replicas.every(({ role, pulling }) => role === 'leader' || pulling.stream?.isMatched);

async function startSettled(voters: number, nonVoters = 0, seed = 1): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.start({ voters, nonVoters, seed });
  await cluster.run(2500);
  return cluster;
}

const countByType = (messages: readonly Message[], type: Message['body']['type']): number =>
  messages.filter(({ body }) => body.type === type).length;

const countHeartbeats = (messages: readonly Message[], from: NodeId, to?: NodeId): number =>
  countByType(
    messages.filter(({ envelope }) => envelope.from === from && envelope.to === to),
    'heartbeat',
  );

/** Kills the leader, and returns the time until its successor commits and the links that carried vote requests. */
async function measureFailover(
  voters: number,
  seed: number,
): Promise<{ durationMs: number; links: number }> {
  const cluster = await startSettled(voters, 0, seed);
  const { identity, term } = cluster.leader;
  const startMs = cluster.nowMs;
  cluster.get(identity.id).crash(false);
  const hasCommitted = (): boolean => cluster.replicas.some(({ commit }) => commit.term > term);
  const messages = await cluster.record(5000, hasCommitted);
  const links = messages
    .filter(({ body }) => body.type === 'requestVote')
    .map(({ envelope: { from, to } }) => `${from} ${to}`);
  return { durationMs: cluster.nowMs - startMs, links: new Set(links).size };
}

/** Starts a cluster with a client that writes again 5 ms after each acknowledgement. */
async function startBusy(voters: number, nonVoters = 0, seed = 1): Promise<SimulatedCluster> {
  const cluster = await startSettled(voters, nonVoters, seed);
  const { endpoint } = cluster.get(cluster.leader.identity.id);
  const write = (): void => {
    const command = encodeCommand({ type: 'openSession', nonce: String(cluster.nowMs) });
    endpoint.openSession(command, () => cluster.env.queue.push(cluster.nowMs + 5, write));
  };
  write();
  await cluster.run(300);
  return cluster;
}

/** Runs for a second. Returns the commits, and how many followers received about 10 batches. */
async function measurePacing(
  cluster: SimulatedCluster,
): Promise<{ commits: number; paced: number }> {
  const firstIndex = cluster.leader.commit.index;
  const batches = (await cluster.record(1000)).filter(
    ({ body }) => body.type === 'pullBatch' && body.entries.length > 0,
  );
  const paced = cluster.replicas.filter(({ identity: { id } }) => {
    const count = batches.filter(({ envelope }) => envelope.to === id).length;
    return count >= 9 && count <= 11;
  });
  return { commits: cluster.leader.commit.index - firstIndex, paced: paced.length };
}

const getZone = (id: NodeId): number => Number(id.slice(1)) % 3;

function spreadOverZones({ servers, env }: SimulatedCluster): void {
  for (const { id: from } of servers) {
    for (const { id: to } of servers) {
      if (getZone(from) !== getZone(to)) env.network.degrade(from, to, { loss: 0, delayMs: 30 });
    }
  }
}

export const treeScenarios: readonly ClusterScenario[] = [
  {
    title: '13 servers form a stable tree of depth 2 in which each feeds at most 4',
    async holds() {
      const cluster = await startSettled(13);
      const sourcesBefore = countSources(cluster);
      await cluster.run(6000);
      const isStable = countSources(cluster) === sourcesBefore;
      return isStable && isFed(cluster) && cluster.fanOut === 4 && cluster.depth === 2;
    },
  },
  {
    title: 'a source frees the place of a follower as soon as it learns that the follower has left',
    async holds() {
      const cluster = await SimulatedCluster.start({ voters: 5, nonVoters: 15 });
      const feedsOther = (): boolean =>
        cluster.replicas.some(({ identity, pullers, facts }) =>
          [...pullers.keys()].some(id => facts.get(id)?.fact.source !== identity.id),
        );
      return !(await cluster.run(2500, feedsOther));
    },
  },
  {
    title: 'the leader feeds the voters, and sends no heartbeats to non-voters',
    async holds() {
      const cluster = await startSettled(5, 9);
      const { id } = cluster.leader.identity;
      const receivers = (await cluster.record(1000))
        .filter(({ envelope, body }) => envelope.from === id && body.type !== 'heartbeatReply')
        .map(({ envelope }) => envelope.to);
      return new Set(receivers).size === 4 && receivers.every(to => /^n[1-4]$/.test(to));
    },
  },
  {
    title: 'an idle follower sends to a bounded number of peers, and still knows every server',
    async holds() {
      const cluster = await startSettled(5, 15);
      const { peersMax, facts } = await cluster.measureTraffic(3);
      const knowsAll = cluster.replicas.every(replica =>
        [...replica.facts.values()].every(
          ({ fact }) => fact.seen.round >= cluster.leader.evidence.seen.round - 12,
        ),
      );
      return knowsAll && peersMax <= 7 && facts < 110;
    },
  },
  {
    title: 'a source in an idle tree relays routine facts 8 at a time',
    async holds() {
      const cluster = await startSettled(5, 15);
      const replies = (await cluster.record(5000)).filter(
        ({ body }) => body.type === 'heartbeatReply',
      );
      // A reply also has the facts of its sender and the leader. A digest or a move can add others.
      const longReplies = replies.filter(({ envelope }) => envelope.facts.length > 8 + 2);
      return longReplies.length < replies.length / 10;
    },
  },
  {
    title: 'the leader receives about one position report per subtree and entry',
    async holds() {
      const cluster = await startSettled(13);
      const { identity, log } = cluster.leader;
      const firstIndex = log.lastIndex;
      cluster.startClient();
      const messages = (await cluster.record(3000)).filter(
        ({ envelope }) => envelope.to === identity.id,
      );
      const entryCount = log.lastIndex - firstIndex;
      return entryCount > 5 && countByType(messages, 'updatePosition') < 7 * entryCount;
    },
  },
  {
    title: 'the 6 spare voters of 13 are paced, except while a majority needs them',
    async holds() {
      const cluster = await startBusy(13, 0, 2);
      // Commits can stall while the tree forms, which suspends pacing for five seconds.
      await cluster.run(5000);
      const healthy = await measurePacing(cluster);
      cluster.get('n2').crash(false);
      await cluster.run(300);
      const degraded = await measurePacing(cluster);
      cluster.get('n2').start();
      await cluster.run(5000);
      const recovered = await measurePacing(cluster);
      const runs = [healthy, degraded, recovered];
      return healthy.paced === 6 && recovered.paced === 6 && runs.every(run => run.commits > 70);
    },
  },
  {
    title: 'non-voters, and the voters in a cluster of 9, are not paced',
    async holds() {
      const small = await measurePacing(await startBusy(9));
      const withNonVoters = await measurePacing(await startBusy(11, 3));
      return small.commits > 70 && small.paced === 0 && withNonVoters.paced === 5;
    },
  },
  {
    title: 'followers of a server that dies find other sources within the fan-out limit',
    async holds() {
      const cluster = await startSettled(13);
      const [inner = ''] = cluster.leader.pullers.keys();
      cluster.get(inner).crash(false);
      const client = cluster.startClient();
      await cluster.run(5000);
      client.stop();
      const hasConverged = await cluster.run(1000, () => cluster.isConverged);
      return hasConverged && isFed(cluster) && cluster.fanOut === 4 && cluster.leader.term === 1;
    },
  },
  {
    title: 'a leader that can reach only one follower keeps its term and commits',
    async holds() {
      const cluster = await startSettled(11);
      const { identity, commit } = cluster.leader;
      const [bridge] = cluster.leader.pullers.keys();
      for (const { id } of cluster.servers) if (id !== bridge) cluster.cut(identity.id, id);
      cluster.startClient();
      await cluster.run(5000);
      return cluster.leader.term === 1 && cluster.leader.commit.index > commit.index + 5;
    },
  },
  {
    title: 'a source feeds more than 4 followers if they can reach no other server',
    async holds() {
      const cluster = await startSettled(7);
      const followers = cluster.servers.filter(({ isLeader }) => !isLeader);
      for (const a of followers) for (const b of followers) cluster.cut(a.id, b.id);
      await cluster.run(3000);
      return isFed(cluster) && cluster.leader.pullers.size === 6;
    },
  },
  {
    title: 'with a depth limit of 1, all followers pull from the leader',
    async holds() {
      const cluster = await SimulatedCluster.start({ voters: 9, depthMax: 1 });
      await cluster.run(3000);
      return cluster.leader.pullers.size === 8;
    },
  },
  {
    title: 'each entry crosses into each remote zone once',
    async holds() {
      const cluster = await SimulatedCluster.start({ voters: 12 }, spreadOverZones);
      const countCrossings = (): number =>
        cluster.replicas.filter(
          ({ identity: { id }, pulling }) => getZone(id) !== getZone(pulling.stream?.source ?? id),
        ).length;
      return cluster.run(
        30_000,
        () => countCrossings() === 2 && isFed(cluster) && cluster.fanOut <= 4,
      );
    },
  },
  {
    title: '13 servers keep their leader and their tree while all of them are overloaded',
    async holds() {
      const cluster = await startSettled(13);
      const [{ term }, sourcesBefore] = [cluster.leader, countSources(cluster)];
      await cluster.overload(4, 300);
      await cluster.overload(5, 1200);
      await cluster.run(3000);
      return cluster.leader.term === term && countSources(cluster) === sourcesBefore;
    },
  },
  {
    title: 'overloaded voters that feed no other server send fewer heartbeats',
    async holds() {
      const cluster = await startSettled(13);
      await cluster.overload(10, 300);
      const messages = await cluster.record(2000);
      const followers = cluster.replicas.filter(({ role }) => role === 'follower');
      return followers.every(({ identity, pullers, pulling }) => {
        const count = countHeartbeats(messages, identity.id, pulling.stream?.source);
        return pullers.size === 0 ? count >= 2 && count <= 4 : count >= 9;
      });
    },
  },
  {
    title: 'overloaded followers do not queue heartbeats at a slow leader',
    async holds() {
      const cluster = await startSettled(13);
      const { identity, pullers, term } = cluster.leader;
      await cluster.overload(10, 300);
      await cluster.run(200);
      cluster.get(identity.id).pause();
      const messages = await cluster.record(1000);
      cluster.get(identity.id).resume();
      await cluster.run(3000);
      const counts = [...pullers.keys()].map(id => countHeartbeats(messages, id, identity.id));
      return Math.max(...counts) === 1 && cluster.leader.term === term;
    },
  },
  {
    title: '9 voters commit again when only the lowest-ranked one reaches the others',
    async holds() {
      const cluster = await startSettled(9);
      const spokes = cluster.servers.slice(1, -1).map(({ id }) => id);
      for (const from of spokes) for (const to of spokes) if (from < to) cluster.cut(from, to);
      cluster.get('n0').crash(false);
      return cluster.run(8000, () => cluster.replicas.every(({ commit }) => commit.term > 1));
    },
  },
  {
    title: '17 voters fail over within an election timeout, without all asking each other',
    async holds() {
      const runs = await Promise.all([1, 2, 3, 4, 5, 6, 7].map(seed => measureFailover(17, seed)));
      // One duration varies by a heartbeat interval, so the median is checked.
      const fastCount = runs.filter(({ durationMs }) => durationMs < 1000).length;
      return fastCount >= 4 && runs.every(({ links }) => links <= 5 * 17);
    },
  },
];
