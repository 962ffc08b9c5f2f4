import { type ByteString, endOfKey, toBuffer } from '../../common/codec/byte-string.ts';
import { toUserBounds } from '../../machines/etcd/steps.ts';
import { keyMaxBytes } from '../../machines/kv/item.ts';
import type { KeyBounds } from '../../machines/kv/reserved.ts';
import { type AliasTable, getEtcdLeaseId } from '../../machines/leases/aliases.ts';
import { type KeySelector, readBytes, writeId } from './messages.ts';

type StoredKey = {
  readonly value: ByteString | undefined;
  readonly version: number;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly lease: number | undefined;
};

/** Builds a KeyValue message. An empty value is omitted, so that Go clients see nil. */
export const toKeyValue = (
  key: ByteString,
  { value, version, createRevision, modRevision, lease }: StoredKey,
  aliases: AliasTable,
  withValue = true,
): object => ({
  key: toBuffer(key),
  create_revision: createRevision,
  mod_revision: modRevision,
  version,
  value: withValue && value ? toBuffer(value) : undefined,
  lease: lease ? writeId(getEtcdLeaseId(aliases, lease)) : undefined,
});

/** No stored key is long enough to be ordered differently by the rest of a bound. */
const truncateBound = (bound: string): ByteString => bound.slice(0, keyMaxBytes + 1) as ByteString;

/** Converts etcd's `key` and `range_end` to bounds, in which an empty end means unbounded. */
export function toBounds({ key, range_end }: KeySelector): KeyBounds {
  const start = readBytes(key);
  const end = range_end.length === 0 ? endOfKey(start) : readBytes(range_end);
  const isUnbounded = range_end.length === 1 && end === '\0';
  return toUserBounds({ start: truncateBound(start), end: truncateBound(isUnbounded ? '' : end) });
}
