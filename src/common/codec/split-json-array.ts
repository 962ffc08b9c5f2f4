import { runToEnd, type Steps } from '../steps.ts';
import { asBuffer } from './byte-string.ts';

/** Scanning or parsing takes a few milliseconds for this much of the densest text. */
export const jsonStepBytes = 64 * 1024;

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
export const splitJsonArray = (bytes: Uint8Array): Uint8Array[] =>
  runToEnd(splitJsonArrayInSteps(bytes));

export function* splitJsonArrayInSteps(text: Uint8Array): Steps<Uint8Array[]> {
  const split: Split = { offset: 0, depth: 0, lastSeparator: -1, elements: [] };
  for (;;) {
    continueSplit(text, split);
    if (split.offset >= text.length) return split.elements;
    yield;
  }
}

type Split = {
  offset: number;
  depth: number;
  /** The offset of the outermost array's latest bracket or comma, or -1. */
  lastSeparator: number;
  readonly elements: Uint8Array[];
};

function continueSplit(text: Uint8Array, split: Split): void {
  // `Buffer.indexOf` uses memchr and is faster than `Uint8Array.indexOf`.
  const bytes = asBuffer(text);
  let { offset, depth } = split;
  for (const end = Math.min(bytes.length, offset + jsonStepBytes); offset < end; offset += 1) {
    const byte = bytes[offset] ?? 0;
    if (byte === quote) offset = endOfString(bytes, offset);
    else if (isOpeningBracket(byte)) depth += 1;
    if (depth === 1 && (byte === comma || split.lastSeparator < 0 || isClosingBracket(byte)))
      addSeparator(text, split, offset);
    if (isClosingBracket(byte)) depth -= 1;
  }
  split.offset = offset;
  split.depth = depth;
}

function addSeparator(text: Uint8Array, split: Split, offset: number): void {
  const { lastSeparator } = split;
  split.lastSeparator = offset;
  if (lastSeparator < 0) return;
  const element = trimJson(text.subarray(lastSeparator + 1, offset));
  if (element.length > 0) split.elements.push(element);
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
  for (let firstElement = 0; ;) {
    const scan = startChunk(start);
    while (!findChunkEnd(bytes, scan, start + chunkBytes)) yield;
    const { end, elementCount } = scan;
    chunks.push({ start, end, firstElement });
    firstElement += elementCount;
    if (end === arrayEnd) return { chunks, elementCount: firstElement };
    if (bytes[end] !== comma) return undefined;
    start = end + 1;
    yield;
  }
}

type ChunkScan = { end: number; depth: number; elementCount: number };

/** `start` must begin an element. */
export const startChunk = (start: number): ChunkScan => ({ end: start, depth: 0, elementCount: 1 });

/**
 * Moves `scan.end` to the array's first comma from `minEnd` on, or to its closing bracket. Returns
 * false if it has stopped after one step, and must be called again.
 */
export function findChunkEnd(bytes: Buffer, scan: ChunkScan, minEnd: number): boolean {
  let { end, depth, elementCount } = scan;
  const stepEnd = Math.min(bytes.length, Math.max(end, minEnd) + jsonStepBytes);
  for (; end < stepEnd; end += 1) {
    const byte = bytes[end] ?? 0;
    if (byte === quote) end = endOfString(bytes, end);
    else if (isOpeningBracket(byte)) depth += 1;
    else if (isClosingBracket(byte)) depth -= 1;
    const isSeparator = byte === comma && depth === 0;
    if (depth < 0 || (isSeparator && end >= minEnd)) break;
    elementCount += Number(isSeparator);
  }
  scan.end = end;
  scan.depth = depth;
  scan.elementCount = elementCount;
  return end < stepEnd || end >= bytes.length;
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
  for (let searchStart = from; searchStart < bytes.length;) {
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
  return end - begin === bytes.length ? bytes : bytes.subarray(begin, end);
}
