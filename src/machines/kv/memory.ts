import { stringBytes } from '../contract/memory-estimate.ts';
import type { KeyRecord } from './record.ts';

const recordOverheadBytes = 160;
const attachmentOverheadBytes = 128;

/** Estimated memory of one key, including its entry in the lease index. */
export function keyBytes(key: string, record: KeyRecord | undefined): number {
  if (record === undefined) return 0;
  const attachment = record.lease === 0 ? 0 : attachmentOverheadBytes + key.length;
  const content = key.length + record.value.length + stringBytes(record.type);
  return recordOverheadBytes + content + attachment;
}

export function sumKeyBytes(entries: Iterable<readonly [string, KeyRecord]>): number {
  let bytes = 0;
  for (const [key, record] of entries) bytes += keyBytes(key, record);
  return bytes;
}
