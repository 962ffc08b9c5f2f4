import { mebibyte } from '../../common/types.ts';
import type { Entry } from '../../consensus/state/types.ts';
import { encodeEntry, recordBytes } from './record.ts';
import { type Segment, setEntryOffset } from './segment.ts';

/** Larger buffers are not retained for reuse. */
const retainedBufferMaxBytes = mebibyte;

/**
 * Encodes the entries of a group commit into one reusable buffer. Fresh buffers would need zeroing,
 * and their off-heap memory would trigger garbage collection.
 */
export class GroupEncoder {
  #buffer = Buffer.alloc(0);

  /** Returns the bytes to append, valid until the next call, and the CRC of the last record. */
  encode(
    segment: Segment,
    entries: readonly Entry[],
    durableBefore: number,
  ): { readonly bytes: Buffer; readonly lastCrc: number } {
    const sizeBytes = entries.reduce((sum, entry) => sum + recordBytes(entry), 0);
    const buffer = this.#getBuffer(sizeBytes);
    let offset = 0;
    let lastCrc = segment.lastCrc;
    for (const entry of entries) {
      lastCrc = encodeEntry(buffer, offset, entry, { previousCrc: lastCrc, durableBefore });
      setEntryOffset(segment, entry.index, segment.endOffset + offset);
      offset += recordBytes(entry);
    }
    return { bytes: buffer.subarray(0, sizeBytes), lastCrc };
  }

  #getBuffer(sizeBytes: number): Buffer {
    if (sizeBytes > retainedBufferMaxBytes) return Buffer.allocUnsafe(sizeBytes);
    if (sizeBytes > this.#buffer.length) {
      this.#buffer = Buffer.allocUnsafe(Math.min(retainedBufferMaxBytes, 2 * sizeBytes));
    }
    return this.#buffer;
  }
}
