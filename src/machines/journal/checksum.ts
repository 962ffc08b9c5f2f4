const fnvPrime = 0x01000193;

/** The checksum of an empty journal: the offset basis of FNV-1a. */
export const initialChecksum = 0x811c9dc5;

/** Continues a 32-bit FNV-1a hash over a part of a batch. Changing it requires a new feature level. */
export function extendChecksum(
  checksum: number,
  batch: Uint8Array,
  start = 0,
  end = batch.length,
): number {
  let hash = checksum | 0;
  const stop = Math.min(end, batch.length);
  for (let offset = start; offset < stop; offset += 1) {
    hash = Math.imul(hash ^ (batch[offset] ?? 0), fnvPrime);
  }
  return hash >>> 0;
}

/** Like `extendChecksum`, but takes four bytes per multiplication. It is used from feature level 15 on. */
export function extendChecksumByWords(
  checksum: number,
  batch: Uint8Array,
  start: number,
  end: number,
): number {
  const view = new DataView(batch.buffer, batch.byteOffset, batch.length);
  let [hash, offset] = [checksum | 0, start];
  for (const lastOffset = Math.min(end, batch.length) - 4; offset <= lastOffset; offset += 4) {
    hash = Math.imul(hash ^ view.getInt32(offset, true), 0x9e3779b1 | 0);
    // A product never carries a difference in its high bits to the low ones.
    hash ^= hash >>> 15;
  }
  return extendChecksum(hash, batch, offset, end);
}
