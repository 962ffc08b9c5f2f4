import { zstdCompressSync, zstdDecompressSync } from 'node:zlib';
import type { Compression } from '../../storage/archive/compression.ts';
import type { Coverage } from '../core/coverage.ts';
import type { Random } from '../core/random.ts';

/** Blocks are small like the files, and nothing waits for a real thread. */
export const simulatedCompression: Compression = {
  blockMinBytes: 256,
  blockMaxBytes: 4096,
  compress: async contents => contents.map(content => zstdCompressSync(content)),
  decompress: async compressed => zstdDecompressSync(compressed),
};

const faultShare = 0.15;

type Blocks = readonly Buffer[];

/** What a thread can return in place of `blocks`. `previous` is its reply to the request before. */
const faults = {
  late: (_: Blocks, previous: Blocks): Blocks => previous,
  missing: (blocks: Blocks): Blocks => blocks.slice(1),
  // The length and the numbers stay, so only a comparison of the content finds this.
  wrong: (blocks: Blocks): Blocks =>
    blocks.map(block => {
      const content = zstdDecompressSync(block);
      return zstdCompressSync(content.fill('?', content.length - 1));
    }),
  failed(): Blocks {
    throw new Error('the thread has exited');
  },
};

/** Returns a compression whose thread sometimes fails, or replies with other blocks. */
export function createFaultyCompression(random: Random, coverage: Coverage): Compression {
  let last: Blocks = [];
  return {
    ...simulatedCompression,
    async compress(contents) {
      const previous = last;
      const blocks = await simulatedCompression.compress(contents);
      last = blocks;
      if (!random.chance(faultShare)) return blocks;
      const fault = random.pick(['late', 'missing', 'wrong', 'failed'] as const);
      coverage.increment(`compressed block ${fault}`);
      return faults[fault](blocks, previous);
    },
  };
}
