import { isNewerFact } from '../gossip/gossip.ts';
import { isDuplicateBoot } from '../state/incarnation.ts';
import type { Replica } from '../state/replica.ts';
import type { StepContext } from '../state/step-context.ts';
import type { Effect, Fact } from '../state/types.ts';

/*
 * Detects a data directory that was rolled back to an older copy. Such a server has lost votes and
 * could vote twice in one term. It detects the rollback when a peer sends back state that the
 * server gossiped earlier but no longer has on disk.
 */

/** Whether a peer remembers a newer state of this server than our data directory contains. */
export function provesRollback(replica: Replica, fact: Fact): boolean {
  const { identity, term, vote } = replica;
  const { sequence } = replica.ownFact;
  const { incarnation } = identity;
  if (
    isNewerFact(fact, { incarnation, sequence }) ||
    isDuplicateBoot(fact.incarnation, incarnation)
  )
    return true;
  // The boot count alone can miss a rollback, because later restarts raise it again. Also compare
  // the term and vote: they are persisted before they are sent, so only a rollback can lose them.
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
