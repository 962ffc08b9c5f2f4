import type { ByteString } from '../../common/codec/byte-string.ts';
import type { ValuesOf } from '../../common/codec/codec.ts';
import type { range } from './read-range.ts';

export type KeyRangeQuery = ValuesOf<typeof range.input>;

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
