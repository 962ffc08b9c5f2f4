import type { Steps } from '../steps.ts';
import { asBuffer } from './byte-string.ts';

const quote = 0x22;
const backslash = 0x5c;
const comma = 0x2c;
const isOpeningBracket = (byte: number): boolean => byte === 0x5b || byte === 0x7b;
const isClosingBracket = (byte: number): boolean => byte === 0x5d || byte === 0x7d;
export const isSpace = (byte: number | undefined): boolean =>
  byte === 0x20 || byte === 0x0a || byte === 0x0d || byte === 0x09;

/**
 * Splits a valid JSON array into the original bytes of its elements, which preserves large numbers,
 * duplicate keys and inner whitespace.
 */
export function splitJsonArray(bytes: Uint8Array): Uint8Array[] {
  const separatorOffsets = findSeparators(bytes);
  return separatorOffsets.slice(1).flatMap((end, index) => {
    const element = trimJson(bytes.subarray((separatorOffsets[index] ?? 0) + 1, end));
    return element.length > 0 ? [element] : [];
  });
}

/** Returns the offsets of the outermost array's brackets and commas. */
function findSeparators(text: Uint8Array): number[] {
  // `Buffer.indexOf` uses memchr and is faster than `Uint8Array.indexOf`.
  const bytes = asBuffer(text);
  const offsets: number[] = [];
  let depth = 0;
  for (let offset = 0; offset < bytes.length; offset += 1) {
    const byte = bytes[offset] ?? 0;
    if (byte === quote) offset = endOfString(bytes, offset);
    else if (isOpeningBracket(byte)) depth += 1;
    const isSeparator =
      depth === 1 && (byte === comma || offsets.length === 0 || isClosingBracket(byte));
    if (isSeparator) offsets.push(offset);
    if (isClosingBracket(byte)) depth -= 1;
  }
  return offsets;
}

/** The bytes of consecutive elements of an array, with the commas between them. */
export type ArrayChunk = {
  readonly start: number;
  readonly end: number;
  readonly firstElement: number;
};

/**
 * Divides a JSON array into chunks of at least `chunkBytes`, one per step. Returns undefined unless the
 * text is one pair of square brackets around balanced ones. It validates nothing else.
 */
export function* findArrayChunks(
  text: Uint8Array,
  chunkBytes: number,
): Steps<{ readonly chunks: readonly ArrayChunk[]; readonly elementCount: number } | undefined> {
  const array = trimJson(text);
  if (array[0] !== 0x5b || array.at(-1) !== 0x5d) return undefined;
  const bytes = asBuffer(text);
  const chunks: ArrayChunk[] = [];
  let start = array.byteOffset - text.byteOffset + 1;
  const arrayEnd = start + array.length - 2;
  for (let firstElement = 0; ; ) {
    const { end, elementCount } = findChunkEnd(bytes, start, start + chunkBytes);
    chunks.push({ start, end, firstElement });
    firstElement += elementCount;
    if (end === arrayEnd) return { chunks, elementCount: firstElement };
    if (bytes[end] !== comma) return undefined;
    start = end + 1;
    yield;
  }
}

/** Finds the array's first comma from `minEnd` on, or its closing bracket. `start` begins an element. */
export function findChunkEnd(bytes: Buffer, start: number, minEnd: number) {
  let [end, depth, elementCount] = [start, 0, 1];
  for (; end < bytes.length; end += 1) {
    const byte = bytes[end] ?? 0;
    if (byte === quote) end = endOfString(bytes, end);
    else if (isOpeningBracket(byte)) depth += 1;
    else if (isClosingBracket(byte)) depth -= 1;
    const isSeparator = byte === comma && depth === 0;
    if (depth < 0 || (isSeparator && end >= minEnd)) break;
    if (isSeparator) elementCount += 1;
  }
  return { end, elementCount };
}

/** Beyond this many bytes, `indexOf` finds a quote faster than a loop does. */
const byteScanMaxBytes = 32;

/** Returns the offset of the closing quote of the string that opens at `start`. */
export function endOfString(bytes: Uint8Array, start: number): number {
  const loopEnd = Math.min(bytes.length, start + byteScanMaxBytes);
  let offset = start + 1;
  while (offset < loopEnd && bytes[offset] !== quote) offset += bytes[offset] === backslash ? 2 : 1;
  return offset < loopEnd ? offset : endOfLongString(bytes, offset);
}

/** Finds the closing quote with `indexOf`. `from` must not be inside an escape sequence. */
function endOfLongString(bytes: Uint8Array, from: number): number {
  for (let searchStart = from; searchStart < bytes.length; ) {
    const end = bytes.indexOf(quote, searchStart);
    if (end < 0) break;
    let offset = end;
    while (offset > searchStart && bytes[offset - 1] === backslash) offset -= 1;
    // The quote is escaped only if an odd number of backslashes precedes it.
    if ((end - offset) % 2 === 0) return end;
    searchStart = end + 1;
  }
  return bytes.length;
}

/** Removes leading and trailing JSON whitespace without copying. */
export function trimJson(bytes: Uint8Array): Uint8Array {
  let begin = 0;
  let end = bytes.length;
  while (begin < end && isSpace(bytes[begin])) begin += 1;
  while (end > begin && isSpace(bytes[end - 1])) end -= 1;
  return bytes.subarray(begin, end);
}
