import { getPathMs, isDetour, isDistant } from '../gossip/distance.ts';
import { isTreeForming } from '../state/leader-change.ts';
import { getVoters, quorumSize } from '../state/quorum.ts';
import { type Replica, usesTree } from '../state/replica.ts';
import {
  getFanOut,
  getGossipTimeoutMs,
  getRank,
  isTracked,
  planDepth,
  planParent,
} from '../state/topology.ts';
import type { Fact, MonotonicMs, NodeId } from '../state/types.ts';

/*
 * The replication tree of a large cluster. Each follower chooses its own source by cost, and no
 * source refuses a follower, so the fan-out limit never cuts a server off. Conflicts are decided
 * by rank, which makes the tree converge: a follower never loses its place to a lower-ranked one.
 */

/** How long a source is avoided after it failed, in election timeouts. */
const avoidanceElectionTimeouts = 5;

/** Weights for ranking sources, in milliseconds added to the round-trip time. */
export const treeCosts = {
  /** The smallest gain that justifies a switch. It exceeds the tie-break and is below a hop. */
  hysteresis: 5,
  hop: 6,
  /** Exceeds the hops of a deep tree, because another zone may be only a millisecond away. */
  otherZone: 60,
  lowerRank: 400,
  full: 800,
  detour: 1000,
  lastResort: 1600,
  failed: 3200,
} as const;

const getOwnFanOut = ({ peers, limits }: Replica): number =>
  getFanOut(peers.size + 1, limits.depthMax);

/**
 * If this server feeds as many followers as it should, returns the lowest-ranked one that is
 * entitled to stay. Followers ranked below it look for another source.
 */
export function getCutoffPuller(replica: Replica): NodeId | undefined {
  const { pullers, config } = replica;
  const fanOut = getOwnFanOut(replica);
  if (pullers.size < fanOut) return undefined;
  return [...pullers.keys()].sort((a, b) => getRank(config, a) - getRank(config, b))[fanOut - 1];
}

/** Whether the source recently failed to respond or to deliver entries. */
export function hasFailedRecently(replica: Replica, source: NodeId, now: MonotonicMs): boolean {
  const failedAt = replica.peers.get(source)?.failedAt;
  const avoidanceMs = avoidanceElectionTimeouts * replica.timings.electionTimeoutMs;
  return failedAt !== undefined && now - failedAt < avoidanceMs;
}

/** Whether the source has compacted the entries that we need next. */
export const needsSnapshot = ({ log }: Replica, source: Fact): boolean =>
  source.firstIndex > log.lastIndex + 1;

/** Returns a member's index among the followers, or -1 for the leader. */
function getFollowerIndex({ config, leader }: Replica, id: NodeId): number {
  if (id === leader) return -1;
  const rank = getRank(config, id);
  return leader !== undefined && getRank(config, leader) < rank ? rank - 1 : rank;
}

export function getTreeCost(replica: Replica, fact: Fact, now: MonotonicMs): number {
  const { identity, limits } = replica;
  const { owner, depth, cutoffPuller } = fact;
  const fanOut = getOwnFanOut(replica);
  const ownIndex = getFollowerIndex(replica, identity.id);
  const sourceIndex = getFollowerIndex(replica, owner);
  const isOutside = isDistant(replica, owner);
  // Within a zone, a place above the planned depth gains nothing. Otherwise all followers would
  // compete for every free place near the leader.
  const hops = isOutside ? depth : Math.max(depth, planDepth(ownIndex, fanOut) - 1);
  const isPlanned = sourceIndex === planParent(ownIndex, fanOut);
  // Differs between followers, so that those whose planned parent is down spread out.
  const tieBreak = isPlanned ? 0 : 1 + ((ownIndex + sourceIndex + 1) % fanOut) / fanOut;
  const isFull =
    cutoffPuller !== undefined &&
    getFollowerIndex(replica, cutoffPuller) < ownIndex &&
    !(sourceIndex < 0 && mayExceedFanOut(replica, owner, now));
  const isLastResort = depth >= limits.depthMax || needsSnapshot(replica, fact);
  return (
    (isOutside ? treeCosts.otherZone + getPathMs(replica, fact) : 0) +
    hops * treeCosts.hop +
    tieBreak +
    // A snapshot should come from our own zone, whatever the ranks.
    (sourceIndex > ownIndex && !needsSnapshot(replica, fact) ? treeCosts.lowerRank : 0) +
    (isFull ? treeCosts.full : 0) +
    (isTracked(replica.config, identity.id) && isDetour(replica, fact) ? treeCosts.detour : 0) +
    (isLastResort ? treeCosts.lastResort : 0) +
    (hasFailedRecently(replica, owner, now) ? treeCosts.failed : 0)
  );
}

/**
 * Whether this server has a place at the leader beyond the fan-out: it is the first of its zone, and
 * either commits may wait for it, or the entries would leave the leader's zone and return.
 */
function mayExceedFanOut(replica: Replica, leader: NodeId, now: MonotonicMs): boolean {
  const { config, identity, facts, timings } = replica;
  if (!isTracked(config, identity.id) && isDistant(replica, leader)) return false;
  const oldestAt = now - getGossipTimeoutMs(timings, facts.size);
  const ownRank = getRank(config, identity.id);
  for (const [id, { writtenAt }] of facts) {
    const couldFeedUs = id !== leader && getRank(config, id) < ownRank && writtenAt > oldestAt;
    if (couldFeedUs && !isDistant(replica, id)) return false;
  }
  return true;
}

/**
 * Whether a follower should leave a source to others for now. Right after an election, only the
 * leader has new entries, and all followers connecting to it at once could depose it again.
 */
export function shouldAvoidSource(replica: Replica, source: NodeId, now: MonotonicMs): boolean {
  const { leader, identity } = replica;
  if (leader === undefined) return hasFailedRecently(replica, source, now);
  const isDeep = getFollowerIndex(replica, identity.id) >= getOwnFanOut(replica);
  return source === leader && isDeep && isTreeForming(replica, now);
}

/** Whether the leader and the followers that it feeds are too few to commit an entry. */
export const needsDeepQuorum = (replica: Replica): boolean =>
  getVoters(replica.config).length > 2 * getOwnFanOut(replica) + 1;

/** Whether the quorum is deep, and the leader and higher-ranked voters form one without `id`. */
export function isSpareVoter(replica: Replica, id: NodeId): boolean {
  if (!usesTree(replica) || !needsDeepQuorum(replica)) return false;
  const voterCount = getVoters(replica.config).length;
  const isVoter = getRank(replica.config, id) < voterCount;
  return isVoter && getFollowerIndex(replica, id) >= quorumSize(voterCount) - 1;
}
