import { assert } from '../../common/assert.ts';
import { installConfig } from '../membership/configuration.ts';
import { deferCommit, leaveTerm, olderLeaseMs } from '../reads/leader-lease.ts';
import { appendOwn } from '../replication/append.ts';
import { givenClusterId } from '../state/cluster-identity.ts';
import { lastPosition } from '../state/log.ts';
import { isQuorum, memberOf } from '../state/quorum.ts';
import { nextBetween } from '../state/random.ts';
import { mayVote, type Replica } from '../state/replica.ts';
import { send, type Turn, tell } from '../state/step-context.ts';
import { later, restartElectionTimer } from '../state/time.ts';
import type { Fact, KnownFact, MonotonicMs, WallMs } from '../state/types.ts';
import { considerSupport, isAcceptable, isYielding, supportOurselves } from './pre-vote.ts';
import { startRound } from './rounds.ts';

/*
 * Leader election. Candidacies (role, term, last position) and votes are part of gossip facts;
 * RequestVote only delivers them without delay. Facts can be relayed, so a server can be elected by
 * voters that it cannot reach directly.
 */

/** The longest a candidate waits for votes, in election timeouts. */
const waitFactorMax = 4;

/** Starts a pre-vote after the election timeout expires. Changes no durable state. */
export function startPreVote(replica: Replica, turn: Turn): void {
  assert(mayVote(replica), 'only a voter with an intact log may campaign');
  if (replica.role === 'candidate') {
    replica.election.lostCount += 1;
    tell(turn, { type: 'electionLost', term: replica.term, reason: 'noMajority' });
  }
  if (replica.leader !== undefined) {
    tell(turn, { type: 'leaderLost', leader: replica.leader, term: replica.term });
  }
  if (replica.role !== 'preCandidate') tell(turn, { type: 'preVoteStarted', term: replica.term });
  replica.role = 'preCandidate';
  replica.leader = undefined;
  replica.election.tally.clear();
  replica.election.tally.add(replica.identity.id);
  restartElectionTimer(replica, turn.now);
  // Reconsider pre-vote requests that arrived while we still had a leader.
  for (const known of replica.facts.values()) considerCandidacy(replica, turn, known);
  requestVotes(replica, turn);
  countVotes(replica, turn);
}

/** Sends RequestVote to every member that has not yet granted its vote or pre-vote. */
export function requestVotes(replica: Replica, turn: Turn): void {
  if (replica.role === 'preCandidate') supportOurselves(replica, turn);
  // Republish our fact, so that servers reached only through relays reconsider the request.
  replica.ownFact.mustRenew = true;
  for (const peer of replica.peers.keys()) {
    if (replica.election.tally.has(peer) || memberOf(replica.config, peer) === undefined) continue;
    send(turn, peer, { type: 'requestVote' });
  }
}

/** Becomes a candidate: increments the term, votes for itself and requests votes. */
function campaign(replica: Replica, turn: Turn, isTransferee = false): void {
  leaveTerm(replica);
  replica.leases.isOlderReleased = isTransferee;
  replica.leases.deferCommitUntil = undefined;
  replica.term = (replica.term + 1) as Replica['term'];
  replica.vote = replica.identity.id;
  replica.role = 'candidate';
  // Stop pulling: voters compare their logs with ours, so it must not change during the election.
  replica.pulling.stream = undefined;
  replica.election.support = undefined;
  turn.effects.push({ type: 'persistVote', term: replica.term, vote: replica.vote });
  tell(turn, { type: 'electionStarted', term: replica.term });

  replica.election.tally.clear();
  replica.election.tally.add(replica.identity.id);
  // Wait for an old leader's lease that we know of, as we do for those that voters report.
  deferCommit(replica, turn.now, olderLeaseMs(replica, turn.now));
  // Back off after each lost election: votes relayed over slow links can take longer than one
  // timeout.
  const waitMs =
    replica.timings.electionTimeoutMs * Math.min(waitFactorMax, 2 ** replica.election.lostCount);
  replica.election.deadline = later(turn.now, nextBetween(replica.random, waitMs / 2, waitMs));
  requestVotes(replica, turn);
  countVotes(replica, turn);
}

/**
 * Campaigns immediately if the leader names this server as its transfer target. The leader has
 * released its lease and we have its entire log, so there is no pre-vote and no lease to wait for
 * (TimeoutNow, Raft dissertation §3.10).
 */
export function considerInheritance(replica: Replica, turn: Turn, { fact }: KnownFact): void {
  const isCalled =
    fact.role === 'leader' && fact.term === replica.term && fact.transferee === replica.identity.id;
  const isReady = replica.role === 'follower' || replica.role === 'preCandidate';
  if (isCalled && isReady && mayVote(replica)) campaign(replica, turn, true);
}

/** Whether a fact is too old to count as a candidacy or a pre-vote. Real votes do not expire. */
const isOld = ({ timings }: Replica, now: MonotonicMs, { writtenAt }: KnownFact): boolean =>
  now - writtenAt >= timings.electionTimeoutMs;

