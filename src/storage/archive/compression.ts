import { promisify } from 'node:util';
import { constants, zstdDecompress, zstdDecompressSync } from 'node:zlib';
import { CompressThread } from './compress-thread-client.ts';

/** How an archive forms and compresses its blocks. The simulator passes small ones, without threads. */
export type Compression = {
  /** Fewer bytes shrink too little to pay for decompressing them at each read. */
  readonly blockMinBytes: number;
  /** Only a block with a single batch is larger. */
  readonly blockMaxBytes: number;
  /** Resolves to an empty list if it cannot compress now. */
  compress(contents: readonly Buffer[]): Promise<readonly Buffer[]>;
  decompress(compressed: Buffer, contentBytes: number): Promise<Buffer>;
};

/** Decompressing this much takes under half a millisecond. A trip to the thread pool costs a third of that. */
const inPlaceMaxBytes = 256 * 1024;
const decompressInPool = promisify(zstdDecompress);
const thread = new CompressThread();

export const nodeCompression: Compression = {
  blockMinBytes: 4 * 1024,
  blockMaxBytes: 16 * 1024,
  compress: contents => thread.compress(contents),
  decompress: async (compressed, contentBytes) =>
    (contentBytes > inPlaceMaxBytes ? decompressInPool : zstdDecompressSync)(compressed, {
      // An output buffer that does not fill up saves a second pass and a copy.
      chunkSize: contentBytes + constants.Z_MIN_CHUNK,
    }),
};
