import type { ByteString } from '../../common/codec/byte-string.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { leaseKey } from '../leases/lease-table.ts';
import type { KeyRecord } from './record.ts';

/** Index of the keys attached to each lease, keyed by the lease ID followed by the key. */
export type LeaseIndex = PersistentMap<{ readonly key: ByteString }>;

export const emptyLeaseIndex: LeaseIndex = PersistentMap.empty();

const toIndexKey = (lease: number, key: ByteString): string => `${leaseKey(lease)}${key}`;

/** Moves a key from lease `before` to lease `after`. Lease 0 means no lease. */
export function reattachKey(
  leaseIndex: LeaseIndex,
  key: ByteString,
  { before, after }: { readonly before: number; readonly after: number },
): LeaseIndex {
  if (before === after) return leaseIndex;
  const indexWithoutKey = before === 0 ? leaseIndex : leaseIndex.without(toIndexKey(before, key));
  return after === 0 ? indexWithoutKey : indexWithoutKey.with(toIndexKey(after, key), { key });
}

/** Removes deleted keys from the index. */
export function detachKeys(
  leaseIndex: LeaseIndex,
  removedEntries: Iterable<readonly [ByteString, KeyRecord]>,
): LeaseIndex {
  const entries: string[] = [];
  for (const [key, { lease }] of removedEntries)
    if (lease !== 0) entries.push(toIndexKey(lease, key));
  return leaseIndex.withoutAll(entries.sort((a, b) => (a < b ? -1 : 1)));
}

/** Yields the keys attached to a lease in ascending order, starting at `from`. */
export function* iterateLeaseKeys(
  leaseIndex: LeaseIndex,
  lease: number,
  from = '' as ByteString,
): Generator<ByteString> {
  const prefix = leaseKey(lease);
  for (const [indexKey, { key }] of leaseIndex.entries(toIndexKey(lease, from))) {
    if (!indexKey.startsWith(prefix)) return;
    yield key;
  }
}

/** Returns all keys attached to the ascending `leases`, ordered by lease and then by key. */
export function listKeysOfLeases(leaseIndex: LeaseIndex, leases: readonly number[]): ByteString[] {
  const keys: ByteString[] = [];
  for (const { start, end } of toIndexRanges(leases))
    for (const { key } of leaseIndex.valuesIn(start, end)) keys.push(key);
  return keys;
}

/** Removes the ascending `leases` from the index. */
export const withoutLeases = (leaseIndex: LeaseIndex, leases: readonly number[]): LeaseIndex =>
  toIndexRanges(leases).reduce((rest, { start, end }) => rest.withoutRange(start, end), leaseIndex);

/** Merges consecutive leases into one range. Leases granted together usually expire together. */
function toIndexRanges(leases: readonly number[]): { start: string; end: string }[] {
  const ranges: { start: string; end: string }[] = [];
  let first: number | undefined;
  for (const [index, lease] of leases.entries()) {
    first ??= lease;
    if (leases[index + 1] === lease + 1) continue;
    ranges.push({ start: leaseKey(first), end: leaseKey(lease + 1) });
    first = undefined;
  }
  return ranges;
}

export const countLeaseKeys = (leaseIndex: LeaseIndex, lease: number): number =>
  leaseIndex.count(leaseKey(lease), leaseKey(lease + 1));

/** Rebuilds the index from the key records. */
export function buildLeaseIndex(keys: PersistentMap<KeyRecord>): LeaseIndex {
  const entries: (readonly [string, { readonly key: ByteString }])[] = [];
  keys.visit((rawKey, { lease }) => {
    const key = rawKey as ByteString;
    if (lease !== 0) entries.push([toIndexKey(lease, key), { key }]);
  });
  return PersistentMap.fromSorted(entries.sort(([a], [b]) => (a < b ? -1 : 1)));
}
