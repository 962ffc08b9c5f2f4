import { promisify } from 'node:util';
import { constants, zstdDecompress, zstdDecompressSync } from 'node:zlib';
import { OnDemandThread } from '../../common/platform/on-demand-thread.ts';
import { type Bundle, pack, unpack } from './compress-thread-protocol.ts';

/** How an archive forms and compresses its blocks. The simulator passes small ones, without threads. */
export type Compression = {
  /** Fewer bytes shrink too little to pay for decompressing them at each read. */
  readonly blockMinBytes: number;
  /** Only a block with a single batch is larger. */
  readonly blockMaxBytes: number;
  /** Rejects if it cannot compress now. The caller verifies the results. */
  compress(contents: readonly Buffer[]): Promise<readonly Buffer[]>;
  decompress(compressed: Buffer, contentBytes: number): Promise<Buffer>;
};

/** Decompressing this much takes under half a millisecond. A trip to the thread pool costs a third of that. */
const inPlaceMaxBytes = 256 * 1024;
const decompressInPool = promisify(zstdDecompress);
/** The largest batch takes a fraction of a second. */
const threadTimeoutMs = 10_000;
const thread = new OnDemandThread<Bundle, Bundle>(
  () => new URL('./compress-thread.js', import.meta.url),
  threadTimeoutMs,
);

export const nodeCompression: Compression = {
  blockMinBytes: 4 * 1024,
  blockMaxBytes: 16 * 1024,
  async compress(contents) {
    const request = pack(contents);
    return unpack(await thread.request(request, [request.bytes]));
  },
  decompress: async (compressed, contentBytes) =>
    (contentBytes > inPlaceMaxBytes ? decompressInPool : zstdDecompressSync)(compressed, {
      // An output buffer that does not fill up saves a second pass and a copy.
      chunkSize: contentBytes + constants.Z_MIN_CHUNK,
    }),
};

/** Compresses each content, and rejects unless every result decompresses to exactly that content. */
export async function compressVerified(
  compression: Compression,
  contents: readonly Buffer[],
): Promise<readonly Buffer[]> {
  const blocks = await compression.compress(contents);
  for (const [at, content] of contents.entries()) {
    const block = blocks[at];
    const copy = block && (await compression.decompress(block, content.length));
    if (!copy?.equals(content)) throw new Error('a compressed block differs from its content');
  }
  return blocks;
}
