import { type ByteString, encodeUtf8, toByteString } from '../../common/codec/byte-string.ts';
import { findJsonMember } from '../../common/codec/json-member.ts';
import { RequestProblem } from './problem.ts';

/** The size limit of a JSON value, and the field name to report when it is exceeded. */
export type JsonSizeLimit = { readonly maxBytes: number; readonly fieldName: string };

/** Returns the raw bytes of a member of a JSON object, if present. Throws `tooLarge`. */
export function extractRawMember(
  object: Uint8Array,
  name: string,
  limit: JsonSizeLimit,
): ByteString | undefined {
  const json = findJsonMember(object, name);
  return json && requireWithinLimit(toByteString(json), limit);
}

/** Serializes a value, or returns undefined if it has no JSON form. Throws `tooLarge`. */
export function serializeWithinLimit(value: unknown, limit: JsonSizeLimit): ByteString | undefined {
  const json: string | undefined = JSON.stringify(value);
  return json === undefined ? undefined : requireWithinLimit(encodeUtf8(json), limit);
}

function requireWithinLimit(json: ByteString, { maxBytes, fieldName }: JsonSizeLimit): ByteString {
  if (json.length <= maxBytes) return json;
  const detail = `${fieldName} has ${json.length} bytes; the limit is ${maxBytes}`;
  const hint = 'Store large data under a key or in external storage, and send a reference to it.';
  throw new RequestProblem('tooLarge', detail, hint);
}
