import type { z } from 'zod';
import {
  type ByteString,
  encodeUtf8 as uncheckedEncodeUtf8,
  endOfKey as uncheckedEndOfKey,
  endOfPrefix as uncheckedEndOfPrefix,
  toBuffer as uncheckedToBuffer,
  toByteString as uncheckedToByteString,
} from '../../common/codec/byte-string.ts';
import { byteString, bytes } from '../../common/codec/codecs.ts';
import { assertArgument, optionsSchema, stringSchema } from '../../common/errors/arguments.ts';
import type { KeyRangeQuery } from '../../machines/kv/key-range.ts';
import { codecSchema, integerSchema } from '../arguments/codec-schema.ts';
import { rangeQueryFields } from '../arguments/key-arguments.ts';
import { buildRangeQuery } from './range-query.ts';

/* The key and value helpers that the SDK exports, with argument checks. */

const bytesSchema = codecSchema(bytes());
const byteStringSchema = codecSchema(byteString());
const rangeSchema = optionsSchema(
  { ...rangeQueryFields, limit: integerSchema(1) },
  { prefix: 'pass { start: prefix, end: endOfPrefix(prefix) }' },
);

function requireValid<Value>(call: string, schema: z.ZodType, value: Value): Value {
  assertArgument(call, 'the argument', schema, value);
  return value;
}

/** Converts bytes to a ByteString. */
export const toByteString = (bytes: Uint8Array): ByteString =>
  uncheckedToByteString(requireValid('toByteString', bytesSchema, bytes));

/** Converts a ByteString to bytes. */
export const toBuffer = (text: ByteString): Buffer =>
  uncheckedToBuffer(requireValid('toBuffer', byteStringSchema, text));

/** Encodes a string as UTF-8. */
export const encodeUtf8 = (text: string): ByteString =>
  uncheckedEncodeUtf8(requireValid('encodeUtf8', stringSchema, text));

/** The exclusive end of the range that contains only `key`. */
export const endOfKey = (key: ByteString): ByteString =>
  uncheckedEndOfKey(requireValid('endOfKey', byteStringSchema, key));

/** The exclusive end of the range of keys with `prefix`; empty if the range is unbounded. */
export const endOfPrefix = (prefix: ByteString): ByteString =>
  uncheckedEndOfPrefix(requireValid('endOfPrefix', byteStringSchema, prefix));

/** Builds a `keys.range` query. Defaults: all keys, current revision, with values, ascending. */
export const keyRange = (
  options: Partial<KeyRangeQuery> & Pick<KeyRangeQuery, 'limit'>,
): KeyRangeQuery => {
  assertArgument('keyRange', 'options', rangeSchema, options);
  return buildRangeQuery(options);
};
