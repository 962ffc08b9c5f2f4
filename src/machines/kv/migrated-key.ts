import { type ByteString, endOfKey, endOfPrefix } from '../../common/codec/byte-string.ts';
import { byteString } from '../../common/codec/codecs.ts';
import { keyMaxBytes } from './item.ts';

/**
 * The upgrade from 0.1.0 prepends byte 1 to keys that start with byte 0, so a stored key can exceed
 * the limit by one byte. Such a key can be read, watched and deleted, but not written.
 */
export const storedKeyMaxBytes = keyMaxBytes + 1;
export const storedKeyCodec = byteString({ min: 1, max: storedKeyMaxBytes });

export const isLongMigratedKey = (key: ByteString): boolean =>
  key.length === storedKeyMaxBytes && key.startsWith('\u0001');

/**
 * Returns the exclusive end of the range that contains only `key`. For a key of maximum length, the
 * usual appended byte would exceed the size limit of a range bound. The end of its prefix range is
 * used instead, which is equivalent because no longer key exists.
 */
export const endOfStoredKey = (key: ByteString): ByteString =>
  key.length < storedKeyMaxBytes ? endOfKey(key) : endOfPrefix(key);
