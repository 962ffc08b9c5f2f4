import { assert } from '../../common/assert.ts';
import { isDiskOvertaken } from '../gossip/disk-health.ts';
import { recordLeaderLease } from '../reads/leader-lease.ts';
import { isTreeForming } from '../state/leader-change.ts';
import { compareRounds } from '../state/position.ts';
import { reachedByQuorum } from '../state/quorum.ts';
import { type Replica, timeoutMultiplierMax, usesTree } from '../state/replica.ts';
import type { LeaderState } from '../state/replica-state.ts';
import { emit, type StepContext } from '../state/step-context.ts';
import { addMs } from '../state/time.ts';
import type { Fact, KnownFact, Member, MonotonicMs } from '../state/types.ts';
import { becomeFollower } from './roles.ts';
import { recordSuccession } from './succession.ts';

/**
 * Starts the leader's next heartbeat round. Returns false without starting one if only this
 * server's disk has stalled, so that followers replace a leader that cannot write.
 */
export function startRound(replica: Replica, step: StepContext): boolean {
  const { leadership, term } = replica;
  assert(leadership !== undefined, 'a server must be the leader to start a heartbeat round');
  if (isDiskOvertaken(replica)) return false;
  leadership.round += 1;
  leadership.rounds.push({ round: leadership.round, startedAt: step.now });
  replica.evidence.seen = { term, round: leadership.round };
  replica.evidence.seenAt = step.now;
  recordLeaderLease(replica, step, replica.timings.leaseMs);
  return true;
}

/**
 * Resets the election timer if a peer's gossip shows a newer heartbeat round from the leader. A
 * peer's claim that X is the leader is not enough: followers could keep repeating it to each other
 * after X has died. The timer runs from the round's start, so relaying does not delay an election.
 */
export function observeRound(replica: Replica, step: StepContext, peerGossip: KnownFact): void {
  const { fact } = peerGossip;
  if (fact.seen.term !== replica.term || fact.leader === undefined) return;
  if (compareRounds(fact.seen, replica.evidence.seen) <= 0) return;
  if (replica.role === 'leader') return;

  replica.evidence.seen = fact.seen;
  const seenAt = addMs(peerGossip.writtenAt, -fact.seenAgeMs);
  replica.evidence.seenAt = Math.min(
    step.now,
    Math.max(replica.evidence.seenAt, seenAt),
  ) as MonotonicMs;
  // Count the leader's lease from now, not from the estimated start of its heartbeat round.
  // Overestimating the lease is safe; underestimating it could allow stale reads.
  recordLeaderLease(replica, step, fact.seenLeaseMs);
  replica.election.preVote = undefined;
  resetLeaderTimeout(replica);
  if (replica.role === 'candidate' || replica.role === 'preCandidate') {
    becomeFollower(replica, step, 'anotherLeader');
  }
  if (replica.leader !== fact.leader) {
    replica.leader = fact.leader;
    replica.election.lostCount = 0;
    replica.election.preVoteFailedAt.clear();
    replica.isReportDue = true;
    emit(step, { type: 'leaderKnown', leader: fact.leader, term: replica.term });
    recordSuccession(replica, step, fact.leader);
  }
}

/**
 * How many heartbeat intervals to wait for a leader that refuses connections or has stepped down,
 * before starting an election.
 */
const suspectTimeoutHeartbeats = 2;

export const isLeaderSuspected = ({ evidence }: Replica): boolean =>
  evidence.suspectedAt >= evidence.seenAt;

/**
 * Returns how long to wait for the leader's next heartbeat round. The wait is short if the leader
 * refuses connections or has stepped down. It is not zero, because a firewall may refuse on behalf
 * of a healthy leader whose next round is about to arrive.
 */
const getLeaderTimeoutMs = (replica: Replica): number =>
  isLeaderSuspected(replica)
    ? suspectTimeoutHeartbeats * replica.timings.heartbeatIntervalMs
    : replica.timings.electionTimeoutMs;

/**
 * Sets the election deadline from the start of the leader's newest heartbeat round. Unlike in Raft
 * §5.2, this timeout is not randomized: pre-vote ranking prevents split votes.
 */
function resetLeaderTimeout(replica: Replica): void {
  const { election, evidence } = replica;
  const delayMs = getCampaignDelayMs(replica, evidence.seenAt);
  election.deadline = addMs(evidence.seenAt, getLeaderTimeoutMs(replica) + delayMs);
}

/** For this many election timeouts after its replication has stalled, a server campaigns late. */
const stallMemoryElectionTimeouts = 20;

/**
 * Returns how long a former leader whose replication stalled lets others campaign first. It has the
 * longest log and would win again, or take turns with another server that followers cannot dial.
 */
export function getCampaignDelayMs({ election, timings }: Replica, now: MonotonicMs): number {
  const { electionTimeoutMs } = timings;
  const isRecent = now - election.stalledAt < stallMemoryElectionTimeouts * electionTimeoutMs;
  return isRecent ? 2 * electionTimeoutMs : 0;
}

/** Marks the leader as probably down. The election timeout is shorter until its next heartbeat. */
export function suspectLeader(replica: Replica, step: StepContext): void {
  replica.evidence.suspectedAt = step.now;
  resetLeaderTimeout(replica);
}

