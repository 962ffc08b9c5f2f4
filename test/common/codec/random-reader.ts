import { ByteReader, MalformedBytes } from '../../../src/common/codec/byte-reader.ts';
import type { Codec } from '../../../src/common/codec/codec.ts';
import { recordBytes } from '../../../src/machines/contract/idempotency-table.ts';

/** Boundary values for lengths, codes and integers. */
const bounds = [0, 0, 1, 1, 1, 2, 2, 3, 4, 5, 8, 127, 128, 1000, 2 ** 32, Number.MAX_SAFE_INTEGER];
/** Only a whole number of records makes a valid idempotency page. */
const counts = [...bounds, recordBytes];
const floats = [0, 1.5, -3, 1e300];
const texts = ['a', 'text/plain', 'ü€😀', 'a longer one: '.repeat(8), ''];
const attemptsMax = 50_000;

/** A reader that returns random primitives, which turns any codec into a value generator. */
class RandomReader extends ByteReader {
  #seed: number;

  constructor(seed: number) {
    super(new Uint8Array(0));
    this.#seed = seed;
  }

  /** Returns a random integer in `[0, end)` (mulberry32). */
  #randomBelow(end: number): number {
    this.#seed = (this.#seed + 0x6d2b79f5) | 0;
    let mixed = Math.imul(this.#seed ^ (this.#seed >>> 15), 1 | this.#seed);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) % end;
  }

  override get remainingBytes(): number {
    return 4;
  }

  /** Mostly 0 or 1; otherwise codecs with many booleans would rarely get a valid value. */
  override byte(): number {
    return this.#randomBelow(this.#randomBelow(10) === 0 ? 9 : 2);
  }

  override count(): number {
    return counts[this.#randomBelow(counts.length)] ?? 0;
  }

  override float(): number {
    return floats[this.#randomBelow(floats.length)] ?? 0;
  }

  override raw(sizeBytes: number): Buffer {
    if (sizeBytes > 2000) throw new MalformedBytes('too many random bytes requested');
    return Buffer.from(Array.from({ length: sizeBytes }, () => this.#randomBelow(256)));
  }

  override latin1(sizeBytes: number): string {
    return this.raw(sizeBytes).toString('latin1');
  }

  override utf8(maxBytes: number): string {
    const text = texts[this.#randomBelow(texts.length)] ?? '';
    if (Buffer.byteLength(text) > maxBytes) throw new MalformedBytes('random string too long');
    return text;
  }
}

/** Generates a valid value for a codec, deterministically from the seed. */
export function generateValue<Value>(codec: Codec<Value>, seed: number): Value {
  const reader = new RandomReader(seed);
  for (let attempt = 0; attempt < attemptsMax; attempt += 1) {
    try {
      return codec.read(reader);
    } catch (error) {
      if (!(error instanceof MalformedBytes)) throw error;
    }
  }
  throw new Error('cannot generate a valid value for the codec');
}
