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
    if (JSON.parse(Buffer.from(member.subarray(0, nameEnd)).toString('utf8')) !== name) continue;
    return trimJson(trimJson(member.subarray(nameEnd)).subarray(1));
  }
  return undefined;
}

/** Returns the original bytes of the elements of a member that is an array, or none without it. */
export function* splitJsonMember(object: Uint8Array, name: string): Steps<Uint8Array[]> {
  const array = yield* findJsonMemberInSteps(object, name);
  return array === undefined ? [] : yield* splitJsonArrayInSteps(array);
}
