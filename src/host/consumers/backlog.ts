import { exactLagMax } from '../../common/consumer-limits.ts';
import { isFiltered } from '../../common/journal-filter.ts';
import { isHole } from '../../formats/journal-batch.ts';
import { countUsed } from '../../machines/journal/histories.ts';
import type { Consumer } from '../../machines/journal/state.ts';
import { readPage } from '../journal/journal-page.ts';
import { getJournalState, type JournalSources } from '../journal/journal-reader.ts';
import { maySelectAny, narrowToStream } from '../journal/journal-selection.ts';

/** The entries that wait for a consumer at one position. */
export type Backlog = {
  readonly first: { readonly seq: number; readonly wallMs?: number | undefined } | undefined;
  /** The number of waiting entries before `countedBefore`. */
  readonly count: number;
  readonly countedBefore: number;
};

export const createBacklog = ({ next }: Consumer): Backlog => ({
  first: undefined,
  count: 0,
  countedBefore: next || 1,
});

/** Finds the first waiting entry. It reads a known one again, because a trim may have removed it. */
export async function findFirst(
  sources: JournalSources,
  consumer: Consumer,
  known: Backlog,
): Promise<Backlog> {
  const from = known.first?.seq ?? known.countedBefore;
  const { entries, next } = await readEntries(sources, consumer, from, 1);
  const [entry] = entries;
  if (entry !== undefined && entry.seq === known.first?.seq) return known;
  const first = entry && { seq: entry.seq, wallMs: entry.wallMs };
  return { first, count: entries.length, countedBefore: next };
}

/** Continues the count of a backlog. */
export async function countFurther(
  sources: JournalSources,
  consumer: Consumer,
  known: Backlog,
): Promise<Backlog> {
  const limit = exactLagMax - known.count;
  if (known.first === undefined || limit === 0 || !isFiltered(consumer)) return known;
  const { entries, next } = await readEntries(sources, consumer, known.countedBefore, limit);
  return { ...known, count: known.count + entries.length, countedBefore: next };
}

/** Returns the counted entries, plus all later ones that may pass the filter. */
export function estimateLag(
  sources: JournalSources,
  { stream, prefix }: Consumer,
  { count, countedBefore: firstSeq }: Backlog,
): number {
  const journal = getJournalState(sources.state);
  const { lastSeq } = journal;
  const rest = narrowToStream(sources, { stream, prefix, firstSeq, lastSeq });
  const hasMore = rest.firstSeq <= rest.lastSeq && maySelectAny(sources, rest);
  return count + (hasMore ? countUsed(journal, rest.firstSeq, rest.lastSeq) : 0);
}

async function readEntries(
  sources: JournalSources,
  { stream, prefix }: Consumer,
  from: number,
  limit: number,
) {
  const { lastSeq } = getJournalState(sources.state);
  if (from > lastSeq || !maySelectAny(sources, { stream, prefix, firstSeq: from, lastSeq }))
    return { entries: [], next: lastSeq + 1 };
  const page = await readPage(sources, { stream, prefix, from, limit, throughSeq: lastSeq });
  return { entries: page.entries.filter(entry => !isHole(entry)), next: page.next ?? lastSeq + 1 };
}
