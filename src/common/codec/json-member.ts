import { endOfString, splitJsonArray, trimJson } from './split-json-array.ts';

/**
 * Returns the original bytes of a member's value in a valid JSON object. If the name is repeated,
 * the last member wins, as in `JSON.parse`.
 */
export function findJsonMember(object: Uint8Array, name: string): Uint8Array | undefined {
  // The array splitter also works for objects, because both are comma-separated.
  for (const member of splitJsonArray(object).reverse()) {
    const nameEnd = endOfString(member, 0) + 1;
    if (JSON.parse(Buffer.from(member.subarray(0, nameEnd)).toString('utf8')) !== name) continue;
    return trimJson(trimJson(member.subarray(nameEnd)).subarray(1));
  }
  return undefined;
}
