import { MalformedBytes } from '../../../src/common/codec/byte-reader.ts';
import { type Codec, decode, encode } from '../../../src/common/codec/codec.ts';
import { generateValue } from './random-reader.ts';

const bytesPerValueMax = 300;

/** Decodes and re-encodes the bytes as hex. Returns undefined if they are malformed. */
function reencode(codec: Codec<unknown>, bytes: Uint8Array): string | undefined {
  try {
    return encode(codec, decode(codec, bytes)).toString('hex');
  } catch (error) {
    if (error instanceof MalformedBytes) return undefined;
    throw error;
  }
}

/** Returns a failure message unless the bytes are rejected or are a canonical encoding. */
export function checkCanonical(codec: Codec<unknown>, bytes: Uint8Array): string | undefined {
  const hex = Buffer.from(bytes).toString('hex');
  const encoded = reencode(codec, bytes);
  return encoded === undefined || encoded === hex ? undefined : `${hex} re-encodes as ${encoded}`;
}

/** Checks a random value's round trip and corrupted encodings. Returns the first failure. */
export function checkRoundTrip(codec: Codec<unknown>, seed: number): string | undefined {
  const bytes = encode(codec, generateValue(codec, seed));
  const hex = bytes.toString('hex');
  if (reencode(codec, bytes) !== hex) return `${hex} does not round-trip`;
  for (let length = 0; length < Math.min(bytes.length, bytesPerValueMax); length += 1) {
    if (reencode(codec, bytes.subarray(0, length)) !== undefined)
      return `${hex} still decodes when truncated to ${length} bytes`;
  }
  if (reencode(codec, Buffer.concat([bytes, Buffer.of(0)])) !== undefined)
    return `${hex} decodes with a trailing byte`;
  return checkBitFlips(codec, bytes, seed);
}

function checkBitFlips(codec: Codec<unknown>, bytes: Buffer, seed: number): string | undefined {
  for (let offset = 0; offset < Math.min(bytes.length, bytesPerValueMax); offset += 1) {
    for (const mask of [1, 0x80, 0xff, 1 + ((seed * 31 + offset) & 0xfe)]) {
      const flipped = Buffer.from(bytes);
      flipped[offset] = (flipped[offset] ?? 0) ^ mask;
      const failure = checkCanonical(codec, flipped);
      if (failure !== undefined) return failure;
    }
  }
  return undefined;
}
