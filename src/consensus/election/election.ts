import { assert } from '../../common/assert.ts';
import { shouldAwaitReply } from '../gossip/local-health.ts';
import { installConfig } from '../membership/configuration.ts';
import { deferCommit, oldLeaseRemainingMs, recordOldLeaseEnd } from '../reads/leader-lease.ts';
import { appendNoop } from '../replication/append.ts';
import { deriveClusterId } from '../state/cluster-identity.ts';
import { getMsSinceLeaderChange } from '../state/leader-change.ts';
import { lastPosition } from '../state/log.ts';
import { findMember, isQuorum } from '../state/quorum.ts';
import { nextRandomBetween } from '../state/random.ts';
import {
  mayCampaign,
  mayLead,
  mayVote,
  type Replica,
  timeoutMultiplierMax,
  usesTree,
} from '../state/replica.ts';
import { emit, type StepContext, send } from '../state/step-context.ts';
import { addMs, expediteHeartbeat, restartElectionTimer } from '../state/time.ts';
import { baseFanOut, getRank } from '../state/topology.ts';
import type { Fact, KnownFact, MonotonicMs, NodeId } from '../state/types.ts';
import { initHandOver } from './hand-over.ts';
import {
  considerPreVote,
  expirePreVote,
  isEligibleCandidate,
  isPreVoteSplit,
  isYieldingToCandidate,
  preVoteForSelf,
} from './pre-vote.ts';
import { startRound } from './rounds.ts';
import { findCompletedTransfer, recordSuccession } from './succession.ts';

/*
 * Leader election. Candidacies (role, term, last position) and votes are part of the state that
 * each server gossips; RequestVote only delivers them without delay. Gossip can be relayed, so a
 * server can be elected by voters that it cannot reach directly.
 */

/** Starts a pre-vote after the election timeout expires. Changes no durable state. */
export function startPreVote(replica: Replica, step: StepContext): void {
  assert(mayVote(replica), 'only a voter with an intact log may campaign');
  if (replica.role === 'candidate') {
    replica.election.lostCount += 1;
    emit(step, { type: 'electionLost', term: replica.term, reason: 'noMajority' });
  }
  if (replica.leader !== undefined) {
    emit(step, { type: 'leaderLost', leader: replica.leader, term: replica.term });
  }
  if (replica.role !== 'preCandidate') emit(step, { type: 'preVoteStarted', term: replica.term });
  replica.role = 'preCandidate';
  replica.leader = undefined;
  replica.election.tally.clear();
  replica.election.tally.add(replica.identity.id);
  restartElectionTimer(replica, step.now);
  // Reconsider pre-vote requests that arrived while we still had a leader.
  for (const peerGossip of replica.facts.values()) considerCandidacy(replica, step, peerGossip);
  requestVotes(replica, step);
  countVotes(replica, step);
}

/** Ends a pre-vote that has timed out. If no server can win one, campaigns without it. */
export function reviewPreVote(replica: Replica, step: StepContext): void {
  if (isPreVoteSplit(replica, step.now) && mayCampaign(replica)) campaign(replica, step);
  else expirePreVote(replica, step.now);
}

/** Sends RequestVote to the members that have not yet granted their vote or pre-vote. */
export function requestVotes(
  replica: Replica,
  step: StepContext,
  { isRepeated = false } = {},
): void {
  if (replica.role === 'preCandidate') preVoteForSelf(replica, step);
  // Gossip our state again, so that voters without a direct link to us also see the vote request.
  replica.ownFact.mustRepublish = true;
  for (const peer of chooseVoteRecipients(replica, step.now)) {
    if (replica.election.tally.has(peer) || findMember(replica.config, peer) === undefined)
      continue;
    const link = isRepeated ? replica.peers.get(peer) : undefined;
    if (link !== undefined && shouldAwaitReply(replica, link, step.now)) continue;
    send(step, peer, { type: 'requestVote' });
  }
}

/**
 * In a large cluster, the voters nearest to the leader request pre-votes first, because they have
 * the newest entries. A voter that supports another one contacts only that server. Otherwise all
 * voters would connect to each other at once.
 */