/** Decides whether to grant a vote or pre-vote to the owner of a direct or relayed fact. */
export function considerCandidacy(replica: Replica, turn: Turn, known: KnownFact): void {
  const { fact } = known;
  if (!mayVote(replica) || isOld(replica, turn.now, known)) return;
  if (fact.role === 'preCandidate') considerSupport(replica, turn, fact);
  if (fact.role === 'candidate') considerVote(replica, turn, fact);
}

/**
 * Grants at most one vote per term and persists it before any message reveals it (rule 2). A vote
 * lost in a crash could be granted again to another candidate, electing two leaders in one term.
 */
function considerVote(replica: Replica, turn: Turn, candidate: Fact): void {
  // The caller has already adopted a higher term. A stale candidate learns our term from the reply.
  if (candidate.term !== replica.term || replica.vote === candidate.owner) return;
  if (replica.vote !== undefined || !isAcceptable(replica, candidate)) {
    denyOnce(replica, turn, candidate);
    return;
  }
  assert(replica.role !== 'leader', 'a leader must not vote for another server');
  replica.vote = candidate.owner;
  replica.leases.isOlderReleased = candidate.isTransferee;
  replica.election.support = undefined;
  turn.effects.push({ type: 'persistVote', term: replica.term, vote: replica.vote });
  restartElectionTimer(replica, turn.now);
  tell(turn, { type: 'voteGranted', candidate: candidate.owner, term: replica.term });
}

function denyOnce(replica: Replica, turn: Turn, candidate: Fact): void {
  const peer = replica.peers.get(candidate.owner);
  if (peer === undefined || peer.deniedTerm === replica.term) return;
  peer.deniedTerm = replica.term;
  tell(turn, { type: 'voteDenied', candidate: candidate.owner, term: replica.term });
}

/** Counts the fact's vote or pre-vote if it is for our current campaign. */
export function considerVoter(replica: Replica, turn: Turn, known: KnownFact): void {
  const voter = known.fact;
  const own = replica.identity.id;
  const supports =
    replica.role === 'preCandidate' &&
    voter.support === own &&
    voter.term <= replica.term &&
    !isOld(replica, turn.now, known);
  const votes = replica.role === 'candidate' && voter.term === replica.term && voter.vote === own;
  if (!supports && !votes) return;
  if (votes) deferCommit(replica, turn.now, voter.olderLeaseMs);
  replica.election.tally.add(voter.owner);
  countVotes(replica, turn);
}

function countVotes(replica: Replica, turn: Turn): void {
  if (!isQuorum(replica.config, replica.election.tally)) return;
  if (replica.role === 'preCandidate' && isYielding(replica, turn.now)) return;
  if (replica.role === 'preCandidate') campaign(replica, turn);
  else if (replica.role === 'candidate') becomeLeader(replica, turn);
}

function becomeLeader(replica: Replica, turn: Turn): void {
  assert(replica.vote === replica.identity.id, 'a leader must have voted for itself');
  assert(
    lastPosition(replica.log).term < replica.term,
    'a new leader must not already have entries of its term',
  );
  assert(replica.config !== undefined, 'a leader must have a configuration');
  replica.role = 'leader';
  replica.leader = replica.identity.id;
  replica.election.lostCount = 0;
  replica.election.hadTurnAt.clear();
  replica.pulling.stream = undefined;
  // Give the configuration our term, so that it supersedes any that an older leader still creates.
  const { id, clusterId: before } = replica.config;
  const clusterId = givenClusterId(replica.config);
  const config = { ...replica.config, clusterId, id: { term: replica.term, version: id.version } };
  installConfig(replica, turn, config);
  if (clusterId !== before) tell(turn, { type: 'clusterIdentified', clusterId });
  replica.election.tally.clear();
  replica.leadership = {
    round: 0,
    rounds: [],
    confirmedRound: 0,
    confirmedAt: turn.now,
    reads: [],
    uncommitted: [],
    uncommittedBytes: 0,
    leaseFromRound: 1,
    isLeaseReleased: false,
    transfer: undefined,
    memberRequests: [],
    catchUpIndex: replica.commit.index,
    stampsFrom: undefined,
    heldIndexes: 0,
    newcomerAt: undefined,
    progressAt: turn.now,
    retireAt: turn.now,
  };
  turn.effects.push({ type: 'elected' });
  tell(turn, { type: 'electionWon', term: replica.term });
  const waitMs = (replica.leases.deferCommitUntil ?? turn.now) - turn.now;
  if (waitMs > 0) tell(turn, { type: 'waitingForOldLease', waitMs });
  // Append a no-op: entries of older terms commit only through one of our term (Raft §5.4.2, §8).
  appendOwn(replica, turn, [{ kind: 'noop', payload: new Uint8Array(0) }], 0 as WallMs);
  startRound(replica, turn);
  replica.heartbeatDeadline = turn.now;
}
