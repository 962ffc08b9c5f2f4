import type { SourceReason } from '../../common/events/cluster-event.ts';
import {
  getDistanceMs,
  getUpstreamMs,
  isDetour,
  isDistant,
  sharesZone,
} from '../gossip/distance.ts';
import { lastPosition } from '../state/log.ts';
import { comparePositions } from '../state/position.ts';
import { isMember } from '../state/quorum.ts';
import { isLinkUp, linkTimeoutMs, type Replica, usesTree } from '../state/replica.ts';
import { emit, type StepContext } from '../state/step-context.ts';
import { addMs } from '../state/time.ts';
import { getGossipTimeoutMs } from '../state/topology.ts';
import type { Fact, KnownFact, MonotonicMs, NodeId } from '../state/types.ts';
import { getPullTimeoutMs, startLatencySample } from './pull-timeout.ts';
import {
  getTreeCost,
  hasFailedRecently,
  needsSnapshot,
  shouldAvoidSource,
  treeCosts,
} from './tree.ts';

/*
 * Sync source selection. The choice affects only liveness and cost; log matching keeps any source
 * safe. The rules follow MongoDB's, except that every batch carries the source's path, which makes
 * cycle detection exact.
 */

/**
 * Thresholds for switching sync sources: the minimum latency improvement and the minimum time
 * between switches. With lower values, latency jitter on a busy machine makes followers replicate
 * from each other instead of from the leader.
 */
const hysteresisMs = 20;
const hysteresisFraction = 0.3;
const sourceSwitchIntervalMs = 5000;
/** Weights for ranking sources, in milliseconds added to the round-trip time. */
const hopCostMs = 2;
const pullerCostMs = 1;
const pullersWithoutPenalty = 4;
const leaderBonusMs = 20;
/** Outweighs the leader's bonus and the hysteresis, because another zone may be 1 ms away. */
const zoneBonusMs = 60;
const lastResortCostMs = 1000;
/** How many possible sources a follower in a large cluster probes at a time. */
const probedSourcesMax = 2;
/** How long a follower waits for a source in its own zone, in election timeouts. */
const nearSourceElectionTimeouts = 3;

export type SourceChoice = { readonly source: NodeId; readonly reason: SourceReason };

export const mayPull = (replica: Replica): boolean =>
  (replica.role === 'follower' || replica.role === 'preCandidate') &&
  replica.pulling.fetchingFrom === undefined &&
  isMember(replica.config, replica.identity);

/** Returns the eligible sync source with the lowest cost, if any. */
export function chooseSource(replica: Replica, now: MonotonicMs): SourceChoice | undefined {
  let bestSource: Fact | undefined;
  for (const { fact } of replica.facts.values()) {
    if (!isEligibleSource(replica, fact, now)) continue;
    if (
      bestSource === undefined ||
      getSourceCost(replica, fact, now) < getSourceCost(replica, bestSource, now)
    )
      bestSource = fact;
  }
  return bestSource === undefined
    ? undefined
    : { source: bestSource.owner, reason: getChoiceReason(replica, bestSource, now) };
}

/**
 * Returns whether to put off a snapshot from another zone, because a server that may be in ours has
 * yet to respond. A download never changes its source.
 */
export function awaitNearSource(replica: Replica, source: NodeId, now: MonotonicMs): boolean {
  const { facts, identity, pulling, timings } = replica;
  const sourceFact = facts.get(source)?.fact;
  const mayBeNear = ({ fact, writtenAt }: KnownFact): boolean =>
    fact.owner !== identity.id &&
    now - writtenAt < getGossipTimeoutMs(timings, facts.size) &&
    receivesEntries(replica, fact) &&
    !isDistant(replica, fact.owner);
  const isWorthWaiting =
    sourceFact !== undefined &&
    needsSnapshot(replica, sourceFact) &&
    isDistant(replica, source) &&
    [...facts.values()].some(mayBeNear);
  const since = pulling.awaitsNearSourceSince ?? now;
  const waits =
    isWorthWaiting && now - since < nearSourceElectionTimeouts * timings.electionTimeoutMs;
  pulling.awaitsNearSourceSince = waits ? since : undefined;
  return waits;
}

/**
 * Returns the servers that, according to gossip, would be clearly better than our source. They are
 * probed, because only a server that responds can be chosen.
 */
