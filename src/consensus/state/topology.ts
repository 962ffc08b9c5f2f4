import type { Config, Member, NodeId, Timing } from './types.ts';

/*
 * The shape of a cluster's traffic. In a small cluster, every server sends heartbeats to every
 * other one and pulls from the leader. A larger cluster uses bounded gossip and a replication tree.
 */

/** The number of followers that a server feeds, unless the tree would become too deep. */
export const baseFanOut = 4;

/** Whether a cluster of this size uses bounded gossip and a replication tree. */
export const isLargeCluster = (memberCount: number): boolean => memberCount > baseFanOut + 1;

/** Returns the smallest fan-out at which all followers fit within `depthMax` hops of the leader. */
export function getFanOut(memberCount: number, depthMax: number): number {
  let fanOut = baseFanOut;
  while (planDepth(memberCount - 2, fanOut) > depthMax) fanOut += 1;
  return fanOut;
}

/** Returns the depth in a full tree of the follower with this index. The leader has depth 0. */
export function planDepth(followerIndex: number, fanOut: number): number {
  let depth = 1;
  for (let capacity = fanOut; capacity <= followerIndex; depth += 1) {
    capacity = (capacity + 1) * fanOut;
  }
  return depth;
}

/**
 * Returns the index of a follower's parent in a full tree, or -1 for the leader. Each level is
 * spread evenly over the level above, so that no subtree holds a majority.
 */
export function planParent(followerIndex: number, fanOut: number): number {
  let [parentStart, parentCount] = [-1, 1];
  while (followerIndex >= parentStart + parentCount * (fanOut + 1)) {
    parentStart += parentCount;
    parentCount *= fanOut;
  }
  return parentStart + ((followerIndex - parentStart - parentCount) % parentCount);
}

/** Returns the age beyond which gossip about a server means that the server is probably down. */
export const getGossipTimeoutMs = (timing: Timing, memberCount: number): number =>
  timing.electionTimeoutMs +
  (isLargeCluster(memberCount) ? memberCount * timing.heartbeatIntervalMs : 0);

/** Whether the member is a voter or is about to become one, so that its progress matters. */
export const isVoterOrLearner = ({ isVoter, staysNonVoter }: Member): boolean =>
  isVoter || staysNonVoter !== true;

/** The order in which members get the places nearest to the leader: voters first, then by ID. */
export type Ranking = {
  readonly ranks: ReadonlyMap<NodeId, number>;
  /** The members with a lower rank than this are voters or learners. */
  readonly firstNonVoterRank: number;
};

const rankings = new WeakMap<Config, Ranking>();
const noRanking: Ranking = { ranks: new Map(), firstNonVoterRank: 0 };

export function getRanking(config: Config | undefined): Ranking {
  if (config === undefined) return noRanking;
  const cachedRanking = rankings.get(config);
  if (cachedRanking !== undefined) return cachedRanking;
  const classify = (member: Member): number =>
    Number(!member.isVoter) + Number(!isVoterOrLearner(member));
  const members = [...config.members].sort(
    (a, b) => classify(a) - classify(b) || (a.id < b.id ? -1 : 1),
  );
  const ranking = {
    ranks: new Map(members.map(({ id }, rank) => [id, rank])),
    firstNonVoterRank: members.filter(isVoterOrLearner).length,
  };
  rankings.set(config, ranking);
  return ranking;
}

/** Returns a server's index in the ranking. A non-member comes after all members. */
export function getRank(config: Config | undefined, id: NodeId): number {
  const { ranks } = getRanking(config);
  return ranks.get(id) ?? ranks.size;
}

/** Whether the leader tracks this server's progress: it is a voter or a learner. */
export const isTracked = (config: Config | undefined, id: NodeId): boolean =>
  getRank(config, id) < getRanking(config).firstNonVoterRank;
