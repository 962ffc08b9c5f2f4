import { count, flag, list, optional, text } from '../../common/codec/codecs.ts';
import { nodeEntriesMax } from '../../common/collections/btree-node.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { consumerNameMaxLength, type StreamFilter } from '../../common/journal-filter.ts';
import type { Steps } from '../../common/steps.ts';
import { quoteToken } from '../../common/tokenize.ts';
import { getState, type States } from '../contract/draft.ts';
import { query, stepwiseOperation } from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { needs } from '../contract/permission.ts';
import { remedy } from '../contract/when-full.ts';
import { beginTrim } from './begin-removal.ts';
import { shortenMarks } from './deletion-marks.ts';
import { eraseMarks } from './erased-marks.ts';
import { findFloor, fromFloorKey, toFloorKey } from './floors.ts';
import { countUsed, findSkipped, skipUnused } from './histories.ts';
import { advanceRemovals } from './removals.ts';
import { countTrims, quietRangeCodec, type StreamTrim } from './retention-state.ts';
import { fileReadRows } from './select.ts';
import { type JournalState, journalSlot } from './state.ts';
import {
  hasStreams,
  streamFilterFields,
  streamNameCodec,
  toNameRange,
  trimTable,
} from './streams.ts';

/* Trims hide entries at once. Each server then deletes them from its files. */

/** A server that has missed more trims than this searches its whole archive. */
export const listedTrimsMax = 1000;

export const adminRules = {
  permission: needs.admin,
  proposedBy: 'client',
  isAudited: true,
  whenFull: remedy,
  resultBytes: noResultBytes,
} as const;

/** Each removed stream had an entry in the trimmed range. The search can visit each page once. */
export function estimateTrim(
  trim: StreamFilter & { readonly before: number },
  states: States,
): number {
  const journal = getState(states, journalSlot);
  const first = Math.max(journal.firstSeq, journal.expiredBefore, findFloor(journal.floors, trim));
  const streamCount = trim.before > first ? journal.streams.estimateCount(toNameRange(trim)) : 0;
  return (
    1 +
    Math.min(streamCount, Math.max(0, trim.before - first)) +
    Math.floor(streamCount / nodeEntriesMax)
  );
}

/** Drops the entries before a sequence number. */
export const trim = stepwiseOperation({
  ...adminRules,
  code: 2,
  since: featureLevels.journalTrim,
  input: { before: count({ min: 1 }) },
  output: { trimmedCount: count(), firstKept: count(), lastSeq: count() },
  cost: estimateTrim,
  *apply(draft, input) {
    const state = beginTrim(draft, input);
    const before = toTrimEnd(state, input.before);
    const { firstSeq, lastSeq } = state;
    draft.require(before <= lastSeq + 1, `futureEntry ${lastSeq + 1}`);
    // The trim to `firstSeq` has already forgotten every stream that this one could.
    if (before <= firstSeq) return { trimmedCount: 0, firstKept: firstSeq, lastSeq };
    draft.set(journalSlot, { ...state, ...(yield* trimTable(state, before)), firstSeq: before });
    return { trimmedCount: countUsed(state, firstSeq, before - 1), firstKept: before, lastSeq };
  },
  text: ({ before }) => `TRIM ${before}`,
});

/** Moves a trim's end out of a skipped range, so that a reader can start at the first kept number. */
export const toTrimEnd = (journal: JournalState, before: number): number =>
  findSkipped(journal, before - 1) === undefined ? before : skipUnused(journal, before);

/** A name and a flag cannot express a missing or empty filter, which would widen a trim. */
type TrimTarget = { readonly name: string; readonly isPrefix: boolean };
const toFilter = ({ name, isPrefix }: TrimTarget) =>
  isPrefix ? { stream: undefined, prefix: name } : { stream: name, prefix: undefined };

