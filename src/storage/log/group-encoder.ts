import { mebibyte } from '../../common/types.ts';
import type { Entry } from '../../consensus/state/types.ts';
import { encodeEntry, recordBytes } from './record.ts';
import { noteCheckpoint, type Segment } from './segment.ts';

/** More than is kept for the next group. */
const keptMaxBytes = mebibyte;

/**
 * Puts the records of many entries into one buffer, which the next group uses again: new ones would
 * have to be filled with zeros, and make the garbage collector run for memory outside its heap.
 */
export class GroupEncoder {
  #buffer = Buffer.alloc(0);

  /** What continues the segment, valid until the next group, and the crc of its last record. */
  encode(
    segment: Segment,
    entries: readonly Entry[],
    durableBefore: number,
  ): { readonly bytes: Buffer; readonly lastCrc: number } {
    const sizeBytes = entries.reduce((sum, entry) => sum + recordBytes(entry), 0);
    const buffer = this.#room(sizeBytes);
    let offset = 0;
    let lastCrc = segment.lastCrc;
    for (const entry of entries) {
      lastCrc = encodeEntry(buffer, offset, entry, { previousCrc: lastCrc, durableBefore });
      noteCheckpoint(segment, entry.index, segment.endOffset + offset);
      offset += recordBytes(entry);
    }
    return { bytes: buffer.subarray(0, sizeBytes), lastCrc };
  }

  #room(sizeBytes: number): Buffer {
    if (sizeBytes > keptMaxBytes) return Buffer.allocUnsafe(sizeBytes);
    if (sizeBytes > this.#buffer.length) {
      this.#buffer = Buffer.allocUnsafe(Math.min(keptMaxBytes, 2 * sizeBytes));
    }
    return this.#buffer;
  }
}
