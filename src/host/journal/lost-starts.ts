import type { BatchSelection, JournalFilter } from '../../common/journal-filter.ts';
import { listStepsAcross } from '../../machines/journal/clock-steps.ts';
import { findShortenedStream, hasLostStart } from '../../machines/journal/losses.ts';
import { listLostFor } from '../../machines/journal/lost-ranges.ts';
import type { JournalState } from '../../machines/journal/state.ts';
import { getJournalState, ifUnreadable, type JournalSources } from './journal-reader.ts';
import { findEntry } from './journal-selection.ts';

/* Decides whether a page is truncated. "Lost starts" in docs/internals/journal.md has the argument. */

type SeqRange = Pick<BatchSelection, 'firstSeq' | 'lastSeq'>;

export type PageOutline = {
  /** The streams of the page's entries. */
  readonly streams: readonly (string | undefined)[];
  readonly next: number | undefined;
};

type Plan = { readonly journal: JournalState; readonly firstKept: number };
type Request = Omit<BatchSelection, keyof SeqRange> & {
  readonly from: number;
  readonly limit: number;
  readonly throughSeq: number;
};

/** `stream` is one that may lack entries, if any is known. The range is one that was declared lost. */
type Truncation = { readonly stream: string | undefined } & (
  | SeqRange
  | { readonly firstSeq?: never }
);

/** Returns undefined unless a page is truncated. */
export async function findTruncation(
  sources: JournalSources,
  plan: Plan,
  request: Request,
  page: PageOutline,
): Promise<Truncation | undefined> {
  const stream = await findTruncatedStream(sources, plan, request, page);
  if (stream !== undefined) return { stream };
  if (plan.journal.lostRanges.length === 0) return undefined;
  const { from, limit, throughSeq, sinceMs, untilMs } = request;
  const next = limit > 0 ? page.next : undefined;
  const range = request.isDescending
    ? { firstSeq: (next ?? 0) + 1, lastSeq: from }
    : { firstSeq: from, lastSeq: (next ?? throughSeq + 1) - 1 };
  const [lost] = listLostFor(plan.journal, request, range);
  if (lost === undefined || (sinceMs ?? untilMs) === undefined) return lost;
  const [inPeriod] = listLostFor(
    plan.journal,
    request,
    await narrowToPeriod(sources, request, range),
  );
  return inPeriod;
}

/** Returns a stream whose lost first entries concern a page, if there is one. */
async function findTruncatedStream(
  sources: JournalSources,
  { journal, firstKept }: Plan,
  request: Request,
  page: PageOutline,
): Promise<string | undefined> {
  if (firstKept === 1 && journal.floors.size + journal.groupFloors.length === 0) return undefined;
  const { stream, from, throughSeq, sinceMs, untilMs } = request;
  const range = request.isDescending
    ? { firstSeq: (page.next ?? 0) + 1, lastSeq: from }
    : { firstSeq: from, lastSeq: throughSeq };
  const shortened = findShortenedStream(journal, request, range, firstKept);
  if (sinceMs === undefined && untilMs === undefined)
    return (
      shortened ??
      [...new Set(stream === undefined ? page.streams : [stream])].find(
        name => name !== undefined && hasLostStart(journal, name, firstKept),
      )
    );
  if (shortened === undefined) return undefined;
  const overlap = await narrowToPeriod(sources, request, range);
  return findShortenedStream(journal, request, overlap, firstKept);
}

async function narrowToPeriod(
  sources: JournalSources,
  request: Request,
  range: SeqRange,
): Promise<SeqRange> {
  const period = await findPeriod(sources, request, request.throughSeq).catch(ifUnreadable(range));
  return {
    firstSeq: Math.max(range.firstSeq, period.firstSeq),
    lastSeq: Math.min(range.lastSeq, period.lastSeq),
  };
}

/**
 * Returns the numbers that a removed entry of a period can have. Its time is gone with it, so the
 * remaining entries of all streams bound the range.
 */
async function findPeriod(
  sources: JournalSources,
  { sinceMs, untilMs }: JournalFilter,
  endSeq: number,
): Promise<SeqRange> {
  const find = (selection: Partial<BatchSelection>) =>
    findEntry(sources, { firstSeq: 1, lastSeq: endSeq, ...selection });
  const { clockSteps } = getJournalState(sources.state);
  let [firstSeq, lastSeq] = [1, endSeq];
  // If a clock was set back, only an entry beyond all such steps bounds the period.
  if (sinceMs !== undefined) {
    const step = listStepsAcross(clockSteps, sinceMs).at(0);
    const first = Math.min((await find({ sinceMs })) ?? endSeq + 1, step?.first ?? Infinity);
    firstSeq =
      ((await find({ untilMs: sinceMs, lastSeq: first - 1, isDescending: true })) ?? 0) + 1;
  }
  if (untilMs !== undefined) {
    const step = listStepsAcross(clockSteps, untilMs).at(-1);
    const last = Math.max((await find({ untilMs, isDescending: true })) ?? 0, step?.last ?? 0);
    lastSeq = ((await find({ sinceMs: untilMs, firstSeq: last + 1 })) ?? endSeq + 1) - 1;
  }
  return { firstSeq, lastSeq };
}
