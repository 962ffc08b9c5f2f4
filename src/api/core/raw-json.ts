import { type ByteString, byteStringOf, utf8BytesOf } from '../../common/codec/byte-string.ts';
import { jsonMember } from '../../common/codec/json-member.ts';
import { RequestProblem } from './problem.ts';

/** `place` names the value for whoever has sent too much. */
export type WrittenLimit = { readonly maxBytes: number; readonly place: string };

/** A value that somebody has written into a JSON object, with its very bytes, if it is there. */
export function writtenMember(
  object: Uint8Array,
  name: string,
  limit: WrittenLimit,
): ByteString | undefined {
  const json = jsonMember(object, name);
  return json && fitting(byteStringOf(json), limit);
}

/** A value that a program has, as JSON; undefined has none. */
export function writtenValue(value: unknown, limit: WrittenLimit): ByteString | undefined {
  const json: string | undefined = JSON.stringify(value);
  return json === undefined ? undefined : fitting(utf8BytesOf(json), limit);
}

function fitting(json: ByteString, { maxBytes, place }: WrittenLimit): ByteString {
  if (json.length <= maxBytes) return json;
  const detail = `${place} has ${json.length} bytes, more than ${maxBytes}`;
  const hint = 'Keep what is large under a key or elsewhere, and send where it is.';
  throw new RequestProblem('tooLarge', detail, hint);
}
