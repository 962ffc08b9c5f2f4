import type { ByteString } from '../../common/codec/byte-string.ts';
import { count, flag, list, optional, word } from '../../common/codec/codecs.ts';
import { mebibyte } from '../../common/types.ts';
import { QueryRefused, type QueryView, query } from '../contract/machine.ts';
import { boundShape, type Item, itemOf, itemShape, revisionShape } from './item.ts';
import { storedKeyShape } from './migrated-key.ts';
import { rangeText } from './operation-text.ts';
import type { KeyRecord } from './record.ts';
import { type KeyRange, rangeOf } from './reserved.ts';
import { countIn, type FoundKey, keysIn, newestBackwards } from './select.ts';
import { type KeysState, newestRevision, oldestRevision } from './state.ts';

/** A page ends once it reaches this size, so a single larger value can still be read. */
const pageMaxBytes = 4 * mebibyte;
const pageMaxKeys = 10_000;
const itemOverheadBytes = 64;
/** Maximum keys scanned per page, including those that are filtered out or read for sorting. */
const lookedAtMax = 100_000;

/** Inclusive revision bounds. An upper bound of 0 means unbounded. */
const filters = {
  createdFrom: revisionShape,
  createdThrough: revisionShape,
  modifiedFrom: revisionShape,
  modifiedThrough: revisionShape,
};
type SortField = 'key' | 'version' | 'createRevision' | 'modRevision' | 'value';
type Order = { readonly sort: SortField; readonly isDescending: boolean };
type Filter = { readonly [Name in keyof typeof filters]: number };
type Page = { readonly items: Item[]; readonly next: ByteString | undefined; isMore: boolean };

/** Reads a key range at the latest revision or at a retained older one. */
export const range = query({
  takes: {
    start: boundShape,
    end: boundShape,
    limit: count({ min: 1, max: pageMaxKeys }),
    /** The revision to read at, or 0 for the latest. */
    revision: revisionShape,
    withValues: flag,
    /** Whether to return only the number of keys. */
    countOnly: flag,
    sort: word<SortField>('key', 'version', 'createRevision', 'modRevision', 'value'),
    isDescending: flag,
    ...filters,
  },
  gives: {
    items: list(itemShape),
    /** Start key of the next page. Set only when sorting by key in ascending order. */
    next: optional(storedKeyShape),
    /** Whether the result was truncated. */
    isMore: flag,
    /** Number of keys in the whole range, ignoring the limit and the filters. */
    count: count(),
    revision: revisionShape,
    oldest: revisionShape,
  },
  text: rangeText,
  answer: (state: KeysState, wanted, view) => {
    const newest = newestRevision(state);
    const oldest = oldestRevision(state);
    const revision = wanted.revision === 0 ? newest : wanted.revision;
    demandKept(state, revision);
    const within = rangeOf(wanted);
    const all = countIn(state, within, revision);
    const { sort, isDescending } = wanted;
    const { items, next, isMore } = wanted.countOnly
      ? { items: [], next: undefined, isMore: false }
      : pageOf(found(state, within, { sort, isDescending, revision, count: all }), wanted, view);
    return { items, next, isMore, count: all, revision, oldest };
  },
});

function demandKept(state: KeysState, revision: number): void {
  const newest = newestRevision(state);
  const oldest = oldestRevision(state);
  if (revision > newest) {
    const detail = `revision ${revision} does not exist yet; the newest is ${newest}`;
    throw new QueryRefused('future', detail);
  }
  if (revision < oldest) {
    const detail = `revision ${revision} has been compacted; the oldest is ${oldest}`;
    throw new QueryRefused('forgotten', detail, oldest);
  }
}

/** Returns the keys of a range in the requested order. */
function found(
  state: KeysState,
  within: KeyRange,
  { sort, isDescending, revision, count }: Order & { readonly revision: number; count: number },
): Iterable<FoundKey> {
  if (sort === 'key' && !isDescending) return keysIn(state, within, revision);
  const isNewest = revision === newestRevision(state);
  if (sort === 'key' && isNewest) return newestBackwards(state, within);
  if (count > lookedAtMax) {
    const detail = `${count} keys are too many to sort; the limit is ${lookedAtMax}`;
    throw new QueryRefused('tooLarge', detail);
  }
  const sign = isDescending ? -1 : 1;
  const isKey = sort === 'key';
  const rank = ([key, record]: FoundKey): string | number => (isKey ? key : record[sort]);
  // The sort is stable, so ties stay in key order.
  return [...keysIn(state, within, revision)].sort((a, b) => sign * compared(rank(a), rank(b)));
}

const compared = (a: string | number, b: string | number): number => (a === b ? 0 : a < b ? -1 : 1);

function pageOf(
  keys: Iterable<FoundKey>,
  wanted: Filter & Order & { readonly limit: number; readonly withValues: boolean },
  view: QueryView,
): Page {
  const items: Item[] = [];
  const hasNext = wanted.sort === 'key' && !wanted.isDescending;
  let bytes = 0;
  let looked = 0;
  for (const [key, record] of keys) {
    const isPassing = passes(record, wanted);
    const isFull = isPassing && (items.length >= wanted.limit || bytes >= pageMaxBytes);
    if (isFull || looked >= lookedAtMax) {
      return { items, next: hasNext ? key : undefined, isMore: true };
    }
    looked += 1;
    if (!isPassing) continue;
    const withValue = wanted.withValues;
    items.push(itemOf(key, record, { withValue, ttlMs: ttlOf(record, view) }));
    bytes += key.length + itemOverheadBytes + (withValue ? record.value.length : 0);
  }
  return { items, next: undefined, isMore: false };
}

export const ttlOf = ({ lease }: KeyRecord, view: QueryView): number | undefined =>
  lease === 0 ? undefined : view.leaseRemainingMs(lease);

const passes = (
  { createRevision, modRevision }: KeyRecord,
  { createdFrom, createdThrough, modifiedFrom, modifiedThrough }: Filter,
): boolean =>
  createRevision >= createdFrom &&
  modRevision >= modifiedFrom &&
  (createdThrough === 0 || createRevision <= createdThrough) &&
  (modifiedThrough === 0 || modRevision <= modifiedThrough);
