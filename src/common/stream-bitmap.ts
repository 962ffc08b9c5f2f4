import { murmur3 } from './codec/murmur3.ts';

/* A set of stream names with one bit for each hash. It lacks none of its names, but admits others. */

/** With this many bytes for each name, a bitmap admits about 3% of the other names. */
const bytesPerName = 4;
export const streamBitmapMaxBytes = 128 * 1024;

export function createStreamBitmap(names: readonly string[]): Uint8Array {
  const bitmap = new Uint8Array(Math.min(bytesPerName * (names.length + 1), streamBitmapMaxBytes));
  for (const name of names) {
    const bit = findBit(bitmap, name);
    bitmap[bit >>> 3] = (bitmap[bit >>> 3] ?? 0) | (1 << (bit & 7));
  }
  return bitmap;
}

export function admitsStream(bitmap: Uint8Array, name: string): boolean {
  const bit = findBit(bitmap, name);
  return ((bitmap[bit >>> 3] ?? 0) & (1 << (bit & 7))) !== 0;
}

const findBit = ({ length }: Uint8Array, name: string): number => murmur3(name)[0] % (8 * length);
