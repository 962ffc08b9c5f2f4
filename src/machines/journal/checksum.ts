const fnvPrime = 0x01000193;

/** The checksum of an empty journal: the offset basis of FNV-1a. */
export const initialChecksum = 0x811c9dc5;

/** Continues a 32-bit FNV-1a hash over a batch. Changing it requires a new feature level. */
export function extendChecksum(checksum: number, batch: Uint8Array): number {
  let hash = checksum;
  for (let offset = 0; offset < batch.length; offset += 1) {
    hash = Math.imul(hash ^ (batch[offset] ?? 0), fnvPrime);
  }
  return hash >>> 0;
}
