import { featureLevels } from '../../common/feature-levels.ts';
import { type BatchSelection, isFiltered, type StreamFilter } from '../../common/journal-filter.ts';
import { mebibyte } from '../../common/types.ts';
import { toFloorKey } from '../../machines/journal/floors.ts';
import { findFirstKeptFor, type QuietRange } from '../../machines/journal/retention-state.ts';
import type { QueryFields, QueryResult } from '../../machines/runtime/registry.ts';
import {
  firstRetainedSeq,
  getJournalState,
  ifUnreadable,
  type JournalSources,
} from '../journal/journal-reader.ts';
import {
  findEntry,
  firstSelectableSeq,
  narrowToStream,
  selectBatches,
} from '../journal/journal-selection.ts';
import type { EntryDates } from './entry-dates.ts';
import { findAgeLimit } from './journal-limits.ts';

/** The count of a trim's entries ends at these limits, so that a huge trim starts quickly too. */
const countMaxBatches = 100_000;
const countMaxBytes = 64 * mebibyte;

/** Answers the query `journal.planTrim`. */
export async function planTrim(
  sources: JournalSources,
  dates: Pick<EntryDates, 'require'>,
  { olderThanMs, before: requested, ...filter }: QueryFields<'journal.planTrim'>,
): Promise<QueryResult<'journal.planTrim'>> {
  const ageLimit =
    olderThanMs && (await findAgeLimit(sources, await dates.require(), olderThanMs, filter));
  const { firstSeq, lastSeq } = getJournalState(sources.state);
  const before = ageLimit || (requested ?? lastSeq + 1);
  const selection = narrowToStream(sources, {
    ...filter,
    firstSeq: firstRetainedSeq(sources),
    lastSeq: Math.min(lastSeq, before - 1),
  });
  const plan = {
    before,
    firstSeq,
    lastSeq,
    consumers: await listNeedingConsumers(sources, selection),
  };
  if (isFiltered(filter))
    return { ...plan, ...(await countEntries(sources, selection)), quietRanges: [] };
  const quietRanges = await findQuietRanges(sources, before);
  return {
    ...plan,
    entryCount: Math.max(0, before - firstSeq),
    streamCount: undefined,
    hasMore: false,
    quietRanges,
  };
}

async function countEntries(sources: JournalSources, selection: BatchSelection) {
  let [entryCount, batchCount, sizeBytes] = [0, 0, 0];
  const streams = new Set<string | undefined>();
  try {
    for await (const batches of selectBatches(sources, selection))
      for (const { firstSeq, count, data, stream } of batches) {
        if (batchCount >= countMaxBatches || sizeBytes >= countMaxBytes)
          return { entryCount, streamCount: streams.size, hasMore: true };
        entryCount +=
          Math.min(firstSeq + count, selection.lastSeq + 1) -
          Math.max(firstSeq, selection.firstSeq);
        streams.add(stream);
        batchCount += 1;
        sizeBytes += data.length;
      }
    return { entryCount, streamCount: streams.size, hasMore: false };
  } catch (error) {
    return ifUnreadable({ entryCount, streamCount: streams.size, hasMore: true })(error);
  }
}

async function listNeedingConsumers(
  sources: JournalSources,
  trim: BatchSelection,
): Promise<string[]> {
  const names: string[] = [];
  for (const consumer of getJournalState(sources.state).consumers.values()) {
    const [wider, narrower] = contains(trim, consumer) ? [trim, consumer] : [consumer, trim];
    if (!contains(wider, narrower)) continue;
    const { stream, prefix } = narrower;
    const unread = { stream, prefix, firstSeq: consumer.next, lastSeq: trim.lastSeq };
    if ((await findEntry(sources, unread).catch(ifUnreadable(0))) !== undefined)
      names.push(consumer.name);
  }
  return names;
}

const contains = (outer: StreamFilter, inner: StreamFilter): boolean =>
  toFloorKey(inner).startsWith(toFloorKey(outer));

/** Finds the consumers that stand before `before`, but need none of the entries up to there. */
export async function findQuietRanges(
  sources: JournalSources,
  before: number,
): Promise<QuietRange[]> {
  if (sources.state.level < featureLevels.streamTrims) return [];
  const journal = getJournalState(sources.state);
  const { consumers, lastSeq } = journal;
  const ranges: QuietRange[] = [];
  for (const { name: consumer, stream, prefix, next: from } of consumers.values()) {
    const reader = { stream, prefix, from };
    const missesNothing = (firstKept: number): boolean =>
      findFirstKeptFor(journal, reader, firstKept) <= from;
    if (!isFiltered(reader) || !missesNothing(firstSelectableSeq(sources, reader))) continue;
    if (
      from >= before ||
      (missesNothing(before) && (journal.quietRanges.get(consumer)?.before ?? 0) >= before)
    )
      continue;
    const unread = { stream, prefix, firstSeq: from, lastSeq };
    const end = (await findEntry(sources, unread).catch(ifUnreadable(from))) ?? lastSeq + 1;
    if (end >= before) ranges.push({ consumer, ...reader, before: end });
  }
  return ranges;
}
