import type { ByteString } from '../../common/codec/byte-string.ts';
import { count, enumeration, flag, list, optional } from '../../common/codec/codecs.ts';
import { sortLazily } from '../../common/collections/sort-lazily.ts';
import { collectRows, rowsPerStep, type Steps } from '../../common/steps.ts';
import { mebibyte } from '../../common/types.ts';
import { type QueryContext, QueryRefused, stepwiseQuery } from '../contract/machine.ts';
import { type Item, itemCodec, rangeBoundCodec, revisionCodec, toItem } from './item.ts';
import { storedKeyCodec } from './migrated-key.ts';
import { formatRange } from './operation-text.ts';
import { needsRangeRead } from './permissions.ts';
import type { KeyRecord } from './record.ts';
import { type KeyBounds, type KeyRange, toKeyRange } from './reserved.ts';
import {
  countKeys,
  findKey,
  isSingleKeyRange,
  type KeyEntry,
  scanKeys,
  scanLatestReversed,
} from './select.ts';
import { type KeysState, newestRevision, oldestRevision } from './state.ts';

/** A page ends once it reaches this size, so a single larger value can still be read. */
const pageMaxBytes = 4 * mebibyte;
const pageMaxKeys = 10_000;
const itemOverheadBytes = 64;
/** Maximum keys scanned per page, including those that are filtered out or read for sorting. */
const scannedKeysMax = 100_000;

/** Inclusive revision bounds. An upper bound of 0 means unbounded. */
const revisionFilterFields = {
  createdFrom: revisionCodec,
  createdThrough: revisionCodec,
  modifiedFrom: revisionCodec,
  modifiedThrough: revisionCodec,
};
type SortField = 'key' | 'version' | 'createRevision' | 'modRevision' | 'value';
export type SortOrder = { readonly sort: SortField; readonly isDescending: boolean };
export type RevisionFilter = { readonly [Name in keyof typeof revisionFilterFields]: number };
type Page = { readonly items: Item[]; readonly next: ByteString | undefined; isMore: boolean };

/** Reads a key range at the latest revision or at a retained older one. */
export const rangeQuery = stepwiseQuery({
  input: {
    start: rangeBoundCodec,
    end: rangeBoundCodec,
    limit: count({ min: 1, max: pageMaxKeys }),
    /** The revision to read at, or 0 for the latest. */
    revision: revisionCodec,
    withValues: flag,
    /** Whether to return only the number of keys. */
    countOnly: flag,
    sort: enumeration<SortField>('key', 'version', 'createRevision', 'modRevision', 'value'),
    isDescending: flag,
    ...revisionFilterFields,
  },
  output: {
    items: list(itemCodec),
    /** Start key of the next page. Set only when sorting by key in ascending order. */
    next: optional(storedKeyCodec),
    /** Whether the result was truncated. */
    isMore: flag,
    /** Number of keys in the whole range, ignoring the limit and the filters. */
    count: count(),
    revision: revisionCodec,
    oldest: revisionCodec,
  },
  permission: needsRangeRead,
  text: formatRange,
  cost: (state: KeysState, request) => estimateRows(state, request),
  *execute(state: KeysState, request, queryContext) {
    const latestRevision = newestRevision(state);
    const oldestRetainedRevision = oldestRevision(state);
    const revision = request.revision === 0 ? latestRevision : request.revision;
    requireRetained(state, revision);
    const keyRange = toKeyRange(request);
    if (isSingleKeyRange(keyRange) && !request.countOnly) {
      const record = findKey(state, keyRange.start, revision);
      const items =
        record === undefined || !matchesFilter(record, request)
          ? []
          : [toPageItem(keyRange.start, record, request, queryContext)];
      const count = record === undefined ? 0 : 1;
      return {
        items,
        next: undefined,
        isMore: false,
        count,
        revision,
        oldest: oldestRetainedRevision,
      };
    }
    const keyCount = countKeys(state, keyRange, revision);
    const { sort, isDescending } = request;
    const { items, next, isMore } = request.countOnly
      ? { items: [], next: undefined, isMore: false }
      : yield* buildPage(
          yield* sortKeys(
            state,
            keyRange,
            { sort, isDescending, revision, count: keyCount },
            request,
          ),
          request,
          queryContext,
        );
    return { items, next, isMore, count: keyCount, revision, oldest: oldestRetainedRevision };
  },
});

type RangeRequest = KeyBounds &
  RevisionFilter &
  SortOrder & { readonly limit: number; readonly revision: number; readonly countOnly: boolean };