export function findBetterSources(replica: Replica, now: MonotonicMs): NodeId[] {
  const { facts, pulling, identity, timings, peers } = replica;
  const sourceFact = pulling.stream && facts.get(pulling.stream.source)?.fact;
  const isFed = sourceFact !== undefined && receivesEntries(replica, sourceFact);
  const costToBeat = isFed ? getCostToBeat(replica, sourceFact, now) : Number.POSITIVE_INFINITY;
  if (!mayPull(replica) || costToBeat < 0) return [];
  const oldestAt = now - getGossipTimeoutMs(timings, peers.size + 1);
  return [...facts.values()]
    .filter(({ fact, writtenAt }) => writtenAt > oldestAt && fact.owner !== identity.id)
    .filter(({ fact }) => isInTree(replica, fact) && !shouldAvoidSource(replica, fact.owner, now))
    .map(({ fact }) => ({ fact, cost: getTreeCost(replica, fact, now) }))
    .filter(({ fact, cost }) => cost < costToBeat && !pullsThroughUs(replica, fact))
    .sort((a, b) => a.cost - b.cost)
    .slice(0, probedSourcesMax)
    .map(({ fact }) => fact.owner);
}

/**
 * Returns the cost below which another source replaces ours in the tree. A misplaced follower moves
 * soon; one that would only gain latency waits longer.
 */
function getCostToBeat(replica: Replica, source: Fact, now: MonotonicMs): number {
  const cost = getTreeCost(replica, source, now);
  const waitMs =
    cost >= treeCosts.lowerRank ? linkTimeoutMs(replica.timings) : sourceSwitchIntervalMs;
  return now - replica.pulling.sourceChangedAt < waitMs ? -1 : cost - treeCosts.hysteresis;
}

/** Whether the link to the source is up and the source is not temporarily denied. */
const isSourceAvailable = (replica: Replica, source: NodeId, now: MonotonicMs): boolean =>
  isLinkUp(replica, source, now) && (replica.pulling.deniedSources.get(source) ?? now) <= now;

function isEligibleSource(replica: Replica, fact: Fact, now: MonotonicMs): boolean {
  const { identity } = replica;
  if (fact.owner === identity.id || fact.role === 'fresh') return false;
  if (!isSourceAvailable(replica, fact.owner, now)) return false;
  if ((fact.divergedAt ?? 0) > replica.log.lastIndex) return false;
  if (usesTree(replica) && shouldAvoidSource(replica, fact.owner, now)) return false;
  if (fact.owner === replica.leader) return true;
  if (pullsThroughUs(replica, fact)) return false;
  // A gossiped log position is already stale, so compare it with ours from one or two heartbeats
  // ago.
  const [earlierLogEnd] = replica.pulling.lastAtHeartbeats;
  return (usesTree(replica) ? isInTree : receivesEntries)(replica, fact)
    ? comparePositions(fact.last, earlierLogEnd) >= 0
    : comparePositions(fact.last, lastPosition(replica.log)) > 0;
}

/**
 * Whether gossip shows that the server replicates from us, directly or indirectly. Pulling from it
 * would form a cycle. Gossip can be stale, so each received batch is also checked for cycles.
 */
function pullsThroughUs({ facts, identity }: Replica, fact: Fact): boolean {
  let { source } = fact;
  for (let hops = 0; source !== undefined && hops < facts.size; hops += 1) {
    if (source === identity.id) return true;
    source = facts.get(source)?.fact.source;
  }
  return false;
}

/**
 * Whether the server receives new entries: it is our leader, or follows it and has a sync source.
 */
const receivesEntries = (replica: Replica, fact: Fact): boolean =>
  replica.leader !== undefined &&
  fact.term === replica.term &&
  fact.leader === replica.leader &&
  (fact.owner === replica.leader || fact.source !== undefined);

/**
 * Whether the leader's entries have reached the server. Having a source is not enough: followers
 * that are all cut off would keep switching between each other.
 */
const isInTree = (replica: Replica, fact: Fact): boolean =>
  receivesEntries(replica, fact) && fact.last.term === replica.term;

function getSourceCost(replica: Replica, fact: Fact, now: MonotonicMs): number {
  if (usesTree(replica)) return getTreeCost(replica, fact, now);
  if (fact.divergedAt !== undefined) return 3 * lastResortCostMs;
  const delayMs = getSourceDelayMs(replica, fact.owner);
  const loadCost = Math.max(0, fact.pullerCount - pullersWithoutPenalty) * pullerCostMs;
  const hopCost = fact.depth * hopCostMs;
  const depthPenalty = fact.depth >= replica.limits.depthMax ? lastResortCostMs : 0;
  // Prefer a source that still has the entries we need over one that would send a snapshot.
  const snapshotCost = needsSnapshot(replica, fact) ? lastResortCostMs : 0;
  return delayMs + hopCost + loadCost + depthPenalty + snapshotCost + getPlaceCost(replica, fact);
}

