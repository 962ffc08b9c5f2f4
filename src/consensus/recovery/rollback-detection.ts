import { isNewer } from '../gossip/gossip.ts';
import { isDuplicateBoot } from '../state/incarnation.ts';
import type { Replica } from '../state/replica.ts';
import type { StepContext } from '../state/step-context.ts';
import type { Effect, Fact } from '../state/types.ts';

/*
 * Detects a data directory that was rolled back to an older copy. Such a server has lost votes and
 * could vote twice in one term. It finds out when peers send it their copy of its own fact.
 */

/** Whether a peer's copy of our fact is more recent than our data directory. */
export function provesRollback(replica: Replica, fact: Fact): boolean {
  const { identity, term, vote } = replica;
  const { sequence } = replica.ownFact;
  const { incarnation } = identity;
  if (isNewer(fact, { incarnation, sequence }) || isDuplicateBoot(fact.incarnation, incarnation))
    return true;
  // Restarts in isolation may have caught the incarnation up. But term and vote are persisted
  // before they are sent, so only a rollback can lose them.
  return fact.term > term || (fact.term === term && fact.vote !== undefined && fact.vote !== vote);
}

/**
 * Persists that the directory was rolled back. Each start increments the incarnation, so after a
 * few restarts the rollback would no longer be detectable. This is not an assertion, because it is
 * not a bug.
 */
export function markRolledBack(replica: Replica, step: StepContext): void {
  replica.isRolledBack = true;
  step.effects.push({ type: 'remember', what: { isOutdated: true } });
}

export const haltAfterRollback = ({ identity: { id } }: Replica): Effect => ({
  type: 'halt',
  reason:
    `the cluster knows a later boot of ${id} than its data directory does: the directory ` +
    'was restored from an older copy and has lost votes and entries. Replace the member ' +
    `(member replace ${id}) and start the server with an empty directory`,
});