export function estimateRows(
  state: KeysState,
  request: Pick<RangeRequest, 'start' | 'end' | 'revision' | 'countOnly' | 'sort' | 'limit'> &
    RevisionFilter,
): number {
  const { start, end } = toKeyRange(request);
  // Most reads are of one key, and need no count.
  if (isSingleKeyRange({ start, end })) return 1;
  const keyCount = state.keys.count(start, end);
  // The past is computed from the keys and the tombstones of the range.
  if (request.revision > 0 && request.revision < newestRevision(state))
    return keyCount + state.deleted.count(start, end);
  if (request.countOnly) return 1;
  if (request.sort !== 'key') return keyCount > scannedKeysMax ? 1 : keyCount;
  const { createdFrom, createdThrough, modifiedFrom, modifiedThrough } = request;
  const isFiltered = createdFrom + createdThrough + modifiedFrom + modifiedThrough > 0;
  return Math.min(keyCount, isFiltered ? scannedKeysMax : request.limit);
}

function requireRetained(state: KeysState, revision: number): void {
  const latestRevision = newestRevision(state);
  const oldestRetainedRevision = oldestRevision(state);
  if (revision > latestRevision) {
    const detail = `revision ${revision} does not exist yet; the newest is ${latestRevision}`;
    throw new QueryRefused('future', detail);
  }
  if (revision < oldestRetainedRevision) {
    const detail = `revision ${revision} has been compacted; the oldest is ${oldestRetainedRevision}`;
    throw new QueryRefused('forgotten', detail, oldestRetainedRevision);
  }
}

/** Returns the keys of a range in the requested order. Keys that fail `filter` may be left out. */
export function* sortKeys(
  state: KeysState,
  keyRange: KeyRange,
  { sort, isDescending, revision, count }: SortOrder & { readonly revision: number; count: number },
  filter: RevisionFilter,
): Steps<Iterable<KeyEntry>> {
  if (sort === 'key' && !isDescending) return scanKeys(state, keyRange, revision);
  const isLatestRevision = revision >= newestRevision(state);
  if (sort === 'key' && isLatestRevision) return scanLatestReversed(state, keyRange);
  if (count > scannedKeysMax) {
    const detail = `${count} keys are too many to sort; the limit is ${scannedKeysMax}`;
    throw new QueryRefused('tooLarge', detail);
  }
  const sign = isDescending ? -1 : 1;
  const isSortedByKey = sort === 'key';
  const getSortValue = ([key, record]: KeyEntry): string | number =>
    isSortedByKey ? key : record[sort];
  // Ties stay in key order.
  return yield* sortLazily(
    yield* collectRows(scanKeys(state, keyRange, revision), ([, record]) =>
      matchesFilter(record, filter),
    ),
    (a, b) => (sign * compare(getSortValue(a), getSortValue(b)) || compare(a[0], b[0])) < 0,
  );
}

const compare = (a: string | number, b: string | number): number => (a === b ? 0 : a < b ? -1 : 1);

const measureItem = (key: ByteString, { value }: KeyRecord, withValue: boolean): number =>
  key.length + itemOverheadBytes + (withValue ? value.length : 0);

const toPageItem = (
  key: ByteString,
  record: KeyRecord,
  { withValues }: { readonly withValues: boolean },
  queryContext: QueryContext,
): Item =>
  toItem(key, record, { withValue: withValues, ttlMs: getRemainingTtl(record, queryContext) });

function* buildPage(
  keys: Iterable<KeyEntry>,
  request: RevisionFilter & SortOrder & { readonly limit: number; readonly withValues: boolean },
  queryContext: QueryContext,
): Steps<Page> {
  const items: Item[] = [];
  const canPaginate = request.sort === 'key' && !request.isDescending;
  let bytes = 0;
  let scannedCount = 0;
  for (const [key, record] of keys) {
    const isMatch = matchesFilter(record, request);
    const isPageFull = isMatch && (items.length >= request.limit || bytes >= pageMaxBytes);
    if (isPageFull || scannedCount >= scannedKeysMax) {
      return { items, next: canPaginate ? key : undefined, isMore: true };
    }
    scannedCount += 1;
    if (scannedCount % rowsPerStep === 0) yield;
    if (!isMatch) continue;
    items.push(toPageItem(key, record, request, queryContext));
    bytes += measureItem(key, record, request.withValues);
  }
  return { items, next: undefined, isMore: false };
}

export const getRemainingTtl = (
  { lease }: KeyRecord,
  queryContext: QueryContext,
): number | undefined => (lease === 0 ? undefined : queryContext.leaseRemainingMs(lease));

export const matchesFilter = (
  { createRevision, modRevision }: KeyRecord,
  { createdFrom, createdThrough, modifiedFrom, modifiedThrough }: RevisionFilter,
): boolean =>
  createRevision >= createdFrom &&
  modRevision >= modifiedFrom &&
  (createdThrough === 0 || createRevision <= createdThrough) &&
  (modifiedThrough === 0 || modRevision <= modifiedThrough);
