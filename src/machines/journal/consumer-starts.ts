import { countRemovals } from './removals.ts';
import type { ConsumerStart } from './retention-state.ts';
import type { Consumer, JournalState } from './state.ts';

/* A consumer that begins at the oldest entry does without the streams that were deleted before. */

/** A consumer from below the level `sparedConsumers` has no record. It lacks only what `missed` says. */
export function getStart(journal: JournalState, { name, next }: Consumer): ConsumerStart {
  const recorded = journal.consumerStarts.get(name);
  if (recorded !== undefined) return recorded;
  const hasMissed = next > 0 && next <= (journal.missed.get(name)?.last ?? 0);
  return { name, asOf: hasMissed ? undefined : countRemovals(journal), lastDeleted: 0 };
}
