import { featureLevels } from '../../common/feature-levels.ts';
import type { StreamFilter } from '../../common/journal-filter.ts';
import type { Draft } from '../contract/draft.ts';
import { getStart } from './consumer-starts.ts';
import { toFloorKey } from './floors.ts';
import { isOvertakenIn } from './overtaking.ts';
import { advanceRemovals, countRemovals } from './removals.ts';
import { type Consumer, type JournalState, journalSlot } from './state.ts';

/** It is far below `exactMarksMin`, so a consumer has accepted a mark before that is merged. */
const removalsPerRenewal = 100;

/**
 * Returns the state on which an operation that removes entries must build. `mayLose` selects the
 * consumers from which the operation could take an entry.
 */
export function beginRemoval(draft: Draft, mayLose: (consumer: Consumer) => boolean): JournalState {
  const earlier = draft.get(journalSlot);
  if (draft.level < featureLevels.deletionMarks) return earlier;
  const count = countRemovals(earlier) + 1;
  const journal = count % removalsPerRenewal === 0 ? renewStarts(earlier) : earlier;
  return advanceRemovals(recordStarts(journal, mayLose), count);
}

/** Like `beginRemoval`, for the entries of a filter before a number. */
export function beginTrim(
  draft: Draft,
  trim: StreamFilter & { readonly before: number },
): JournalState {
  const key = toFloorKey(trim);
  return beginRemoval(draft, consumer => {
    if (draft.level < featureLevels.unaffectedConsumers) return true;
    const own = toFloorKey(consumer);
    return consumer.next < trim.before && (own.startsWith(key) || key.startsWith(own));
  });
}

/** An old consumer needs its record before the first removal that `missed` does not cover. */
function recordStarts(
  journal: JournalState,
  mayLose: (consumer: Consumer) => boolean,
): JournalState {
  let { consumerStarts } = journal;
  if (consumerStarts.size === journal.consumers.size) return journal;
  for (const consumer of journal.consumers.values().filter(mayLose))
    consumerStarts = consumerStarts.with(consumer.name, getStart(journal, consumer));
  return { ...journal, consumerStarts };
}

/**
 * Lets each consumer that lacks nothing accept the removals so far. An idle consumer's position
 * stays behind, so the merged marks of other streams would otherwise overtake it.
 */
function renewStarts(journal: JournalState): JournalState {
  let { consumerStarts } = journal;
  for (const consumer of journal.consumers.values()) {
    const start = consumerStarts.get(consumer.name);
    if (start !== undefined && !isOvertakenIn(journal, consumer))
      consumerStarts = consumerStarts.with(start.name, { ...start, asOf: countRemovals(journal) });
  }
  return { ...journal, consumerStarts };
}