/**
 * Returns the cost of the source's own path from the leader. That of a neighbour is free, because
 * the entries enter our zone anyway.
 */
function getPlaceCost(replica: Replica, source: Fact): number {
  const { leader } = replica;
  if (source.owner === leader) return -leaderBonusMs;
  if (isDistant(replica, source.owner) || isDetour(replica, source))
    return getUpstreamMs(replica, source);
  const savesCrossing =
    leader !== undefined && sharesZone(replica, source.owner) && isDistant(replica, leader);
  return savesCrossing ? -zoneBonusMs : 0;
}

/**
 * Returns the round-trip time by which a source is ranked. The leader's backlog never counts, since
 * it delays entries on every path. A follower's counts only once it is far beyond ordinary load.
 */
function getSourceDelayMs({ peers, leader, timings }: Replica, source: NodeId): number {
  const { baseRoundTripMs, roundTripMs = 0 } = peers.get(source) ?? {};
  if (source === leader) return baseRoundTripMs ?? 0;
  return Math.max(baseRoundTripMs ?? roundTripMs, roundTripMs - linkTimeoutMs(timings) / 2);
}

export function getChoiceReason(replica: Replica, fact: Fact, now: MonotonicMs): SourceReason {
  const { leader } = replica;
  if (leader === undefined) return 'noLeader';
  if (fact.owner === leader) return 'leader';
  if (!usesTree(replica)) return isLinkUp(replica, leader, now) ? 'closer' : 'leaderUnreachable';
  if (hasFailedRecently(replica, leader, now)) return 'leaderUnreachable';
  const isCloser = isDistant(replica, fact.owner)
    ? getDistanceMs(replica, fact.owner) < getDistanceMs(replica, leader)
    : isDistant(replica, leader);
  return isCloser ? 'closer' : 'fanOut';
}

/** Closes the pull stream. `ensureSyncSource` picks another source in the same step. */
export function dropSource(replica: Replica, step: StepContext, reason: SourceReason): void {
  const pullStream = replica.pulling.stream;
  if (pullStream === undefined) return;
  emit(step, { type: 'sourceDropped', source: pullStream.source, reason });
  replica.pulling.stream = undefined;
  if (['closer', 'leader', 'fanOut', 'logCut'].includes(reason)) return;
  const peer = replica.peers.get(pullStream.source);
  if (peer !== undefined) peer.failedAt = step.now;
  excludeSourceBriefly(replica, step, pullStream.source);
}

/** Excludes a source from selection for two heartbeat intervals. */
export function excludeSourceBriefly(
  { pulling: { deniedSources }, timings }: Replica,
  step: StepContext,
  source: NodeId,
): void {
  deniedSources.set(source, addMs(step.now, 2 * timings.heartbeatIntervalMs));
}

/** Runs every heartbeat to drop the sync source if it has failed or a better one is available. */
export function reevaluateSource(replica: Replica, step: StepContext): void {
  const pullStream = replica.pulling.stream;
  if (pullStream === undefined) return;
  const fault = detectSourceFault(replica, step.now);
  if (fault !== undefined) {
    dropSource(replica, step, fault);
    return;
  }
  const fact = replica.facts.get(pullStream.source)?.fact;
  const sourceChoice = chooseSource(replica, step.now);
  if (sourceChoice === undefined || sourceChoice.source === pullStream.source || fact === undefined)
    return;
  const betterSource = replica.facts.get(sourceChoice.source)?.fact;
  if (betterSource === undefined) return;
  const isSourceDisconnected =
    !receivesEntries(replica, fact) && receivesEntries(replica, betterSource);
  // If we pull from a follower only because the leader was unreachable, switch back as soon as
  // possible. Otherwise both followers would depend on a single link to the leader.
  const canReturnToLeader = replica.pulling.isDetour && sourceChoice.reason === 'leader';
  if (
    isSourceDisconnected ||
    canReturnToLeader ||
    isWorthSwitching(replica, fact, betterSource, step.now)
  ) {
    const { reason } = sourceChoice;
    dropSource(replica, step, reason === 'leader' || reason === 'fanOut' ? reason : 'closer');
  }
}

/**
 * Drops a non-leader source that sends no entries in time while the leader is ahead and reachable.
 * The source may have lost its own link to the leader while still sending empty batches.
 */
