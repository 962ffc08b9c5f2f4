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
