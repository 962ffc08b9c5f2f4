import { MalformedBytes } from '../../../src/common/codec/byte-reader.ts';
import { decode, encode, type Shape } from '../../../src/common/codec/codec.ts';
import { valueBySeed } from './chance-reader.ts';

const bytesPerValueMax = 300;

/** Decodes and re-encodes the bytes as hex. Returns undefined if they are malformed. */
function again(shape: Shape<unknown>, bytes: Uint8Array): string | undefined {
  try {
    return encode(shape, decode(shape, bytes)).toString('hex');
  } catch (error) {
    if (error instanceof MalformedBytes) return undefined;
    throw error;
  }
}

/** Returns a failure message unless the bytes are rejected or are a canonical encoding. */
export function wrongOfBytes(shape: Shape<unknown>, bytes: Uint8Array): string | undefined {
  const hex = Buffer.from(bytes).toString('hex');
  const written = again(shape, bytes);
  return written === undefined || written === hex ? undefined : `${hex} re-encodes as ${written}`;
}

/** Checks a random value's round trip and corrupted encodings. Returns the first failure. */
export function wrongOfValue(shape: Shape<unknown>, seed: number): string | undefined {
  const bytes = encode(shape, valueBySeed(shape, seed));
  const hex = bytes.toString('hex');
  if (again(shape, bytes) !== hex) return `${hex} does not round-trip`;
  for (let length = 0; length < Math.min(bytes.length, bytesPerValueMax); length += 1) {
    if (again(shape, bytes.subarray(0, length)) !== undefined)
      return `${hex} still decodes when truncated to ${length} bytes`;
  }
  if (again(shape, Buffer.concat([bytes, Buffer.of(0)])) !== undefined)
    return `${hex} decodes with a trailing byte`;
  return wrongOfFlips(shape, bytes, seed);
}

function wrongOfFlips(shape: Shape<unknown>, bytes: Buffer, seed: number): string | undefined {
  for (let place = 0; place < Math.min(bytes.length, bytesPerValueMax); place += 1) {
    for (const mask of [1, 0x80, 0xff, 1 + ((seed * 31 + place) & 0xfe)]) {
      const flipped = Buffer.from(bytes);
      flipped[place] = (flipped[place] ?? 0) ^ mask;
      const wrong = wrongOfBytes(shape, flipped);
      if (wrong !== undefined) return wrong;
    }
  }
  return undefined;
}
