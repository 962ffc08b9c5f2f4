import type { PersistentMap } from '../../common/collections/persistent-map.ts';
import { stringBytes } from '../contract/memory-estimate.ts';
import type { KeyRecord } from './record.ts';

const recordOverheadBytes = 160;
const attachmentOverheadBytes = 128;

/** Estimated memory of one key, including its entry in the lease index. */
export function keyBytes(key: string, record: KeyRecord | undefined): number {
  if (record === undefined) return 0;
  const attachmentBytes = record.lease === 0 ? 0 : attachmentOverheadBytes + key.length;
  const contentBytes = key.length + record.value.length + stringBytes(record.type);
  return recordOverheadBytes + contentBytes + attachmentBytes;
}

export function sumKeyBytes(entries: Iterable<readonly [string, KeyRecord]>): number {
  let bytes = 0;
  for (const [key, record] of entries) bytes += keyBytes(key, record);
  return bytes;
}

export function sumMapBytes(keys: PersistentMap<KeyRecord>): number {
  let bytes = 0;
  keys.visit((key, record) => {
    bytes += keyBytes(key, record);
  });
  return bytes;
}
