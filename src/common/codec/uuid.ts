import type { ByteReader } from './byte-reader.ts';

/*
 * Converts UUIDs between text and 16 bytes. Every batch has a UUID, and parsing it with a regular
 * expression would cost more than the rest of a put.
 */

const uuidBytes = 16;
const textLength = 36;
const dash = 0x2d;
const isDashAt = (offset: number): boolean =>
  offset === 8 || offset === 13 || offset === 18 || offset === 23;

const digits = '0123456789abcdef';
/** Maps a character code to its value as a lowercase hex digit, or to 255. */
const digitValues = new Uint8Array(128).fill(255);
for (const [value, digit] of [...digits].entries()) digitValues[digit.charCodeAt(0)] = value;
const digitCodes = Uint8Array.from(digits, digit => digit.charCodeAt(0));

const bytes = new Uint8Array(uuidBytes);
const text = Buffer.alloc(textLength, dash);

/** Parses a lowercase UUID, or returns undefined. The next call overwrites the returned bytes. */
export function parseUuid(uuid: string): Uint8Array | undefined {
  if (uuid.length !== textLength) return undefined;
  let byteIndex = 0;
  let offset = 0;
  while (offset < textLength) {
    if (isDashAt(offset)) {
      if (uuid.charCodeAt(offset) !== dash) return undefined;
      offset += 1;
    }
    const high = digitValues[uuid.charCodeAt(offset)] ?? 255;
    const low = digitValues[uuid.charCodeAt(offset + 1)] ?? 255;
    if (high === 255 || low === 255) return undefined;
    bytes[byteIndex] = 16 * high + low;
    byteIndex += 1;
    offset += 2;
  }
  return bytes;
}

/** Reads 16 bytes and formats them as a UUID. */
export function readUuid(reader: ByteReader): string {
  let offset = 0;
  for (let byteIndex = 0; byteIndex < uuidBytes; byteIndex += 1) {
    if (isDashAt(offset)) offset += 1;
    const byte = reader.byte();
    text[offset] = digitCodes[byte >>> 4] ?? 0;
    text[offset + 1] = digitCodes[byte & 15] ?? 0;
    offset += 2;
  }
  return text.toString('latin1');
}
