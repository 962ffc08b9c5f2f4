import { membersMax } from '../../common/types.ts';
import type { Replica } from '../state/replica.ts';
import type { Applicant } from '../state/replica-state.ts';
import type { Fact, Member, MonotonicMs, NodeId } from '../state/types.ts';

/* The leader's record of servers that are in no cluster and have contacted it. */

export function recordApplicant({ leadership }: Replica, fact: Fact, now: MonotonicMs): void {
  if (leadership === undefined || fact.role !== 'fresh') return;
  const { applicants } = leadership;
  if (applicants.size >= membersMax && !applicants.has(fact.owner)) applicants.clear();
  const { directoryId, memoryBudgetBytes } = fact;
  applicants.set(fact.owner, { directoryId, memoryBudgetBytes, seenAt: now });
}

/** Returns the applicant with this name, unless it has fallen silent. */
export function findApplicant(
  { leadership, configuredTimings }: Replica,
  id: NodeId,
  now: MonotonicMs,
): Applicant | undefined {
  const applicant = leadership?.applicants.get(id);
  const silenceMaxMs = 2 * configuredTimings.electionTimeoutMs;
  return applicant !== undefined && now - applicant.seenAt < silenceMaxMs ? applicant : undefined;
}

/**
 * On the leader, lists the members that have returned without their data directory. The registered
 * directory must have been silent for a while, because a message from an earlier one may arrive late.
 */
export const listWipedMembers = (replica: Replica, now: MonotonicMs): Member[] =>
  (replica.config?.members ?? []).filter(({ id, directoryId }) => {
    const applicant = findApplicant(replica, id, now);
    if (applicant === undefined || directoryId === undefined) return false;
    const heardAt = replica.facts.get(id)?.writtenAt ?? Number.NEGATIVE_INFINITY;
    const isSilent = applicant.seenAt - heardAt > replica.timings.electionTimeoutMs;
    return applicant.directoryId !== directoryId && isSilent;
  });
