import { mebibyte } from '../../common/types.ts';
import type { Piece__Output as WirePiece } from '../generated/gossipraft/Piece.ts';
import { count, MalformedMessage } from './validate.ts';

/*
 * Splits large payloads into chunks. Each gRPC message is encoded, sent and decoded as a unit, so a
 * large one would delay urgent messages.
 */

/** The maximum payload of one message, excluding its envelope. */
export const pieceMaxBytes = 256 * 1024;
/**
 * The minimum size of every chunk but the last. Tiny chunks would use far more memory than their
 * size.
 */
const pieceMinBytes = 16 * 1024;
/** The maximum size of a reassembled payload. The gateway accepts at most half of this. */
export const wholeMaxBytes = 32 * mebibyte;

export type Piece = { readonly offset: number; readonly totalBytes: number };
export type Part = { readonly bytes: Uint8Array; readonly piece: Piece };

/** Splits a payload into chunks, in order. */
export function* partsOf(whole: Uint8Array): Generator<Part> {
  const totalBytes = whole.length;
  for (let offset = 0; offset < totalBytes; offset += pieceMaxBytes) {
    const bytes = whole.subarray(offset, offset + pieceMaxBytes);
    yield { bytes, piece: { offset, totalBytes } };
  }
}

/** A memory budget for incomplete payloads, shared by all senders. */
export type Room = { usedBytes: number; readonly maxBytes: number };

/**
 * Thrown when the reassembly budget is exhausted. The chunk is valid and the sender can retry
 * later.
 */
export class NoRoomForParts extends MalformedMessage {}

/**
 * Reassembles a chunked payload. Memory is used only for the bytes received, never for the
 * announced size. A chunk must either continue the current payload or start a new one.
 */
export class Assembly {
  readonly #room: Room;
  #name = '';
  #totalBytes = 0;
  #parts: Uint8Array[] = [];
  #bytes = 0;

  constructor(room: Room) {
    this.#room = room;
  }

  /**
   * Adds a chunk of the payload `name`, and returns the payload once it is complete. Throws a
   * MalformedMessage for an invalid chunk.
   */
  take(name: string, bytes: Uint8Array, wire: WirePiece): Uint8Array | undefined {
    const offset = count(wire.offset, 'piece.offset');
    const totalBytes = count(wire.totalBytes, 'piece.totalBytes');
    if (offset === 0) this.drop();
    else if (name !== this.#name || totalBytes !== this.#totalBytes || offset !== this.#bytes) {
      throw new MalformedMessage(`the chunk at byte ${offset} does not follow the previous chunk`);
    }
    this.#check(bytes, offset, totalBytes);
    this.#name = name;
    this.#totalBytes = totalBytes;
    this.#parts.push(bytes);
    this.#bytes += bytes.length;
    this.#room.usedBytes += bytes.length;
    if (this.#bytes < totalBytes) return undefined;
    const whole = joined(this.#parts, totalBytes);
    this.drop();
    return whole;
  }

  /** Whether an incomplete payload is waiting for more chunks. */
  get isWaiting(): boolean {
    return this.#bytes > 0;
  }

  /** Discards the incomplete payload and releases its memory. */
  drop(): void {
    this.#room.usedBytes -= this.#bytes;
    this.#parts = [];
    this.#bytes = 0;
    this.#totalBytes = 0;
  }

  #check({ length }: Uint8Array, offset: number, totalBytes: number): void {
    if (totalBytes > wholeMaxBytes) {
      throw new MalformedMessage(
        `a chunked payload of ${totalBytes} bytes exceeds the limit of ${wholeMaxBytes}`,
      );
    }
    const leastBytes = Math.max(1, Math.min(pieceMinBytes, totalBytes - offset));
    if (length < leastBytes || length > pieceMaxBytes || offset + length > totalBytes) {
      throw new MalformedMessage(
        `invalid chunk size: ${length} bytes at offset ${offset} of ${totalBytes}`,
      );
    }
    if (this.#room.usedBytes + length > this.#room.maxBytes) {
      // The sender retries from the first chunk, so release the memory for other senders.
      this.drop();
      throw new NoRoomForParts('too many incomplete chunked payloads are buffered; retry later');
    }
  }
}

function joined(parts: readonly Uint8Array[], totalBytes: number): Uint8Array {
  const whole = Buffer.allocUnsafeSlow(totalBytes);
  let offset = 0;
  for (const part of parts) {
    whole.set(part, offset);
    offset += part.length;
  }
  return whole;
}
