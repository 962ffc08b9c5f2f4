import { runToEnd, type Steps } from '../steps.ts';
import { endOfString, splitJsonArrayInSteps, trimJson } from './split-json-array.ts';

/**
 * Returns the original bytes of a member's value in a valid JSON object. If the name is repeated,
 * the last member wins, as in `JSON.parse`.
 */
export const findJsonMember = (object: Uint8Array, name: string): Uint8Array | undefined =>
  runToEnd(findJsonMemberInSteps(object, name));

export function* findJsonMemberInSteps(
  object: Uint8Array,
  name: string,
): Steps<Uint8Array | undefined> {
  // The array splitter also works for objects, because both are comma-separated.
  for (const member of (yield* splitJsonArrayInSteps(object)).reverse()) {
    const nameEnd = endOfString(member, 0) + 1;
    if (!hasName(member, nameEnd, name)) continue;
    return trimJson(trimJson(member.subarray(nameEnd)).subarray(1));
  }
  return undefined;
}

function hasName(member: Uint8Array, nameEnd: number, name: string): boolean {
  for (let index = 0; index < nameEnd - 2; index += 1) {
    const byte = member[index + 1] ?? 0;
    // An escape sequence or a multi-byte character.
    if (byte === 0x5c || byte >= 0x80)
      return JSON.parse(Buffer.from(member.subarray(0, nameEnd)).toString()) === name;
    if (byte !== name.charCodeAt(index)) return false;
  }
  return nameEnd - 2 === name.length;
}

/** Returns the original bytes of the elements of a member that is an array, or none without it. */
export function* splitJsonMember(object: Uint8Array, name: string): Steps<Uint8Array[]> {
  const array = yield* findJsonMemberInSteps(object, name);
  return array === undefined ? [] : yield* splitJsonArrayInSteps(array);
}
