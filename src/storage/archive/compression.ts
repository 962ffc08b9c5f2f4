import { promisify } from 'node:util';
import { constants, deflateRaw, inflateRaw, inflateRawSync, type ZlibOptions } from 'node:zlib';

/** How an archive forms and compresses its blocks. The simulator passes small ones, without threads. */
export type Compression = {
  /** Fewer bytes shrink too little to pay for inflating them at each read. */
  readonly blockMinBytes: number;
  /** Only a block with a single batch is larger. */
  readonly blockMaxBytes: number;
  deflate(content: Buffer): Promise<Buffer>;
  inflate(deflated: Buffer, contentBytes: number): Promise<Buffer>;
};

/** Inflating this much takes under half a millisecond, and less than a trip to the thread pool. */
const inflatedInPlaceMaxBytes = 256 * 1024;
const [deflate, inflate] = [promisify(deflateRaw), promisify(inflateRaw)];

/** An output buffer that does not fill up saves zlib a second pass and a copy. */
const fitOutput = (bytes: number): ZlibOptions => ({ chunkSize: bytes + constants.Z_MIN_CHUNK });

export const nodeCompression: Compression = {
  blockMinBytes: 4 * 1024,
  blockMaxBytes: 16 * 1024,
  deflate: content =>
    deflate(content, { level: constants.Z_BEST_SPEED, ...fitOutput(content.length >> 1) }),
  inflate: async (deflated, contentBytes) =>
    (contentBytes > inflatedInPlaceMaxBytes ? inflate : inflateRawSync)(
      deflated,
      fitOutput(contentBytes),
    ),
};
