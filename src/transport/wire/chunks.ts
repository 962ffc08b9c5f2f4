import type { BufferHolder } from '../../common/memory/buffer-holder.ts';
import { mebibyte } from '../../common/types.ts';
import type { Piece__Output as WirePiece } from '../generated/gossipraft/Piece.ts';
import { MalformedMessage, requireCount } from './validate.ts';

/*
 * Splits large payloads into chunks. Each gRPC message is encoded, sent and decoded as a unit, so a
 * large one would delay urgent messages.
 */

/** The maximum payload of one message, excluding its envelope. */
export const chunkMaxBytes = 256 * 1024;
/** A probe fills more than a packet, or it would pass a link that drops only large ones. */
export const paddingBytes = 1500;
/**
 * The minimum size of every chunk but the last. Tiny chunks would use far more memory than their
 * size.
 */
const chunkMinBytes = 16 * 1024;
/** The maximum size of a reassembled payload. The gateway accepts at most half of this. */
export const reassembledMaxBytes = 32 * mebibyte;

export type ChunkHeader = { readonly offset: number; readonly totalBytes: number };
export type Chunk = { readonly bytes: Uint8Array; readonly piece: ChunkHeader };

/** Splits a payload into chunks, in order. */
export function* splitIntoChunks(payload: Uint8Array): Generator<Chunk> {
  const totalBytes = payload.length;
  for (let offset = 0; offset < totalBytes; offset += chunkMaxBytes) {
    const bytes = payload.subarray(offset, offset + chunkMaxBytes);
    yield { bytes, piece: { offset, totalBytes } };
  }
}

/** Thrown when the buffer budget has no room. The chunk is valid and the sender can retry later. */
export class NoRoomForChunk extends MalformedMessage {}

/**
 * Reassembles a chunked payload. The announced size is allocated only once half of it has
 * arrived. A chunk must either continue the current payload or start a new one.
 */
export class ChunkAssembler {
  readonly #holder: BufferHolder | undefined;
  #payloadId = '';
  #totalBytes = 0;
  /** The chunks that have not been copied to `#payload`. */
  #chunks: Uint8Array[] = [];
  #payload: Buffer | undefined;
  #copiedBytes = 0;
  #receivedBytes = 0;

  /** A client's chunks count in the buffer budget through `holder`. */
  constructor(holder?: BufferHolder) {
    this.#holder = holder;
  }

  /**
   * Adds a chunk of the payload `payloadId`, and returns the payload once it is complete. Throws a
   * MalformedMessage for an invalid chunk.
   */
  add(payloadId: string, bytes: Uint8Array, chunkHeader: WirePiece): Uint8Array | undefined {
    const offset = requireCount(chunkHeader.offset, 'piece.offset');
    const totalBytes = requireCount(chunkHeader.totalBytes, 'piece.totalBytes');
    if (offset === 0) this.drop();
    else if (
      payloadId !== this.#payloadId ||
      totalBytes !== this.#totalBytes ||
      offset !== this.#receivedBytes
    ) {
      throw new MalformedMessage(`the chunk at byte ${offset} does not follow the previous chunk`);
    }
    this.#validateChunk(bytes, offset, totalBytes);
    this.#payloadId = payloadId;
    this.#totalBytes = totalBytes;
    this.#chunks.push(bytes);
    this.#receivedBytes += bytes.length;
    this.#holder?.setState('awaitsClient');
    if (2 * this.#receivedBytes < totalBytes) return undefined;
    // In the second half, each chunk copies two, because copying all at the end would be a long pause.
    const isComplete = this.#receivedBytes === totalBytes;
    const payload = this.#payload ?? Buffer.allocUnsafeSlow(totalBytes);
    this.#payload = payload;
    for (const chunk of this.#chunks.splice(0, isComplete ? this.#chunks.length : 2)) {
      payload.set(chunk, this.#copiedBytes);
      this.#copiedBytes += chunk.length;
    }
    if (!isComplete) return undefined;
    this.drop();
    return payload;
  }

  /** Whether an incomplete payload is waiting for more chunks. */
  get isWaiting(): boolean {
    return this.#receivedBytes > 0;
  }

  /** Discards the incomplete payload and releases its memory. */
  drop(): void {
    this.#holder?.resize(0);
    this.#chunks = [];
    this.#payload = undefined;
    this.#copiedBytes = 0;
    this.#receivedBytes = 0;
    this.#totalBytes = 0;
  }

  #validateChunk({ length }: Uint8Array, offset: number, totalBytes: number): void {
    if (totalBytes > reassembledMaxBytes) {
      throw new MalformedMessage(
        `a chunked payload of ${totalBytes} bytes exceeds the limit of ${reassembledMaxBytes}`,
      );
    }
    const minBytes = Math.max(1, Math.min(chunkMinBytes, totalBytes - offset));
    if (length < minBytes || length > chunkMaxBytes || offset + length > totalBytes) {
      throw new MalformedMessage(
        `invalid chunk size: ${length} bytes at offset ${offset} of ${totalBytes}`,
      );
    }
    if (this.#holder?.tryAdd(length) === false) {
      this.#holder.reportDelay();
      // The sender retries from the first chunk, so release the memory for other senders.
      this.drop();
      throw new NoRoomForChunk('the memory for requests and responses is used up; retry later');
    }
  }
}
