import { votersOf } from './quorum.ts';
import type { Replica } from './replica.ts';
import type { Fact, MonotonicMs } from './types.ts';

/**
 * Other voters that we hear, and that could elect a leader and commit with it: their disks do what
 * they shall, and their logs are whole. Who needs a snapshot first takes part in nothing for now.
 */
export function livingVoters(replica: Replica, now: MonotonicMs): Fact[] {
  const { config, facts, identity, timings, log } = replica;
  return votersOf(config).flatMap(({ id }) => {
    const known = facts.get(id);
    if (known === undefined || id === identity.id) return [];
    const { isDiskStalled, isRecovering, last } = known.fact;
    const isHeard = now - known.writtenAt < timings.electionTimeoutMs;
    const isWell = !isDiskStalled && !isRecovering && last.index >= log.base.index;
    return isHeard && isWell ? [known.fact] : [];
  });
}