function chooseVoteRecipients(replica: Replica, now: MonotonicMs): NodeId[] {
  const { peers, config, election, identity, role, timings } = replica;
  if (!usesTree(replica)) return [...peers.keys()];
  const voters = [...peers.keys()].filter(id => findMember(config, id)?.isVoter === true);
  if (role === 'candidate') return voters;
  if (election.preVote !== identity.id) return voters.filter(id => id === election.preVote);
  const turn = Math.floor(getRank(config, identity.id) / (baseFanOut + 1));
  const delayMs = Math.min(turn * timings.heartbeatIntervalMs, timings.electionTimeoutMs / 2);
  const isOurTurn = getMsSinceLeaderChange(replica, now) >= turn * timings.electionTimeoutMs;
  // After each attempt, also give the others time to renew a higher-ranked request.
  return isOurTurn && now - election.preVotedAt >= delayMs ? voters : [];
}

/** Becomes a candidate: increments the term, votes for itself and requests votes. */
function campaign(replica: Replica, step: StepContext, isTransferee = false): void {
  recordOldLeaseEnd(replica);
  replica.leases.isOlderReleased = isTransferee;
  replica.leases.deferCommitUntil = undefined;
  replica.term = (replica.term + 1) as Replica['term'];
  replica.vote = replica.identity.id;
  replica.role = 'candidate';
  // Stop pulling: voters compare their logs with ours, so it must not change during the election.
  replica.pulling.stream = undefined;
  replica.election.preVote = undefined;
  replica.election.campaignedAt = step.now;
  step.effects.push({ type: 'persistVote', term: replica.term, vote: replica.vote });
  emit(step, { type: 'electionStarted', term: replica.term });

  replica.election.tally.clear();
  replica.election.tally.add(replica.identity.id);
  // If elected, we must not commit until the previous leader's lease ends. Start with our own
  // estimate of that lease; voters report theirs with their votes.
  deferCommit(replica, step.now, oldLeaseRemainingMs(replica, step.now));
  // Back off after each lost election: votes relayed over slow links can take longer than one
  // timeout.
  const backoffFactor = Math.min(timeoutMultiplierMax, 2 ** replica.election.lostCount);
  const waitMs = Math.max(
    replica.timings.electionTimeoutMs,
    backoffFactor * replica.configuredTimings.electionTimeoutMs,
  );
  replica.election.deadline = addMs(
    step.now,
    nextRandomBetween(replica.random, waitMs / 2, waitMs),
  );
  requestVotes(replica, step);
  countVotes(replica, step);
}

/**
 * Campaigns immediately if the leader names this server as its transfer target. The leader has
 * released its lease and we have its entire log, so there is no pre-vote and no lease to wait for
 * (TimeoutNow, Raft dissertation §3.10).
 */
export function campaignIfTransferee(
  replica: Replica,
  step: StepContext,
  { fact }: KnownFact,
): void {
  const isTransferTarget =
    fact.role === 'leader' && fact.term === replica.term && fact.transferee === replica.identity.id;
  const canCampaign = replica.role === 'follower' || replica.role === 'preCandidate';
  if (isTransferTarget && canCampaign && mayLead(replica)) campaign(replica, step, true);
}

/**
 * Whether a peer's gossiped state is too old to count as a vote request or a pre-vote. Real votes
 * do not expire.
 */
const isGossipStale = ({ timings }: Replica, now: MonotonicMs, { writtenAt }: KnownFact): boolean =>
  now - writtenAt >= timings.electionTimeoutMs;

/** Grants or denies a vote or pre-vote if a peer's gossiped state shows that it is campaigning. */
export function considerCandidacy(
  replica: Replica,
  step: StepContext,
  peerGossip: KnownFact,
): void {
  const { fact } = peerGossip;
  if (!mayVote(replica) || isGossipStale(replica, step.now, peerGossip)) return;
  if (fact.role === 'preCandidate') considerPreVote(replica, step, fact);
  if (fact.role === 'candidate') considerVote(replica, step, fact);
}

/**
 * Grants at most one vote per term and persists it before any message reveals it (safety rule 2). A
 * vote lost in a crash could be granted again to another candidate, electing two leaders in one
 * term.
 */
function considerVote(replica: Replica, step: StepContext, candidate: Fact): void {
  // The caller has already adopted a higher term. A stale candidate learns our term from the reply.
  if (candidate.term !== replica.term || replica.vote === candidate.owner) return;
  if (replica.vote !== undefined || !isEligibleCandidate(replica, candidate)) {
    logVoteDenied(replica, step, candidate);
    return;
  }
  assert(replica.role !== 'leader', 'a leader must not vote for another server');
  replica.vote = candidate.owner;
  replica.leases.isOlderReleased = candidate.isTransferee;
  replica.election.preVote = undefined;
  // This write includes a term that we have just adopted, and each write blocks for two syncs.
  if (step.effects.at(-1)?.type === 'persistVote') step.effects.pop();
  step.effects.push({ type: 'persistVote', term: replica.term, vote: replica.vote });
  restartElectionTimer(replica, step.now);
  emit(step, { type: 'voteGranted', candidate: candidate.owner, term: replica.term });
}

