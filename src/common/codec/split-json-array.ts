import { asBuffer } from './byte-string.ts';

const quote = 0x22;
const backslash = 0x5c;
const comma = 0x2c;
const isOpening = (byte: number): boolean => byte === 0x5b || byte === 0x7b;
const isClosing = (byte: number): boolean => byte === 0x5d || byte === 0x7d;
const isSpace = (byte: number | undefined): boolean =>
  byte === 0x20 || byte === 0x0a || byte === 0x0d || byte === 0x09;

/**
 * Splits a valid JSON array into the original bytes of its elements, which preserves large numbers,
 * duplicate keys and inner whitespace.
 */
export function splitJsonArray(bytes: Uint8Array): Uint8Array[] {
  const bounds = separators(bytes);
  return bounds.slice(1).flatMap((end, place) => {
    const element = trimJson(bytes.subarray((bounds[place] ?? 0) + 1, end));
    return element.length > 0 ? [element] : [];
  });
}

/** Returns the offsets of the outermost array's brackets and commas. */
function separators(text: Uint8Array): number[] {
  // `Buffer.indexOf` uses memchr and is faster than `Uint8Array.indexOf`.
  const bytes = asBuffer(text);
  const places: number[] = [];
  let depth = 0;
  for (let place = 0; place < bytes.length; place += 1) {
    const byte = bytes[place] ?? 0;
    if (byte === quote) place = endOfString(bytes, place);
    else if (isOpening(byte)) depth += 1;
    const isSeparator = depth === 1 && (byte === comma || places.length === 0 || isClosing(byte));
    if (isSeparator) places.push(place);
    if (isClosing(byte)) depth -= 1;
  }
  return places;
}

/** Beyond this many bytes, `indexOf` finds a quote faster than a loop does. */
const nearBytes = 32;

/** Returns the offset of the closing quote of the string that opens at `start`. */
export function endOfString(bytes: Uint8Array, start: number): number {
  const near = Math.min(bytes.length, start + nearBytes);
  let place = start + 1;
  while (place < near && bytes[place] !== quote) place += bytes[place] === backslash ? 2 : 1;
  return place < near ? place : endOfLongString(bytes, place);
}

/** Finds the closing quote with `indexOf`. `from` must not be inside an escape sequence. */
function endOfLongString(bytes: Uint8Array, from: number): number {
  for (let begin = from; begin < bytes.length; ) {
    const end = bytes.indexOf(quote, begin);
    if (end < 0) break;
    let place = end;
    while (place > begin && bytes[place - 1] === backslash) place -= 1;
    // The quote is escaped only if an odd number of backslashes precedes it.
    if ((end - place) % 2 === 0) return end;
    begin = end + 1;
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
