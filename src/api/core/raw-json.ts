import { type ByteString, byteStringOf, utf8BytesOf } from '../../common/codec/byte-string.ts';
import { jsonMember } from '../../common/codec/json-member.ts';
import { RequestProblem } from './problem.ts';

/** The size limit of a JSON value, and the field name to report when it is exceeded. */
export type WrittenLimit = { readonly maxBytes: number; readonly place: string };

/** Returns the raw bytes of a member of a JSON object, if present. Throws `tooLarge`. */
export function writtenMember(
  object: Uint8Array,
  name: string,
  limit: WrittenLimit,
): ByteString | undefined {
  const json = jsonMember(object, name);
  return json && fitting(byteStringOf(json), limit);
}

/** Serializes a value, or returns undefined if it has no JSON form. Throws `tooLarge`. */
export function writtenValue(value: unknown, limit: WrittenLimit): ByteString | undefined {
  const json: string | undefined = JSON.stringify(value);
  return json === undefined ? undefined : fitting(utf8BytesOf(json), limit);
}

function fitting(json: ByteString, { maxBytes, place }: WrittenLimit): ByteString {
  if (json.length <= maxBytes) return json;
  const detail = `${place} has ${json.length} bytes; the limit is ${maxBytes}`;
  const hint = 'Store large data under a key or in external storage, and send a reference to it.';
  throw new RequestProblem('tooLarge', detail, hint);
}
