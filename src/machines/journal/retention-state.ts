import type { Codec, ValueOf, ValuesOf } from '../../common/codec/codec.ts';
import { count, fields, optional, text } from '../../common/codec/codecs.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { consumerNameMaxLength, type StreamFilter } from '../../common/journal-filter.ts';
import { persisted, persistedMap } from '../contract/machine.ts';
import { type GroupFloor, groupFloorCodec } from './groups.ts';
import { type SkippedRange, skipUnused } from './histories.ts';
import { streamFilterFields, streamNameCodec } from './streams.ts';

/* What the cluster has agreed about trimmed and expired entries. All of it is empty below level 16. */

/** A trim of streams, and the range of entries in which servers must look for its bytes. */
const trimCodec = fields({
  number: count(),
  ...streamFilterFields,
  first: count(),
  before: count(),
});
export type StreamTrim = ValueOf<typeof trimCodec>;

export const ruleCodec = fields({ prefix: streamNameCodec, maxAgeMs: count({ min: 1 }) });
export type RetentionRule = ValueOf<typeof ruleCodec>;

const ruleSizeCodec = fields({ prefix: streamNameCodec, maxBytes: count({ min: 1 }) });

/** Retention has hidden entries from `first` to `last` that the consumer had not processed. */
export const missedCodec = fields({
  name: text({ max: consumerNameMaxLength }),
  first: count(),
  last: count(),
});
type MissedEntries = ValueOf<typeof missedCodec>;

/** Widens a consumer's range of missed entries. A position of 0 accepts whatever is the oldest. */
export function addMissed(
  missed: PersistentMap<MissedEntries>,
  added: MissedEntries,
): PersistentMap<MissedEntries> {
  const { name, first, last } = added;
  if (first === 0 || first > last) return missed;
  const known = missed.get(name) ?? added;
  return missed.with(name, {
    name,
    first: Math.min(known.first, first),
    last: Math.max(known.last, last),
  });
}

/** A consumer, and the last of its entries that a trim hides. */
export const unreadCodec = fields({ name: text({ max: consumerNameMaxLength }), last: count() });
export type Unread = ValueOf<typeof unreadCodec>;

/** Entries whose times came from a wrong clock. They were appended no later than `wallMs`. */
export const redatedFields = { first: count(), last: count(), wallMs: count() };
export type RedatedRange = ValuesOf<typeof redatedFields>;

/** No entry in `[from, before)` passes the filter, so its readers can do without all of them. */
export const quietRangeCodec = fields({
  consumer: text({ max: consumerNameMaxLength }),
  ...streamFilterFields,
  from: count(),
  before: count(),
});
export type QuietRange = ValueOf<typeof quietRangeCodec>;

/** The deletions that preceded a consumer's start at the oldest entry. */
export const consumerStartCodec = fields({
  name: text({ max: consumerNameMaxLength }),
  /** The last removal whose deleted streams it does without. Undefined if it needs every entry. */
  asOf: optional(count()),
  /** No entry of those streams came after this one. */
  lastDeleted: count(),
});
export type ConsumerStart = ValueOf<typeof consumerStartCodec>;

export type RetentionState = {
  /** The latest trims of streams, numbered from 1. */
  readonly trims: readonly StreamTrim[];
  readonly rules: PersistentMap<RetentionRule>;
  /** The limits of a majority allow a server to drop the entries before this one. */
  readonly expiredBefore: number;
  readonly redated: readonly RedatedRange[];
  readonly quietRanges: PersistentMap<QuietRange>;
  /** The sizes of those rules that have one. This and the following fields need level 17. */
  readonly ruleSizes: PersistentMap<ValueOf<typeof ruleSizeCodec>>;
  /** Counts the changes of the rules. */
  readonly ruleVersion: number;
  /** Sorted by prefix. Empty until the first trim of a group. */
  readonly groupFloors: readonly GroupFloor[];
  readonly missed: PersistentMap<MissedEntries>;
};

export const createRetentionState = (): RetentionState => ({
  trims: [],
  rules: PersistentMap.empty(),
  expiredBefore: 1,
  redated: [],
  quietRanges: PersistentMap.empty(),
  ruleSizes: PersistentMap.empty(),
  ruleVersion: 0,
  groupFloors: [],
  missed: PersistentMap.empty(),
});

export const persistedList = <Row>(row: Codec<Row>) =>
  persisted({ row, capture: (rows: readonly Row[]) => rows, restore: rows => rows });

export const retentionSections = {
  trims: persistedList(trimCodec),
  rules: persistedMap(ruleCodec, ({ prefix }) => prefix),
  redated: persistedList(fields(redatedFields)),
  quietRanges: persistedMap(quietRangeCodec, ({ consumer }) => consumer),
  ruleSizes: persistedMap(ruleSizeCodec, ({ prefix }) => prefix),
  groupFloors: persistedList(groupFloorCodec),
  missed: persistedMap(missedCodec, ({ name }) => name),
};

/** Whether any entry may be hidden although older ones are retained. */
export const hasHoles = ({ trims, groupFloors }: RetentionState): boolean =>
  trims.length > 0 || groupFloors.length > 0;

export const countTrims = ({ trims }: Pick<RetentionState, 'trims'>): number =>
  trims.at(-1)?.number ?? 0;

/** Returns `from` if a reader misses nothing between there and `firstKept`, and else `firstKept`. */
export function findFirstKeptFor(
  journal: RetentionState & { readonly skipped: readonly SkippedRange[] },
  {
    stream,
    prefix,
    from,
    isDescending,
  }: StreamFilter & { readonly from: number; readonly isDescending?: boolean | undefined },
  firstKept: number,
): number {
  if (isDescending || from >= firstKept) return firstKept;
  const isQuiet = (range: QuietRange): boolean =>
    range.from <= from &&
    firstKept <= range.before &&
    range.stream === stream &&
    range.prefix === prefix;
  const missesNothing =
    skipUnused(journal, from) >= firstKept || journal.quietRanges.values().some(isQuiet);
  return missesNothing ? from : firstKept;
}
