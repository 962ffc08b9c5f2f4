import type { ByteString } from '../../common/codec/byte-string.ts';
import type { ValuesOf } from '../../common/codec/codec.ts';
import type { rangeQuery } from './read-range.ts';
import { firstUserKey } from './reserved.ts';

export type KeyRangeQuery = ValuesOf<typeof rangeQuery.input>;

/** Builds a range query. By default it reads all current keys with values, in ascending order. */
export const keyRange = (
  options: Partial<KeyRangeQuery> & Pick<KeyRangeQuery, 'limit'>,
): KeyRangeQuery => ({
  start: '' as ByteString,
  end: '' as ByteString,
  revision: 0,
  withValues: true,
  countOnly: false,
  sort: 'key',
  isDescending: false,
  createdFrom: 0,
  createdThrough: 0,
  modifiedFrom: 0,
  modifiedThrough: 0,
  ...options,
});

/** Reads the newest revision. The range is empty, so the query needs no grant. */
export const revisionProbe = keyRange({ end: firstUserKey, limit: 1, countOnly: true });
