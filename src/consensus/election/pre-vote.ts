import { getLiveVoters } from '../state/live-voters.ts';
import { lastPosition } from '../state/log.ts';
import { compareConfigIds, comparePositions } from '../state/position.ts';
import { findMember, isQuorum } from '../state/quorum.ts';
import { distantPast, mayCampaign, type Replica } from '../state/replica.ts';
import type { StepContext } from '../state/step-context.ts';
import type { Fact, MonotonicMs } from '../state/types.ts';
import { compareLeaders, type LeaderRank } from './leader-ranking.ts';
import { hasRecentLeaderContact } from './rounds.ts';

/*
 * Pre-vote. Each server gossips a non-binding pre-vote for one pre-candidate at a time (the
 * `support` field). When the leader fails, all followers request pre-votes at once. If the latest
 * request always won, pre-votes could keep moving and never form a quorum, for example among four
 * servers connected in a chain.
 *
 * All servers therefore rank pre-candidates in the same order. They support the highest-ranked one,
 * and switch to the next if it does not win in time.
 */

type Progress = Pick<Fact, 'configId' | 'last'>;

/** Whether the candidate's log (Raft §5.4.1) and configuration are no older than the voter's. */
const isUpToDate = (candidate: Progress, voter: Progress): boolean =>
  compareConfigIds(candidate.configId, voter.configId) >= 0 &&
  comparePositions(candidate.last, voter.last) >= 0;

/** Whether the candidate is a voter that is at least as up to date as this server. */
export const isEligibleCandidate = ({ config, log }: Replica, candidate: Fact): boolean =>
  config !== undefined &&
  findMember(config, candidate.owner)?.isVoter === true &&
  isUpToDate(candidate, { configId: config.id, last: lastPosition(log) });

/**
 * Grants a pre-vote to an eligible candidate unless we have recently heard from a leader. Otherwise
 * a single partitioned server could depose a healthy leader repeatedly (KIP-996).
 */
export function considerPreVote(replica: Replica, step: StepContext, candidate: Fact): void {
  const wouldVote =
    candidate.term >= replica.term &&
    replica.role !== 'leader' &&
    !hasRecentLeaderContact(replica, step.now) &&
    isEligibleCandidate(replica, candidate);
  if (wouldVote && !isAboutToOutrank(replica, candidate)) grantPreVote(replica, step, candidate);
}

/** A ready follower first waits for its own timeout, or a replaying server could win by being early. */
const isAboutToOutrank = (replica: Replica, { isReplaying }: Fact): boolean =>
  isReplaying === true &&
  replica.role === 'follower' &&
  !replica.replay.isReplaying &&
  mayCampaign(replica);

type Candidate = Pick<Fact, 'owner' | 'last'> & LeaderRank;

const getOwnCandidacy = ({ identity, log, replay, delay, fitness }: Replica): Candidate => ({
  owner: identity.id,
  last: lastPosition(log),
  isReplaying: replay.isReplaying,
  isDrained: fitness.isDrained,
  isSlow: delay.isSlow,
  priority: fitness.priority,
});

/** Pre-votes for this server, unless we have already pre-voted for a higher-ranked candidate. */
export const preVoteForSelf = (replica: Replica, step: StepContext): void =>
  grantPreVote(replica, step, getOwnCandidacy(replica));

function grantPreVote(replica: Replica, step: StepContext, candidate: Candidate): void {
  const { election } = replica;
  const preVoteHolder = getPreVoteHolder(replica, step.now);
  if (preVoteHolder !== undefined && ranksBefore(replica, preVoteHolder, candidate)) return;
  if (election.preVote !== candidate.owner) election.preVotedAt = step.now;
  election.preVote = candidate.owner;
  // Gossip our pre-vote again even if it is unchanged. The candidate restarts its count on each
  // attempt, and other servers relay only new versions of our state.
  replica.ownFact.mustRepublish = true;
}

/** Returns the server that holds our pre-vote, if it is still a pre-candidate. */
function getPreVoteHolder(replica: Replica, now: MonotonicMs): Candidate | undefined {
  const { election, facts, identity, role, disk, timings } = replica;
  if (election.preVote === undefined) return undefined;
  if (election.preVote === identity.id) {
    return role === 'preCandidate' && !disk.isStalled ? getOwnCandidacy(replica) : undefined;
  }
  const holderGossip = facts.get(election.preVote);
  const isPreCandidate =
    holderGossip?.fact.role === 'preCandidate' &&
    now - holderGossip.writtenAt < timings.electionTimeoutMs;
  return isPreCandidate ? holderGossip.fact : undefined;
}

/**
 * Whether pre-candidate `a` is preferred over `b`. Servers whose pre-vote has not timed out since
 * the last known leader come first, then the one that timed out longest ago. Ties go to the better
 * leader, and then to the lowest server ID.
 */
function ranksBefore(replica: Replica, a: Candidate, b: Candidate): boolean {
  const { election } = replica;
  const aFailedAt = election.preVoteFailedAt.get(a.owner) ?? distantPast;
  const bFailedAt = election.preVoteFailedAt.get(b.owner) ?? distantPast;
  if (aFailedAt !== bFailedAt) return aFailedAt < bFailedAt;
  const order = compareLeaders(a, b, comparePositions(b.last, a.last));
  return order === 0 ? a.owner < b.owner : order < 0;
}

/**
 * Whether we are delaying our own campaign, for one heartbeat interval, so that the server holding
 * our pre-vote can win.
 */
export const isYieldingToCandidate = (
  { election, identity, timings }: Replica,
  now: MonotonicMs,
): boolean =>
  election.preVote !== undefined &&
  election.preVote !== identity.id &&
  now - election.preVotedAt < timings.heartbeatIntervalMs;

const hasPreVoteExpired = ({ election, timings }: Replica, now: MonotonicMs): boolean =>
  now - election.preVotedAt >= timings.electionTimeoutMs;

/**
 * Whether our own turn has failed again, although a quorum has no leader and could vote for us. Each
 * server rotates its ranking by its own timer, so they can stay out of step for good.
 */
export function isPreVoteSplit(replica: Replica, now: MonotonicMs): boolean {
  const { election, identity, config, role, term, log } = replica;
  const isRepeatedTurn =
    election.preVote === identity.id && election.preVoteFailedAt.has(identity.id);
  if (role !== 'preCandidate' || !isRepeatedTurn || !hasPreVoteExpired(replica, now)) return false;
  if (config === undefined) return false;
  const own = { configId: config.id, last: lastPosition(log) };
  // After a campaign, the term differs. A server that nobody hears thus raises it only once.
  const leaderlessIds = getLiveVoters(replica, now)
    .filter(fact => fact.role === 'preCandidate' && fact.term === term && isUpToDate(own, fact))
    .map(({ owner }) => owner);
  return isQuorum(config, new Set([identity.id, ...leaderlessIds]));
}

/**
 * Withdraws our pre-vote after an election timeout and moves its holder to the end of the ranking,
 * because it may be unable to receive messages or to reach a quorum.
 *
 * The failure is recorded only while we hear from a quorum. Otherwise an isolated server would
 * return with a ranking that the others do not share, and the pre-vote would split.
 */
export function expirePreVote(replica: Replica, now: MonotonicMs): void {
  const { election, identity, config } = replica;
  if (election.preVote === undefined || !hasPreVoteExpired(replica, now)) return;
  const liveIds = getLiveVoters(replica, now).map(({ owner }) => owner);
  if (isQuorum(config, new Set([identity.id, ...liveIds]))) {
    election.preVoteFailedAt.set(election.preVote, now);
  }
  election.preVote = undefined;
}
