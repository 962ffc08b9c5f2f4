import { featureLevels } from '../../common/feature-levels.ts';
import { type BatchSelection, isFiltered, type StreamFilter } from '../../common/journal-filter.ts';
import type { SeqRange } from '../../common/seq-range.ts';
import type { ArchivedBatch } from '../../formats/journal-batch.ts';
import { toFloorKey } from '../../machines/journal/floors.ts';
import { findGroup } from '../../machines/journal/groups.ts';
import { skipQuietRange } from '../../machines/journal/overtaking.ts';
import type { QuietRange, Unread } from '../../machines/journal/retention-state.ts';
import type { JournalState } from '../../machines/journal/state.ts';
import { toNameRange } from '../../machines/journal/streams.ts';
import {
  firstRetainedSeq,
  getJournalState,
  ifUnreadable,
  type JournalSources,
} from '../journal/journal-reader.ts';
import { findEntry, narrowToStream, selectBatches } from '../journal/journal-selection.ts';
import { isOvertakenHere } from './overtaken-consumers.ts';

/* Before a removal, the leader searches its files for the entries that consumers have yet to read. */

type Removal = StreamFilter & { readonly before: number };

/** Returns the names of the consumers that must move on before a trim. */
export async function listNeedingConsumers(
  sources: JournalSources,
  trim: Removal,
): Promise<string[]> {
  const journal = getJournalState(sources.state);
  const lastSeq = Math.min(journal.lastSeq, trim.before - 1);
  const names: string[] = [];
  for (const consumer of journal.consumers.values()) {
    const shared = intersect(consumer, trim);
    if (shared === undefined) continue;
    // A floor does not tell which entries it hides, so all of the consumer's must lie beyond it.
    const { stream, prefix } = mayShorten(journal, shared, trim.before) ? consumer : shared;
    const unread = { stream, prefix, firstSeq: consumer.next, lastSeq };
    if ((await findEntry(sources, unread).catch(ifUnreadable(0))) !== undefined)
      names.push(consumer.name);
  }
  return names;
}

/** Whether a stream may have entries on both sides of `before`. */
function mayShorten({ streams, lastSeq }: JournalState, filter: StreamFilter, before: number) {
  const last = filter.stream === undefined ? lastSeq : (streams.get(filter.stream)?.last ?? 0);
  return before <= last && streams.hasBegunBefore(toNameRange(filter), before);
}

/** Finds, for each consumer that stands before the end of a removal, how far it has no entries. */
export async function findQuietRanges(
  sources: JournalSources,
  removal: Removal,
): Promise<QuietRange[]> {
  const journal = getJournalState(sources.state);
  const { lastSeq } = journal;
  const ranges: QuietRange[] = [];
  for (const consumer of journal.consumers.values()) {
    const { name, stream, prefix, next: from } = consumer;
    const knownEnd = skipQuietRange(journal, consumer);
    // This removal ends the exemption of such a consumer from the floors of earlier ones.
    const isExempt = !recordsMissed(sources) && !journal.consumerStarts.has(name);
    const isConcerned = knownEnd < removal.before && intersect(consumer, removal) !== undefined;
    if (from === 0 || !isFiltered(consumer) || !(isExempt || isConcerned)) continue;
    const unread = { stream, prefix, firstSeq: knownEnd, lastSeq };
    const before = (await findEntry(sources, unread).catch(ifUnreadable(from))) ?? lastSeq + 1;
    // The search does not see an entry that was removed before it ended.
    if (before > knownEnd && !isOvertakenHere(sources, consumer))
      ranges.push({ consumer: name, stream, prefix, from, before });
  }
  return ranges;
}

/** Whether the feature level is still one at which the trim of a group records the missed entries. */
const recordsMissed = ({ state }: JournalSources): boolean =>
  state.level < featureLevels.sparedConsumers;

/** Finds each consumer's last unread entry within a range of a group, if the level records that. */
export async function listUnread(
  sources: JournalSources,
  group: string,
  range: SeqRange,
): Promise<Unread[]> {
  if (!recordsMissed(sources)) return [];
  const { consumers, rules } = getJournalState(sources.state);
  const isInGroup = ({ stream }: ArchivedBatch): boolean =>
    findGroup(rules.values(), stream) === group;
  async function findLast(selection: BatchSelection): Promise<number | undefined> {
    const firstSeq = Math.max(selection.firstSeq, range.firstSeq, firstRetainedSeq(sources));
    const unread = narrowToStream(sources, { ...selection, firstSeq, isDescending: true });
    for await (const batches of selectBatches(sources, unread)) {
      const batch = batches.find(isInGroup);
      if (batch !== undefined) return Math.min(range.lastSeq, batch.firstSeq + batch.count - 1);
    }
    return undefined;
  }
  const found: Unread[] = [];
  for (const consumer of consumers.values()) {
    const shared = consumer.next > 0 && intersect(consumer, { prefix: group || undefined });
    const selection = shared && { ...shared, firstSeq: consumer.next, lastSeq: range.lastSeq };
    const last = selection && (await findLast(selection).catch(ifUnreadable(range.lastSeq)));
    if (last) found.push({ name: consumer.name, last });
  }
  return found;
}

/** Returns the narrower of two filters, unless they exclude each other. */
function intersect(first: StreamFilter, second: StreamFilter): StreamFilter | undefined {
  const [wider, narrower] = contains(second, first) ? [second, first] : [first, second];
  const { stream, prefix } = narrower;
  return contains(wider, narrower) ? { stream, prefix } : undefined;
}

const contains = (outer: StreamFilter, inner: StreamFilter): boolean =>
  toFloorKey(inner).startsWith(toFloorKey(outer));
