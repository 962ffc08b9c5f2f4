import { assert } from '../../common/assert.ts';
import { owe } from '../reads/leader-lease.ts';
import { compareRounds } from '../state/position.ts';
import { reachedByQuorum } from '../state/quorum.ts';
import type { Replica } from '../state/replica.ts';
import type { Leadership } from '../state/replica-state.ts';
import { type Turn, tell } from '../state/step-context.ts';
import { later } from '../state/time.ts';
import type { Fact, KnownFact, Member, MonotonicMs } from '../state/types.ts';
import { becomeFollower } from './roles.ts';

/**
 * Starts the leader's next heartbeat round. Returns false without starting one if the disk is
 * stalled, so that followers replace a leader that is reachable but cannot write.
 */
export function startRound(replica: Replica, turn: Turn): boolean {
  const { leadership, term } = replica;
  assert(leadership !== undefined, 'only a leader starts rounds');
  if (replica.disk.isStalled) return false;
  leadership.round += 1;
  leadership.rounds.push({ round: leadership.round, startedAt: turn.now });
  replica.evidence.seen = { term, round: leadership.round };
  replica.evidence.seenAt = turn.now;
  owe(replica, turn, replica.timings.leaseMs);
  return true;
}

/**
 * Resets the election timer if the fact carries a strictly newer leader round. A peer's claim that
 * X is the leader is not enough: followers could keep repeating it to each other after X has died.
 * The round's age is subtracted, so relaying does not delay an election.
 */
export function observeRound(replica: Replica, turn: Turn, known: KnownFact): void {
  const { fact } = known;
  if (fact.seen.term !== replica.term || fact.leader === undefined) return;
  if (compareRounds(fact.seen, replica.evidence.seen) <= 0) return;
  if (replica.role === 'leader') return;

  replica.evidence.seen = fact.seen;
  const seenAt = later(known.writtenAt, -fact.seenAgeMs);
  replica.evidence.seenAt = Math.min(
    turn.now,
    Math.max(replica.evidence.seenAt, seenAt),
  ) as MonotonicMs;
  // Count the lease from now, not from `seenAt`. Ages exclude network transit time, and only
  // overestimating the lease is safe.
  owe(replica, turn, fact.seenLeaseMs);
  replica.election.support = undefined;
  awaitLeader(replica);
  if (replica.role === 'candidate' || replica.role === 'preCandidate') {
    becomeFollower(replica, turn, 'anotherLeader');
  }
  if (replica.leader !== fact.leader) {
    replica.leader = fact.leader;
    replica.election.lostCount = 0;
    replica.election.hadTurnAt.clear();
    replica.isReportDue = true;
    tell(turn, { type: 'leaderKnown', leader: fact.leader, term: replica.term });
  }
}

/**
 * Heartbeat intervals without a new round after which a leader suspected to be gone is treated as
 * dead.
 */
const deadAfterRounds = 2;

const isGone = ({ evidence }: Replica): boolean => evidence.goneAt >= evidence.seenAt;

/**
 * Returns how long to wait for the leader's next round. The wait is short if the leader refuses
 * connections or has stepped down. It is not zero, because a firewall may refuse on behalf of a
 * healthy leader whose next round is about to arrive.
 */
const silenceMaxMs = (replica: Replica): number =>
  isGone(replica)
    ? deadAfterRounds * replica.timings.heartbeatIntervalMs
    : replica.timings.electionTimeoutMs;

/**
 * Sets the election deadline from the start of the newest round. Unlike in Raft §5.2, this timeout
 * is not randomized: pre-vote ranking prevents split votes.
 */
function awaitLeader(replica: Replica): void {
  replica.election.deadline = later(replica.evidence.seenAt, silenceMaxMs(replica));
}

/** Marks the leader as probably gone, which shortens the election timeout until its next round. */
export function loseLeader(replica: Replica, turn: Turn): void {
  replica.evidence.goneAt = turn.now;
  awaitLeader(replica);
}

/** Shortens the election timeout if our leader has stepped down. It cannot lead this term again. */
export function considerResignation(replica: Replica, turn: Turn, fact: Fact): void {
  const isResigned = fact.role === 'follower' || fact.role === 'preCandidate';
  const isOurs = fact.owner === replica.leader && fact.term === replica.term;
  if (isOurs && isResigned && replica.role === 'follower') loseLeader(replica, turn);
}

/** Whether this server has recently seen a new round from the current leader. */
export const hasLeaderEvidence = (replica: Replica, now: MonotonicMs): boolean =>
  replica.evidence.seen.term === replica.term &&
  replica.leader !== undefined &&
  now - replica.evidence.seenAt < silenceMaxMs(replica);

/** Returns our newest round that the voter acknowledged while in our term, or 0. */
function seenRound(replica: Replica, voter: Member): number {
  if (voter.id === replica.identity.id) return replica.leadership?.round ?? 0;
  const fact: Fact | undefined = replica.facts.get(voter.id)?.fact;
  if (fact === undefined || fact.directoryId !== voter.directoryId) return 0;
  const isOurs = fact.term === replica.term && fact.seen.term === replica.term;
  const { round } = fact.seen;
  // Ignore an acknowledgement of a round that has not started.
  return isOurs && round <= (replica.leadership?.round ?? 0) ? round : 0;
}

/**
 * Records the newest round that a quorum has seen, directly or through relays. The lease runs from
 * the start of that round (rule 11). If it ran from now and the acknowledgements took 500 ms to
 * arrive, the leader could serve lease reads for 500 ms after a new leader began to commit.
 */
export function confirmRounds(replica: Replica): void {
  const leadership = replica.leadership;
  assert(leadership !== undefined, 'only a leader confirms rounds');
  const confirmed = reachedByQuorum(replica.config, voter => seenRound(replica, voter));
  if (confirmed <= leadership.confirmedRound) return;
  leadership.confirmedRound = confirmed;
  forgetConfirmed(leadership);
}

function forgetConfirmed(leadership: Leadership): void {
  const place = leadership.rounds.findIndex(({ round }) => round === leadership.confirmedRound);
  const confirmed = leadership.rounds[place];
  if (confirmed === undefined) return;
  leadership.confirmedAt = confirmed.startedAt;
  leadership.rounds.splice(0, place);
}

/**
 * Check-quorum: steps down if no round has been confirmed for both the lease duration and an
 * election timeout. Relayed acknowledgements count.
 */
export function checkQuorum(replica: Replica, turn: Turn): void {
  const { leadership, timings } = replica;
  assert(leadership !== undefined, 'only a leader checks its quorum');
  const silentMs = turn.now - leadership.confirmedAt;
  if (silentMs > Math.max(timings.leaseMs, timings.electionTimeoutMs)) {
    becomeFollower(replica, turn, 'noQuorum');
  }
}
