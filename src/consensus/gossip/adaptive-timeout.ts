import { isLeaderSuspected } from '../election/rounds.ts';
import { getVoters, quorumSize } from '../state/quorum.ts';
import { distantPast, getPeerNeedMs, type Replica } from '../state/replica.ts';
import { addMs } from '../state/time.ts';
import type { MonotonicMs } from '../state/types.ts';
import { recordMetadataWrite } from './disk-health.ts';
import { getNeededTimeoutMs } from './local-health.ts';

/*
 * The election timeout in effect, from which every failure detector of the core follows. A server is
 * judged against its peers: if they are all slow, replacing it gains nothing. No safety rule depends
 * on this timeout. Servers gossip only what they measure themselves, so they cannot keep each
 * other's timeouts long.
 */

/** Leading is more work than following, so a leader may be this many times slower than a majority. */
const leaderSlownessMax = 5;

/** Sets the election timeout to the longest that this server, a majority or the leader needs. */
export function adaptElectionTimeout(replica: Replica, now: MonotonicMs): void {
  const { configuredTimings, timings, leader, facts, health } = replica;
  health.majorityTimeoutMs = findMajorityTimeoutMs(replica, now);
  const leaderMs = (leader && facts.get(leader)?.fact.neededTimeoutMs) || 0;
  const electionTimeoutMs = Math.max(
    getNeededTimeoutMs(replica) ?? 0,
    health.majorityTimeoutMs,
    Math.min(leaderMs, leaderSlownessMax * health.majorityTimeoutMs),
  );
  if (electionTimeoutMs === timings.electionTimeoutMs) return;
  replica.timings = { ...configuredTimings, electionTimeoutMs };
  moveElectionDeadline(replica, timings.electionTimeoutMs, now);
}

/** Handles a write of the metadata, which has blocked this server for `durationMs`. */
export function onMetadataWritten(replica: Replica, durationMs: number, now: MonotonicMs): void {
  const { election, leader } = replica;
  recordMetadataWrite(replica, durationMs, now);
  adaptElectionTimeout(replica, now);
  // An election loses that time twice, because the other side makes the same writes.
  if (leader === undefined) election.deadline = addMs(election.deadline, 2 * durationMs);
}

/** Returns the timeout that the fastest majority needs. Silent voters rank last. */
function findMajorityTimeoutMs(replica: Replica, now: MonotonicMs): number {
  const configuredMs = replica.configuredTimings.electionTimeoutMs;
  // Followers have no news for each other while their leader is silent, which must not excuse it.
  const isFollowing = replica.role === 'follower' && replica.leader !== undefined;
  const voters = getVoters(replica.config).map(({ id }) => {
    const isSelf = id === replica.identity.id;
    const neededMs = isSelf ? (getNeededTimeoutMs(replica) ?? 0) : getPeerNeedMs(replica, id);
    const silentMs = isSelf ? 0 : now - (replica.facts.get(id)?.writtenAt ?? distantPast);
    const isSilent = !isFollowing && silentMs > Math.max(configuredMs, neededMs) / 2;
    return { neededMs, isSilent };
  });
  const majority = voters
    .sort((a, b) => Number(a.isSilent) - Number(b.isSilent) || a.neededMs - b.neededMs)
    .slice(0, quorumSize(voters.length));
  return Math.max(configuredMs, ...majority.map(({ neededMs }) => neededMs));
}

function moveElectionDeadline(replica: Replica, previousMs: number, now: MonotonicMs): void {
  const { election, leader, timings } = replica;
  // A leader that refuses connections has exited, however slow we are.
  if (leader !== undefined && isLeaderSuspected(replica)) return;
  const changeMs = timings.electionTimeoutMs - previousMs;
  // A randomized deadline shrinks in proportion, or all candidates would time out at once.
  const isScaled = leader === undefined && changeMs < 0;
  const share = isScaled ? Math.max(0, election.deadline - now) / previousMs : 1;
  election.deadline = addMs(election.deadline, share * changeMs);
}
