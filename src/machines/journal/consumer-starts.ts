import type { PersistentMap } from '../../common/collections/persistent-map.ts';
import { type ConsumerStart, countTrims } from './retention-state.ts';
import type { Consumer, JournalState } from './state.ts';

/* A consumer that begins at the oldest entry does without the streams that were deleted before. */

/** A consumer from below the level `sparedConsumers` has no record. It lacks only what `missed` says. */
export function getStart(journal: JournalState, { name, next }: Consumer): ConsumerStart {
  const recorded = journal.consumerStarts.get(name);
  if (recorded !== undefined) return recorded;
  const hasMissed = next > 0 && next <= (journal.missed.get(name)?.last ?? 0);
  return { name, asOf: hasMissed ? undefined : countTrims(journal), lastDeleted: 0 };
}

/** Gives each consumer a record. That must precede the first removal that `missed` does not cover. */
export const recordStarts = (journal: JournalState): PersistentMap<ConsumerStart> =>
  journal.consumers
    .values()
    .reduce(
      (starts, consumer) => starts.with(consumer.name, getStart(journal, consumer)),
      journal.consumerStarts,
    );
