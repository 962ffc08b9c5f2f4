import { featureLevels } from '../../common/feature-levels.ts';
import { matchesStream, type StreamFilter } from '../../common/journal-filter.ts';
import { getJournalState } from '../../host/journal/journal-reader.ts';
import { findLoss } from '../../machines/journal/losses.ts';
import { eraseJournalCopies } from '../../machines/journal/trims.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import type { Coverage } from '../core/coverage.ts';
import { assertInvariant } from '../core/failure.ts';
import type { ModelJournalEntry, ModelTrim } from '../models/journal-data.ts';
import { getJournalData, isTrimmed } from '../models/journal-model.ts';
import type { StateChecker } from './state-checker.ts';

/** The readers come from this many of the latest entries, and of the latest removed ones. */
const samplesMax = 6;

/**
 * Checks after each removal that a reader fails if it lacks an entry, and succeeds if its streams
 * have never lost one. Both must also hold after one erasure and after two.
 */
export class LossChecker {
  readonly #model: StateChecker;
  #checkedCount = 0;
  /** The manual promises less for removals below the level of marks. */
  #isEstimated = false;

  constructor(model: StateChecker) {
    this.#model = model;
  }

  checkApplied(state: ReplicatedState, coverage: Coverage): void {
    const { level, appliedIndex } = state;
    const journal = getJournalState(state);
    this.#isEstimated ||= level < featureLevels.deletionMarks && journal.lastSeq > 0;
    if (this.#isEstimated || journal.removalCount <= this.#checkedCount) return;
    this.#checkedCount = journal.removalCount;
    const { firstSeq, expiredBefore, trims } = getJournalData(this.#model.at(appliedIndex));
    const firstKept = Math.max(firstSeq, expiredBefore);
    const entries = this.#model.journal.filter(({ seq }) => seq <= journal.lastSeq);
    const removed = entries.filter(entry => entry.seq < firstKept || isTrimmed(trims, entry));
    const erased = eraseJournalCopies(journal, featureLevels.exactErasure);
    const states = [journal, erased, eraseJournalCopies(erased, featureLevels.exactErasure)];
    if (erased.erasedMarks.length > 0) coverage.increment('readers checked after an erasure');
    for (const filter of listFilters([removed, entries].flatMap(list => list.slice(-samplesMax)))) {
      const last = removed.findLast(({ stream }) => matchesStream(filter, stream))?.seq;
      if (last === undefined && enclosesLostRange(filter, entries, trims)) continue;
      for (const [erasureCount, each] of states.entries()) {
        const loss = findLoss(each, { ...filter, from: last ?? 1 }, firstKept);
        assertInvariant(
          (loss === undefined) === (last === undefined),
          `at index ${appliedIndex} and after ${erasureCount} erasures, a reader of ${JSON.stringify(filter)} ` +
            (loss ? `has lost nothing, but ${loss.cause}` : `passes the removed entry ${last}`),
        );
      }
    }
  }
}

/** The state cannot know whether such a stream had entries in the range, as the manual says. */
function enclosesLostRange(
  filter: StreamFilter,
  entries: readonly ModelJournalEntry[],
  trims: readonly ModelTrim[],
): boolean {
  const own = entries.filter(({ stream }) => matchesStream(filter, stream));
  return [...Map.groupBy(own, ({ stream }) => stream).values()].some(list =>
    trims.some(
      ({ from = 0, before }) => (list[0]?.seq ?? 0) < from && (list.at(-1)?.seq ?? 0) >= before,
    ),
  );
}

/** Lists the entries' streams and their levels, with neighbours that never had an entry. */
const listFilters = (entries: readonly ModelJournalEntry[]): StreamFilter[] =>
  [...new Set(entries.flatMap(({ stream }) => stream ?? []))].flatMap(stream => [
    { stream },
    { stream: `${stream}~` },
    { prefix: `${stream}~/` },
    ...[...stream.matchAll(/\//g)].map(({ index }) => ({ prefix: stream.slice(0, index + 1) })),
  ]);
