import { type ByteString, endOfKey } from '../../common/codec/byte-string.ts';
import { keyRange } from '../../machines/kv/key-range.ts';
import type { QueryFields } from '../../machines/runtime/registry.ts';

/** Builds a range query for one key at `revision`, where 0 means the latest revision. */
export const createKeyQuery = (key: ByteString, revision: number): QueryFields<'keys.range'> =>
  keyRange({ start: key, end: endOfKey(key), limit: 1, revision });
