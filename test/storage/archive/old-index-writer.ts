import { crc32 } from 'node:zlib';
import { ByteWriter } from '../../../src/common/codec/byte-writer.ts';
import { encode } from '../../../src/common/codec/codec.ts';
import { murmur3 } from '../../../src/common/codec/murmur3.ts';
import { type ArchiveFile, archiveMagic } from '../../../src/storage/archive/archive-file.ts';
import {
  blockListCodec,
  oldIndexMagic,
  type Summary,
  streamNameCodec,
  summaryCodec,
} from '../../../src/storage/archive/index/old-index.ts';
import type { JournalArchive } from '../../../src/storage/archive/journal-archive.ts';
import type { FramePosition } from '../../../src/storage/fs/frames.ts';

const [blockMaxBytes, namesPerPage] = [16 * 1024, 256];

type Block = FramePosition & { readonly firstSeq: number; readonly times: number[] };

/** Encodes the index that release 0.8.0 writes for a file. */
export async function encodeOldIndex(archive: JournalArchive, file: ArchiveFile): Promise<Buffer> {
  const blocks: Block[] = [];
  const blocksByStream = new Map<string, Set<number>>();
  let position: FramePosition = { offset: archiveMagic.length, crc: 0 };
  const batches = archive.readFile(file, undefined, ({ firstSeq, wallMs, stream }, end) => {
    const block = blocks.at(-1);
    if (block !== undefined && end.offset - block.offset <= blockMaxBytes) block.times.push(wallMs);
    else blocks.push({ firstSeq, ...position, times: [wallMs] });
    position = end;
    if (stream !== undefined)
      blocksByStream.set(stream, (blocksByStream.get(stream) ?? new Set()).add(blocks.length - 1));
  });
  for await (const _ of batches);
  const table = new ByteWriter();
  for (const { firstSeq, offset, crc, times } of blocks)
    for (const cell of [firstSeq, offset, crc, Math.min(...times), Math.max(...times)])
      table.float(cell);
  const { content, ...names } = encodeNames(blocksByStream);
  const times = blocks.flatMap(block => block.times);
  const summary = encode(summaryCodec, {
    archiveBytes: position.offset,
    minMs: Math.min(...times),
    maxMs: Math.max(...times),
    blocks: table.finish(),
    ...names,
  });
  const header = Buffer.alloc(8);
  header.writeUInt32LE(summary.length, 0);
  header.writeUInt32LE(crc32(summary), 4);
  return Buffer.concat([oldIndexMagic, header, summary, content]);
}

function encodeNames(
  blocksByStream: ReadonlyMap<string, Set<number>>,
): Pick<Summary, 'pages' | 'nameFilter'> & { readonly content: Uint8Array } {
  const names = [...blocksByStream.keys()].sort((a, b) => (a < b ? -1 : 1));
  const nameFilter = new Uint8Array(names.length);
  for (const bit of names.flatMap(name => murmur3(name).map(word => word % (8 * names.length))))
    nameFilter[bit >>> 3] = (nameFilter[bit >>> 3] ?? 0) | (1 << (bit & 7));
  const writer = new ByteWriter();
  const pages: Summary['pages'][number][] = [];
  while (names.length > 0) {
    const [offset, firstName = ''] = [writer.length, names[0]];
    const listed = names.splice(0, namesPerPage).flatMap(name => {
      const numbers = [...(blocksByStream.get(name) ?? [])];
      streamNameCodec.write(writer, name);
      blockListCodec.write(writer, numbers);
      return numbers;
    });
    const page = writer.finish().subarray(offset);
    const range = { firstBlock: Math.min(...listed), lastBlock: Math.max(...listed) };
    pages.push({ firstName, offset, sizeBytes: page.length, crc: crc32(page), ...range });
  }
  return { pages, nameFilter, content: writer.finish() };
}
