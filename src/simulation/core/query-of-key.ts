import { type ByteString, endOfKey } from '../../common/codec/byte-string.ts';
import { keyRange } from '../../machines/kv/key-range.ts';
import type { QueryFields } from '../../machines/runtime/registry.ts';

/** A query for one key, as of a revision; 0: the newest. */
export const queryOfKey = (key: ByteString, revision: number): QueryFields<'keys.range'> =>
  keyRange({ start: key, end: endOfKey(key), limit: 1, revision });
