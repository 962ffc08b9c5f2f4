import { livingVoters } from '../state/live-voters.ts';
import { lastPosition } from '../state/log.ts';
import { compareConfigIds, comparePositions } from '../state/position.ts';
import { isQuorum, memberOf } from '../state/quorum.ts';
import { never, type Replica } from '../state/replica.ts';
import type { Turn } from '../state/step-context.ts';
import type { Fact, MonotonicMs } from '../state/types.ts';
import { hasLeaderEvidence } from './rounds.ts';

/*
 * Whom a server would vote for, asked before any term begins (pre-vote). It binds nobody, but a
 * fact has room for one name only. All who lose a leader at the same moment ask at the same moment;
 * if each word of a candidate took the support from the one before, four that are linked as a
 * chain, and all needed, would elect nobody for ever. So servers rank the candidates alike, until
 * one of them has had its turn in vain.
 */

/** Raft §5.4.1: the log must be at least as complete as ours; and so must the configuration be. */
export const isAcceptable = (replica: Replica, candidate: Fact): boolean =>
  memberOf(replica.config, candidate.owner)?.isVoter === true &&
  replica.config !== undefined &&
  compareConfigIds(candidate.configId, replica.config.id) >= 0 &&
  comparePositions(candidate.last, lastPosition(replica.log)) >= 0;

/**
 * Never against a living leader: otherwise a server that alone has lost it could depose it again
 * and again (KIP-996).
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

/** Who asks for support gives its own to itself, unless another one comes first. */
export const supportOurselves = (replica: Replica, turn: Turn): void =>
  support(replica, turn, ownCandidacy(replica));

function support(replica: Replica, turn: Turn, candidate: Candidate): void {
  const { election } = replica;
  const supported = supportedCandidate(replica, turn.now);
  if (supported !== undefined && comesBefore(replica, supported, candidate)) return;
  if (election.support !== candidate.owner) election.supportedAt = turn.now;
  election.support = candidate.owner;
  // Said anew: it counts anew with each pre-vote, and relays pass on only what is news.
  replica.ownFact.mustRenew = true;
}

/** Whom we support, if it still asks for it. */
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
 * Whose turn it is: first those who have not had one since there was a leader, then the one whose
 * turn was longest ago; of these the one with the longest log, and of equals the first by name.
 */
function comesBefore({ election }: Replica, one: Candidate, other: Candidate): boolean {
  const oneAt = election.hadTurnAt.get(one.owner) ?? never;
  const otherAt = election.hadTurnAt.get(other.owner) ?? never;
  if (oneAt !== otherAt) return oneAt < otherAt;
  const order = comparePositions(one.last, other.last);
  return order === 0 ? one.owner < other.owner : order > 0;
}

/** Who supports another one leaves it the time to win. */
export const isYielding = ({ election, identity, timings }: Replica, now: MonotonicMs): boolean =>
  election.support !== undefined &&
  election.support !== identity.id &&
  now - election.supportedAt < timings.heartbeatIntervalMs;

/**
 * Whoever is not elected in its time may be deaf, or reach too few: it is the next one's turn. Only
 * while we hear enough to elect somebody: whoever was alone for a while would come back with turns
 * in mind of which the others know nothing, and two would stand against each other.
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
