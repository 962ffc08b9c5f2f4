import { livingVoters } from '../state/live-voters.ts';
import { lastPosition } from '../state/log.ts';
import { compareConfigIds, comparePositions } from '../state/position.ts';
import { isQuorum, memberOf } from '../state/quorum.ts';
import { never, type Replica } from '../state/replica.ts';
import type { Turn } from '../state/step-context.ts';
import type { Fact, MonotonicMs } from '../state/types.ts';
import { hasLeaderEvidence } from './rounds.ts';

/*
 * Pre-vote. A pre-vote is not binding, but a fact can name only one pre-candidate (`support`), and
 * followers that lose the leader together all ask at the same time. If each new request took the
 * pre-vote from the previous one, four servers connected in a chain and all needed for a quorum
 * would never elect a leader. All servers therefore rank pre-candidates in the same order, and move
 * on to the next when the first fails to win in time.
 */

/**
 * Whether the candidate is a voter whose log (Raft §5.4.1) and configuration are at least as up to
 * date as ours.
 */
export const isAcceptable = (replica: Replica, candidate: Fact): boolean =>
  memberOf(replica.config, candidate.owner)?.isVoter === true &&
  replica.config !== undefined &&
  compareConfigIds(candidate.configId, replica.config.id) >= 0 &&
  comparePositions(candidate.last, lastPosition(replica.log)) >= 0;

/**
 * Grants a pre-vote to an eligible candidate unless we have recently heard from a leader. Otherwise
 * a single partitioned server could depose a healthy leader repeatedly (KIP-996).
 */
export function considerSupport(replica: Replica, turn: Turn, candidate: Fact): void {
  const wouldVote =
    candidate.term >= replica.term &&
    replica.role !== 'leader' &&
    !hasLeaderEvidence(replica, turn.now) &&
    isAcceptable(replica, candidate);
  if (wouldVote) support(replica, turn, candidate);
}

type Candidate = Pick<Fact, 'owner' | 'last'>;

const ownCandidacy = ({ identity, log }: Replica): Candidate => ({
  owner: identity.id,
  last: lastPosition(log),
});

/** Grants our pre-vote to ourselves, unless a higher-ranked pre-candidate holds it. */
export const supportOurselves = (replica: Replica, turn: Turn): void =>
  support(replica, turn, ownCandidacy(replica));

function support(replica: Replica, turn: Turn, candidate: Candidate): void {
  const { election } = replica;
  const supported = supportedCandidate(replica, turn.now);
  if (supported !== undefined && comesBefore(replica, supported, candidate)) return;
  if (election.support !== candidate.owner) election.supportedAt = turn.now;
  election.support = candidate.owner;
  // Republish our fact: each pre-vote attempt is counted from zero, and relays forward only new
  // facts.
  replica.ownFact.mustRenew = true;
}

/** Returns the server that holds our pre-vote, if it is still a pre-candidate. */
function supportedCandidate(replica: Replica, now: MonotonicMs): Candidate | undefined {
  const { election, facts, identity, role, disk, timings } = replica;
  if (election.support === undefined) return undefined;
  if (election.support === identity.id) {
    return role === 'preCandidate' && !disk.isStalled ? ownCandidacy(replica) : undefined;
  }
  const known = facts.get(election.support);
  const isAsking =
    known?.fact.role === 'preCandidate' && now - known.writtenAt < timings.electionTimeoutMs;
  return isAsking ? known.fact : undefined;
}

/**
 * Ranks pre-candidates. Those that have not failed since the last known leader come first, then the
 * one that failed longest ago. Ties go to the most up-to-date log, then to the lowest server ID.
 */
function comesBefore({ election }: Replica, one: Candidate, other: Candidate): boolean {
  const oneAt = election.hadTurnAt.get(one.owner) ?? never;
  const otherAt = election.hadTurnAt.get(other.owner) ?? never;
  if (oneAt !== otherAt) return oneAt < otherAt;
  const order = comparePositions(one.last, other.last);
  return order === 0 ? one.owner < other.owner : order > 0;
}

/**
 * Whether we are delaying our own campaign, for one heartbeat interval, so that the server holding
 * our pre-vote can win.
 */
export const isYielding = ({ election, identity, timings }: Replica, now: MonotonicMs): boolean =>
  election.support !== undefined &&
  election.support !== identity.id &&
  now - election.supportedAt < timings.heartbeatIntervalMs;

/**
 * Withdraws our pre-vote after an election timeout and moves its holder to the end of the ranking,
 * because it may be unable to receive messages or to reach a quorum.
 *
 * The failure is recorded only while we hear from a quorum. Otherwise an isolated server would
 * return with a ranking that the others do not share, and the pre-vote would split.
 */
export function expireSupport(replica: Replica, now: MonotonicMs): void {
  const { election, timings, identity, config } = replica;
  if (election.support === undefined) return;
  if (now - election.supportedAt < timings.electionTimeoutMs) return;
  const heard = livingVoters(replica, now).map(({ owner }) => owner);
  if (isQuorum(config, new Set([identity.id, ...heard]))) {
    election.hadTurnAt.set(election.support, now);
  }
  election.support = undefined;
}
