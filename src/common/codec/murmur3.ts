const c1 = 0x239b961b;
const c2 = 0xab0e9789;
const c3 = 0x38b34ae5;
const c4 = 0xa1e38b93;
/** UTF-16 code units in a block of 16 bytes. */
const codeUnitsPerBlock = 8;

const rotateLeft = (word: number, bits: number): number => (word << bits) | (word >>> (32 - bits));

function finalMix(word: number): number {
  let hash = word ^ (word >>> 16);
  hash = Math.imul(hash, 0x85ebca6b);
  hash ^= hash >>> 13;
  hash = Math.imul(hash, 0xc2b2ae35);
  return hash ^ (hash >>> 16);
}

/**
 * MurmurHash3 (x86, 128 bits, seed 0) of a string's UTF-16 bytes, as four 32-bit words. Accidental
 * collisions are negligible. Deliberate ones are easy to construct, so the hash must not decide
 * access.
 */
export function murmur3(text: string): readonly [number, number, number, number] {
  let h1 = 0;
  let h2 = 0;
  let h3 = 0;
  let h4 = 0;
  const { length } = text;
  const codeUnitAt = (offset: number): number => (offset < length ? text.charCodeAt(offset) : 0);
  const wordAt = (offset: number): number => codeUnitAt(offset) | (codeUnitAt(offset + 1) << 16);
  let offset = 0;
  for (; offset + codeUnitsPerBlock <= length; offset += codeUnitsPerBlock) {
    h1 ^= Math.imul(rotateLeft(Math.imul(wordAt(offset), c1), 15), c2);
    h1 = (Math.imul(rotateLeft(h1, 19) + h2, 5) + 0x561ccd1b) | 0;
    h2 ^= Math.imul(rotateLeft(Math.imul(wordAt(offset + 2), c2), 16), c3);
    h2 = (Math.imul(rotateLeft(h2, 17) + h3, 5) + 0x0bcaa747) | 0;
    h3 ^= Math.imul(rotateLeft(Math.imul(wordAt(offset + 4), c3), 17), c4);
    h3 = (Math.imul(rotateLeft(h3, 15) + h4, 5) + 0x96cd1c35) | 0;
    h4 ^= Math.imul(rotateLeft(Math.imul(wordAt(offset + 6), c4), 18), c1);
    h4 = (Math.imul(rotateLeft(h4, 13) + h1, 5) + 0x32ac3b17) | 0;
  }
  // Mix in the final partial block. Zero padding does not affect the hash.
  h4 ^= Math.imul(rotateLeft(Math.imul(wordAt(offset + 6), c4), 18), c1);
  h3 ^= Math.imul(rotateLeft(Math.imul(wordAt(offset + 4), c3), 17), c4);
  h2 ^= Math.imul(rotateLeft(Math.imul(wordAt(offset + 2), c2), 16), c3);
  h1 ^= Math.imul(rotateLeft(Math.imul(wordAt(offset), c1), 15), c2);
  const byteLength = 2 * length;
  h1 ^= byteLength;
  h2 ^= byteLength;
  h3 ^= byteLength;
  h4 ^= byteLength;
  h1 = (h1 + h2 + h3 + h4) | 0;
  h2 = (h2 + h1) | 0;
  h3 = (h3 + h1) | 0;
  h4 = (h4 + h1) | 0;
  h1 = finalMix(h1);
  h2 = finalMix(h2);
  h3 = finalMix(h3);
  h4 = finalMix(h4);
  h1 = (h1 + h2 + h3 + h4) | 0;
  return [h1 >>> 0, (h2 + h1) >>> 0, (h3 + h1) >>> 0, (h4 + h1) >>> 0];
}