export function dropIdleSource(replica: Replica, step: StepContext): void {
  const { leader, facts, log, timings } = replica;
  const pullStream = replica.pulling.stream;
  if (pullStream === undefined || leader === undefined || pullStream.source === leader) return;
  // In a tree, falling back to the leader after a short delay would overload it under load.
  if (usesTree(replica)) return;
  const leaderFact = facts.get(leader)?.fact;
  if (leaderFact === undefined || comparePositions(leaderFact.last, lastPosition(log)) <= 0) return;
  startLatencySample(replica, pullStream.source, step.now);
  pullStream.stalledAt ??= step.now;
  // The source may only be busy, and a switch sends entries twice. Hurry only if commits may wait.
  const commitsWithoutUs = leaderFact.commit.index > log.lastIndex;
  const minWaitMs = commitsWithoutUs ? linkTimeoutMs(timings) : timings.heartbeatIntervalMs;
  const waitMs = getPullTimeoutMs(replica, pullStream.source, minWaitMs, step.now);
  const isIdle =
    step.now - pullStream.stalledAt > Math.max(waitMs, getNeighbourPatienceMs(replica, step.now));
  if (isIdle && isSourceAvailable(replica, leader, step.now))
    dropSource(replica, step, 'sourceBehind');
}

function isWorthSwitching(
  replica: Replica,
  currentSource: Fact,
  betterSource: Fact,
  now: MonotonicMs,
): boolean {
  if (usesTree(replica)) {
    return getTreeCost(replica, betterSource, now) < getCostToBeat(replica, currentSource, now);
  }
  const waitMs = (shouldDelaySwitch(replica, betterSource) ? 2 : 1) * sourceSwitchIntervalMs;
  if (now - replica.pulling.sourceChangedAt < waitMs) return false;
  const currentCostMs = getSourceCost(replica, currentSource, now);
  const gainMs = currentCostMs - getSourceCost(replica, betterSource, now);
  return gainMs > Math.max(hysteresisMs, hysteresisFraction * Math.abs(currentCostMs));
}

/**
 * Whether we should wait longer before switching to a source that is no closer to the leader. If
 * two neighbours switched to each other at once, neither would receive entries, so the lower ID
 * waits.
 */
function shouldDelaySwitch({ pulling, identity }: Replica, { depth, owner }: Fact): boolean {
  const ownDepth = pulling.stream?.path.length ?? 0;
  return depth >= ownDepth && identity.id < owner;
}

function detectSourceFault(replica: Replica, now: MonotonicMs): SourceReason | undefined {
  const { timings } = replica;
  const pullStream = replica.pulling.stream;
  if (pullStream === undefined) return undefined;
  const expectsEntries = isAnyPeerAhead(replica);
  if (expectsEntries) startLatencySample(replica, pullStream.source, now);
  const waitMs = getPullTimeoutMs(replica, pullStream.source, linkTimeoutMs(timings), now);
  // In a large cluster, the first request also has to open a connection.
  const isOpening = usesTree(replica) && !pullStream.isMatched;
  if (now - pullStream.heardAt > (isOpening ? 2 * waitMs : waitMs)) return 'sourceSilent';
  if (pullStream.source === replica.leader) return undefined;
  if (!expectsEntries) {
    pullStream.stalledAt = undefined;
    return undefined;
  }
  pullStream.stalledAt ??= now;
  // The follower just below a broken link moves first, and its subtree need not move at all.
  const hops = usesTree(replica) ? Math.max(2, pullStream.path.length) : 1;
  const stallMaxMs = Math.max(hops * waitMs, getNeighbourPatienceMs(replica, now));
  return now - pullStream.stalledAt > stallMaxMs ? 'sourceBehind' : undefined;
}

/**
 * Returns how long to wait for a source in our zone that lacks the committed entries too. They may
 * be crossing a slow link, which a second copy would only slow down further.
 */
function getNeighbourPatienceMs(replica: Replica, now: MonotonicMs): number {
  const { pulling, facts, log, pendingCommit, timings } = replica;
  const source = pulling.stream && facts.get(pulling.stream.source)?.fact;
  const isWaitingToo =
    source?.source !== undefined &&
    source.last.index <= log.lastIndex &&
    pendingCommit.index > log.lastIndex &&
    sharesZone(replica, source.owner) === true &&
    isDistant(replica, source.source) &&
    isLinkUp(replica, source.owner, now);
  return isWaitingToo ? nearSourceElectionTimeouts * timings.electionTimeoutMs : 0;
}

const isAnyPeerAhead = (replica: Replica): boolean => {
  const lastLogPosition = lastPosition(replica.log);
  return [...replica.facts.values()].some(
    ({ fact }) => comparePositions(fact.last, lastLogPosition) > 0,
  );
};
