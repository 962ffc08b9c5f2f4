import type { ValueOf } from '../../common/codec/codec.ts';
import { bytes, count, fields, float, list, text } from '../../common/codec/codecs.ts';
import { murmur3 } from '../../common/codec/murmur3.ts';
import { streamNameMaxBytes } from '../../common/journal-filter.ts';

/*
 * The index of one archive file. It divides the file into blocks of whole frames, and consists of:
 * - a header: the magic bytes, and the size and CRC-32 of the summary;
 * - the summary, which readers keep in memory;
 * - pages of stream names in order. Each name is followed by a list of the blocks that hold it.
 * An index with other magic bytes is rebuilt, so a change of the format needs only new ones.
 */
export const indexMagic = Buffer.from('GRAFTIX1');
export const indexHeaderBytes = indexMagic.length + 8;

/** The columns of the block table, whose cells are doubles. `crc` precedes the block's frames. */
export const blockColumns = { firstSeq: 0, offset: 1, crc: 2, minMs: 3, maxMs: 4 } as const;
export const blockColumnCount = 5;

export const streamNameCodec = text({ max: streamNameMaxBytes });
export const blockListCodec = list(count());

const pageCodec = fields({
  firstName: streamNameCodec,
  /** Counted from the end of the summary. */
  offset: count(),
  sizeBytes: count(),
  crc: count(),
  /** The range of the blocks that the page lists. */
  firstBlock: count(),
  lastBlock: count(),
});
export type NamePage = ValueOf<typeof pageCodec>;

export const summaryCodec = fields({
  archiveBytes: count(),
  minMs: float,
  maxMs: float,
  blocks: bytes(),
  /** A Bloom filter of the names, so that a read of one stream skips most files that lack it. */
  nameFilter: bytes(),
  pages: list(pageCodec),
});
export type IndexSummary = ValueOf<typeof summaryCodec>;

/** The bits of a name in the filter. With one byte per name, 2.4% of other names pass it too. */
export const listFilterBits = (name: string, filter: Uint8Array): number[] =>
  murmur3(name).map(word => word % (8 * filter.length));
