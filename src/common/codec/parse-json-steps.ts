import type { Steps } from '../steps.ts';
import { asBuffer } from './byte-string.ts';
import {
  endOfString,
  findChunkEnd,
  jsonStepBytes,
  startChunk,
  trimJson,
} from './split-json-array.ts';

/** Each level scans the text again, so deeper values are parsed whole. */
const splitDepthMax = 4;
const [comma, colon] = [0x2c, 0x3a];
const closingBrackets = new Map([
  ['[', ']'],
  ['{', '}'],
]);

const parseBytes = (bytes: Uint8Array): unknown => JSON.parse(asBuffer(bytes).toString());

/**
 * Like `JSON.parse` for valid UTF-8, but parses a large array or object in parts. It throws a
 * SyntaxError for the same texts, but its message has no useful position.
 */
export function* parseJsonInSteps(text: Uint8Array, depth = 0): Steps<unknown> {
  const bytes = asBuffer(trimJson(text));
  const opening = String.fromCharCode(bytes[0] ?? 0);
  const closing = closingBrackets.get(opening);
  const isSplit = bytes.length > jsonStepBytes && depth < splitDepthMax;
  if (!isSplit || closing === undefined || trimJson(bytes.subarray(1)).length === 1)
    return parseBytes(bytes);
  const parts = splitMembers(bytes, closing);
  if (opening === '[')
    return yield* parseMembers(
      parts,
      run => JSON.parse(`[${run}]`),
      part => parseJsonInSteps(part, depth + 1),
    );
  const parseFields = (run: string) => Object.entries(JSON.parse(`{${run}}`));
  return Object.fromEntries(
    yield* parseMembers(parts, parseFields, part => parseField(part, depth)),
  );
}

function* parseMembers<Member>(
  parts: Iterable<Uint8Array | undefined>,
  parseRun: (text: string) => readonly Member[],
  parseLarge: (part: Uint8Array) => Steps<Member>,
): Steps<Member[]> {
  const members: Member[] = [];
  for (const part of parts) {
    yield;
    if (part === undefined) continue;
    if (part.length > jsonStepBytes) members.push(yield* parseLarge(part));
    else for (const member of parseRun(asBuffer(part).toString())) members.push(member);
  }
  return members;
}

function* parseField(field: Uint8Array, depth: number): Steps<[string, unknown]> {
  const nameEnd = endOfString(field, 0) + 1;
  const name = parseBytes(field.subarray(0, nameEnd));
  const rest = trimJson(field.subarray(nameEnd));
  if (typeof name !== 'string' || rest[0] !== colon) throw new SyntaxError('invalid field');
  return [name, yield* parseJsonInSteps(rest.subarray(1), depth + 1)];
}

/**
 * Yields runs of members of at most `jsonStepBytes`, and each larger member alone. While it
 * searches for the end of a large one, it yields undefined.
 */
function* splitMembers(container: Buffer, closing: string): Generator<Uint8Array | undefined> {
  const lastOffset = container.length - 1;
  const cut = (start: number, end: number): Uint8Array => {
    const part = trimJson(container.subarray(start, end));
    if (part.length === 0) throw new SyntaxError('missing member');
    return part;
  };
  let runStart = 1;
  for (let start = 1; ;) {
    const scan = startChunk(start);
    while (!findChunkEnd(container, scan, start)) yield;
    const { end } = scan;
    if (end - runStart > jsonStepBytes && start > runStart) {
      yield cut(runStart, start - 1);
      runStart = start;
    }
    if (end === lastOffset && container[end] === closing.charCodeAt(0)) break;
    if (container[end] !== comma) throw new SyntaxError('unbalanced brackets');
    start = end + 1;
  }
  yield cut(runStart, lastOffset);
}