/** Shortens the election timeout if our leader has stepped down. It cannot lead this term again. */
export function detectLeaderStepDown(replica: Replica, step: StepContext, fact: Fact): void {
  const hasSteppedDown = fact.role === 'follower' || fact.role === 'preCandidate';
  const isOurLeader = fact.owner === replica.leader && fact.term === replica.term;
  if (isOurLeader && hasSteppedDown && replica.role === 'follower') suspectLeader(replica, step);
}

/** Whether this server has recently seen a direct or relayed heartbeat from the current leader. */
export const hasRecentLeaderContact = (replica: Replica, now: MonotonicMs): boolean =>
  replica.evidence.seen.term === replica.term &&
  replica.leader !== undefined &&
  now - replica.evidence.seenAt < getLeaderTimeoutMs(replica);

/** Returns the latest heartbeat round that the voter acknowledged in the current term, or 0. */
function getAckedRound(replica: Replica, voter: Member): number {
  if (voter.id === replica.identity.id) return replica.leadership?.round ?? 0;
  const fact: Fact | undefined = replica.facts.get(voter.id)?.fact;
  if (fact === undefined || fact.directoryId !== voter.directoryId) return 0;
  const isCurrentTerm = fact.term === replica.term && fact.seen.term === replica.term;
  const { round } = fact.seen;
  // Ignore an acknowledgement of a heartbeat round that has not started.
  return isCurrentTerm && round <= (replica.leadership?.round ?? 0) ? round : 0;
}

/**
 * Records the newest heartbeat round that a quorum has seen, directly or through relays. The lease
 * runs from the start of that round (safety rule 11). If it ran from now and the acknowledgements
 * took 500 ms to arrive, the leader could serve lease reads for 500 ms after a new leader began to
 * commit.
 */
export function confirmRounds(replica: Replica): void {
  const leadership = replica.leadership;
  assert(leadership !== undefined, 'a server must be the leader to confirm heartbeat rounds');
  const confirmedRound = reachedByQuorum(replica.config, voter => getAckedRound(replica, voter));
  if (confirmedRound <= leadership.confirmedRound) return;
  leadership.confirmedRound = confirmedRound;
  pruneConfirmedRounds(leadership);
}

function pruneConfirmedRounds(leadership: LeaderState): void {
  const index = leadership.rounds.findIndex(({ round }) => round === leadership.confirmedRound);
  const confirmedRound = leadership.rounds[index];
  if (confirmedRound === undefined) return;
  leadership.confirmedAt = confirmedRound.startedAt;
  leadership.rounds.splice(0, index);
}

/**
 * Returns how late the rounds since the confirmed one have started. A leader that is paused or busy
 * sends rounds and reads acknowledgements late, which says nothing about its followers.
 */
function measureOwnDelayMs(replica: Replica, leadership: LeaderState, now: MonotonicMs): number {
  if (isDiskOvertaken(replica)) return 0;
  const { timings } = replica;
  let delayMs = 0;
  let previousAt = leadership.confirmedAt;
  for (const { startedAt } of [...leadership.rounds, { startedAt: now }]) {
    const lateMs = startedAt - previousAt - timings.heartbeatIntervalMs;
    if (lateMs > timings.heartbeatIntervalMs / 4) delayMs += lateMs;
    previousAt = startedAt;
  }
  return delayMs;
}

/** A path that was too slow for an election without backoff is no faster for heartbeats. */
const getSlowPathTimeoutMs = ({ configuredTimings }: Replica, leadership: LeaderState): number =>
  Math.min(
    2 * leadership.quorumDelayMs,
    timeoutMultiplierMax * configuredTimings.electionTimeoutMs,
  );

/**
 * Check-quorum: steps down if a quorum has acknowledged no heartbeat for both the lease duration
 * and an election timeout. Relayed acknowledgements count. The lease ends regardless of this check.
 */
export function checkQuorum(replica: Replica, step: StepContext): void {
  const { leadership, timings } = replica;
  assert(leadership !== undefined, 'a server must be the leader to run the quorum check');
  // Relayed acknowledgements need a path to the new leader, which the followers must find first.
  if (isTreeForming(replica, step.now)) return;
  // In a tree, a relayed acknowledgement waits for up to a heartbeat interval at each hop.
  const relayMs = usesTree(replica) ? replica.limits.depthMax * timings.heartbeatIntervalMs : 0;
  const unconfirmedForMs = step.now - leadership.confirmedAt - relayMs;
  if (leadership.confirmedRound > 0)
    leadership.quorumDelayMs = Math.min(leadership.quorumDelayMs, Math.max(0, unconfirmedForMs));
  const slowPathMs = getSlowPathTimeoutMs(replica, leadership);
  const timeoutMs = Math.max(timings.leaseMs, timings.electionTimeoutMs, slowPathMs);
  if (unconfirmedForMs <= timeoutMs) return;
  if (unconfirmedForMs <= timeoutMs + measureOwnDelayMs(replica, leadership, step.now)) return;
  becomeFollower(replica, step, 'noQuorum');
}