function logVoteDenied(replica: Replica, step: StepContext, candidate: Fact): void {
  const peer = replica.peers.get(candidate.owner);
  if (peer === undefined || peer.deniedTerm === replica.term) return;
  peer.deniedTerm = replica.term;
  emit(step, { type: 'voteDenied', candidate: candidate.owner, term: replica.term });
}

/** Counts the vote or pre-vote in a peer's gossiped state, if it is for our current campaign. */
export function recordVote(replica: Replica, step: StepContext, peerGossip: KnownFact): void {
  const voter = peerGossip.fact;
  const selfId = replica.identity.id;
  const isPreVote =
    replica.role === 'preCandidate' &&
    voter.support === selfId &&
    voter.term <= replica.term &&
    !isGossipStale(replica, step.now, peerGossip);
  const isVote =
    replica.role === 'candidate' && voter.term === replica.term && voter.vote === selfId;
  if (!isPreVote && !isVote) return;
  if (isVote) deferCommit(replica, step.now, voter.olderLeaseMs);
  replica.election.tally.add(voter.owner);
  countVotes(replica, step);
}

function countVotes(replica: Replica, step: StepContext): void {
  if (!isQuorum(replica.config, replica.election.tally)) return;
  if (replica.role === 'preCandidate' && isYieldingToCandidate(replica, step.now)) return;
  if (replica.role === 'preCandidate') campaign(replica, step);
  else if (replica.role === 'candidate') becomeLeader(replica, step);
}

function becomeLeader(replica: Replica, step: StepContext): void {
  assert(replica.vote === replica.identity.id, 'a leader must have voted for itself');
  assert(
    lastPosition(replica.log).term < replica.term,
    'a new leader must not already have entries of its term',
  );
  assert(replica.config !== undefined, 'a leader must have a configuration');
  replica.role = 'leader';
  replica.leader = replica.identity.id;
  replica.election.lostCount = 0;
  replica.election.preVoteFailedAt.clear();
  replica.pulling.stream = undefined;
  // A leader holds every committed entry, so it is ready if it has applied its whole log.
  replica.replay.isReplaying &&= replica.appliedIndex < replica.log.lastIndex;
  // Give the configuration our term, so that it supersedes any that an older leader still creates.
  const { id, clusterId: previousClusterId } = replica.config;
  const clusterId = deriveClusterId(replica.config);
  const config = { ...replica.config, clusterId, id: { term: replica.term, version: id.version } };
  installConfig(replica, step, config);
  if (clusterId !== previousClusterId) emit(step, { type: 'clusterIdentified', clusterId });
  replica.election.tally.clear();
  replica.leadership = {
    round: 0,
    rounds: [],
    confirmedRound: 0,
    confirmedAt: step.now,
    quorumDelayMs: step.now - replica.election.campaignedAt,
    reads: [],
    uncommitted: [],
    uncommittedBytes: 0,
    leaseFromRound: 1,
    isLeaseReleased: false,
    transfer: undefined,
    memberRequests: [],
    catchUpIndex: replica.commit.index,
    timestampOrigin: undefined,
    lastIndexSum: 0,
    withholdsRoundsUntil: undefined,
    joinerSeenAt: undefined,
    applicants: new Map(),
    forcedJoiners: new Set(),
    progressAt: step.now,
    nextTransferAt: step.now,
    handOver: initHandOver(replica, findCompletedTransfer(replica)),
  };
  step.effects.push({ type: 'elected' });
  emit(step, { type: 'electionWon', term: replica.term });
  recordSuccession(replica, step, replica.identity.id);
  const waitMs = (replica.leases.deferCommitUntil ?? step.now) - step.now;
  if (waitMs > 0) emit(step, { type: 'waitingForOldLease', waitMs });
  // Append a no-op: entries of older terms commit only through one of our term (Raft §5.4.2, §8).
  appendNoop(replica, step);
  startRound(replica, step);
  expediteHeartbeat(replica, step.now);
}