/** Drops the entries before a sequence number from one stream, or from all with a prefix. */
export const trimStreams = stepwiseOperation({
  ...adminRules,
  code: 8,
  since: featureLevels.streamTrims,
  input: { name: streamNameCodec, isPrefix: flag, before: count({ min: 1 }) },
  output: {},
  cost: (target, states) => estimateTrim({ ...toFilter(target), before: target.before }, states),
  *apply(draft, { before, ...target }) {
    const state = beginTrim(draft, { ...toFilter(target), before });
    draft.require(before <= state.lastSeq + 1, `futureEntry ${state.lastSeq + 1}`);
    const trimmed = yield* trimByName(state, target, before);
    if (trimmed !== state) draft.set(journalSlot, trimmed);
    return {};
  },
  text: ({ name, isPrefix, before }) =>
    `${isPrefix ? 'TRIM_PREFIX' : 'TRIM_STREAM'} ${quoteToken(name)} ${before}`,
});

/** Hides the entries, and lists the trim for the purge. Returns `state` if nothing is left to hide. */
export function* trimByName(
  state: JournalState,
  target: TrimTarget,
  before: number,
): Steps<JournalState> {
  const filter = toFilter(target);
  const first = Math.max(state.firstSeq, findStreamStart(state, filter));
  if (before <= first) return state;
  const table = yield* trimTable(state, before, filter);
  const key = toFloorKey(filter);
  const floors = hasStreams(table, filter) ? table.floors.with(key, { key, before }) : table.floors;
  const last = (target.isPrefix ? undefined : state.streams.get(target.name)?.last) ?? before;
  const trims = listTrim(state, { ...filter, first, before: Math.min(before, last + 1) });
  return { ...state, ...table, floors, trims };
}

/** Returns the listed trims with one more. */
export const listTrim = (state: JournalState, trim: Omit<StreamTrim, 'number'>): StreamTrim[] => [
  ...state.trims.slice(1 - listedTrimsMax),
  { number: countTrims(state) + 1, ...trim },
];

/** Returns the number before which the streams of a filter have only entries that were trimmed by name. */
export function findStreamStart(journal: JournalState, filter: StreamFilter): number {
  const { streams, floors, lastSeq } = journal;
  if (filter.stream === undefined)
    return hasStreams(journal, filter) ? findFloor(floors, filter) : lastSeq + 1;
  const record = streams.get(filter.stream);
  return record === undefined ? lastSeq + 1 : Math.max(record.first, findFloor(floors, filter));
}

/** Removes the names of deleted streams, and the errors of consumers, which may quote an entry. */
export function eraseJournalCopies(journal: JournalState, level: number): JournalState {
  const isInUse = (key: string): boolean => hasStreams(journal, fromFloorKey(key));
  // Until the first numbered removal, the listed trims stand in for marks, and they lose their names.
  const erased =
    level >= featureLevels.exactErasure
      ? eraseMarks(advanceRemovals(journal, 0))
      : { ...journal, deletionMarks: shortenMarks(journal.deletionMarks, isInUse) };
  return {
    ...erased,
    consumerErrors: PersistentMap.empty(),
    trims: journal.trims.map(listed => ({ ...listed, stream: undefined, prefix: '' })),
  };
}

type TrimRange = StreamFilter & {
  readonly [Bound in 'before' | 'olderThanMs']?: number | undefined;
};

/** Returns the stream of a trim that has no bound, and so deletes it. */
export const findDeletedStream = ({
  stream,
  before,
  olderThanMs,
}: TrimRange): string | undefined => ((before ?? olderThanMs) === undefined ? stream : undefined);

/** Describes what a trim would remove. The server reads its files, so there is no `execute`. */
export const planTrimQuery = query({
  input: { ...streamFilterFields, before: optional(count()), olderThanMs: optional(count()) },
  output: {
    before: count(),
    entryCount: count(),
    /** The streams that the counted entries belong to, if the trim has a filter. */
    streamCount: optional(count()),
    /** Whether the count stopped at its limit. */
    hasMore: flag,
    /** The consumers that have yet to process one of the entries. */
    consumers: list(text({ max: consumerNameMaxLength })),
    /** Must be stored before the trim, or it overtakes consumers that miss nothing. */
    quietRanges: list(quietRangeCodec),
    firstSeq: count(),
    lastSeq: count(),
  },
  permission: range => {
    const stream = findDeletedStream(range);
    return stream === undefined ? needs.admin() : needs.stream('delete', stream);
  },
  cost: () => fileReadRows,
});
