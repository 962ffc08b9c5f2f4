import { getVoters } from './quorum.ts';
import type { Replica } from './replica.ts';
import type { Fact, MonotonicMs } from './types.ts';

/**
 * Returns the gossiped state of the other voters that could elect a leader and commit: they were
 * heard from recently, have a working disk and an intact log, and do not need a snapshot.
 */
export function getLiveVoters(replica: Replica, now: MonotonicMs): Fact[] {
  const { config, facts, identity, timings, log } = replica;
  return getVoters(config).flatMap(({ id }) => {
    const voterGossip = facts.get(id);
    if (voterGossip === undefined || id === identity.id) return [];
    const { isDiskStalled, isRecovering, last } = voterGossip.fact;
    const isRecent = now - voterGossip.writtenAt < timings.electionTimeoutMs;
    const isHealthy = !isDiskStalled && !isRecovering && last.index >= log.base.index;
    return isRecent && isHealthy ? [voterGossip.fact] : [];
  });
}
