import type { ByteString } from '../../common/codec/byte-string.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { leaseKey } from '../leases/lease-table.ts';
import type { KeyRecord } from './record.ts';

/** Index of the keys attached to each lease, keyed by the lease ID followed by the key. */
export type Attached = PersistentMap<{ readonly key: ByteString }>;

export const nothingAttached: Attached = PersistentMap.empty();

const entryOf = (lease: number, key: ByteString): string => `${leaseKey(lease)}${key}`;

/** Moves a key from lease `before` to lease `after`. Lease 0 means no lease. */
export function moved(
  attached: Attached,
  key: ByteString,
  { before, after }: { readonly before: number; readonly after: number },
): Attached {
  if (before === after) return attached;
  const rest = before === 0 ? attached : attached.without(entryOf(before, key));
  return after === 0 ? rest : rest.with(entryOf(after, key), { key });
}

/** Removes deleted keys from the index. */
export function detached(
  attached: Attached,
  gone: Iterable<readonly [ByteString, KeyRecord]>,
): Attached {
  const entries: string[] = [];
  for (const [key, { lease }] of gone) if (lease !== 0) entries.push(entryOf(lease, key));
  return attached.withoutAll(entries.sort((a, b) => (a < b ? -1 : 1)));
}

/** Yields the keys attached to a lease in ascending order, starting at `from`. */
export function* keysOfLease(
  attached: Attached,
  lease: number,
  from = '' as ByteString,
): Generator<ByteString> {
  const prefix = leaseKey(lease);
  for (const [entry, { key }] of attached.entries(entryOf(lease, from))) {
    if (!entry.startsWith(prefix)) return;
    yield key;
  }
}

/** Returns all keys attached to a lease. */
export const allOfLease = (attached: Attached, lease: number): ByteString[] =>
  attached.valuesIn(leaseKey(lease), leaseKey(lease + 1)).map(({ key }) => key);

/** Removes all of a lease's keys from the index. */
export const withoutLease = (attached: Attached, lease: number): Attached =>
  attached.withoutRange(leaseKey(lease), leaseKey(lease + 1));

export const attachedCount = (attached: Attached, lease: number): number =>
  attached.count(leaseKey(lease), leaseKey(lease + 1));

/** Rebuilds the index from the key records. */
export function attachedOf(keys: PersistentMap<KeyRecord>): Attached {
  const entries: (readonly [string, { readonly key: ByteString }])[] = [];
  for (const [text, { lease }] of keys.entries()) {
    const key = text as ByteString;
    if (lease !== 0) entries.push([entryOf(lease, key), { key }]);
  }
  return PersistentMap.fromSorted(entries.sort(([a], [b]) => (a < b ? -1 : 1)));
}
