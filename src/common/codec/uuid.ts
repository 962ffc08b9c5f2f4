import type { ByteReader } from './byte-reader.ts';

/*
 * Converts UUIDs between text and 16 bytes. Every batch has a UUID, and parsing it with a regular
 * expression would cost more than the rest of a put.
 */

const uuidBytes = 16;
const uuidTextLength = 36;
const dash = 0x2d;
const isDashAt = (offset: number): boolean =>
  offset === 8 || offset === 13 || offset === 18 || offset === 23;

const hexDigits = '0123456789abcdef';
/** Maps a character code to its value as a lowercase hex digit, or to 255. */
const digitValues = new Uint8Array(128).fill(255);
for (const [value, digit] of [...hexDigits].entries()) digitValues[digit.charCodeAt(0)] = value;
const digitCodes = Uint8Array.from(hexDigits, digit => digit.charCodeAt(0));

const scratchBytes = new Uint8Array(uuidBytes);
const scratchText = Buffer.alloc(uuidTextLength, dash);

/** Parses a lowercase UUID, or returns undefined. The next call overwrites the returned bytes. */
export function parseUuid(uuid: string): Uint8Array | undefined {
  if (uuid.length !== uuidTextLength) return undefined;
  let byteIndex = 0;
  let offset = 0;
  while (offset < uuidTextLength) {
    if (isDashAt(offset)) {
      if (uuid.charCodeAt(offset) !== dash) return undefined;
      offset += 1;
    }
    const highNibble = digitValues[uuid.charCodeAt(offset)] ?? 255;
    const lowNibble = digitValues[uuid.charCodeAt(offset + 1)] ?? 255;
    if (highNibble === 255 || lowNibble === 255) return undefined;
    scratchBytes[byteIndex] = 16 * highNibble + lowNibble;
    byteIndex += 1;
    offset += 2;
  }
  return scratchBytes;
}

/** Reads 16 bytes and formats them as a UUID. */
export function readUuid(reader: ByteReader): string {
  let offset = 0;
  for (let byteIndex = 0; byteIndex < uuidBytes; byteIndex += 1) {
    if (isDashAt(offset)) offset += 1;
    const byte = reader.byte();
    scratchText[offset] = digitCodes[byte >>> 4] ?? 0;
    scratchText[offset + 1] = digitCodes[byte & 15] ?? 0;
    offset += 2;
  }
  return scratchText.toString('latin1');
}
