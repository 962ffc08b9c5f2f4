import { type ArchivedBatch, decodeBatch } from '../../formats/journal-batch.ts';
import type { Compression } from './compression.ts';

/*
 * A frame of an archive file holds one batch, or a block: consecutive batches of one stream, each
 * after its length, and compressed together with Zstandard. A block's header has five doubles like that of a batch,
 * with the first sequence number and the count in the same places.
 */
const fields = { marker: 0, previousCrc: 8, contentBytes: 16, firstSeq: 24, count: 32 } as const;
const headerBytes = 40;
/** Stands in the place of a batch's log index. */
const blockMarker = -1;
export const batchLengthBytes = 4;

export type BlockHeader = {
  /** The checksum to which the frame is chained, so that a block can be checked alone. */
  readonly previousCrc: number;
  readonly contentBytes: number;
  readonly firstSeq: number;
  readonly count: number;
};

/** The blocks that were read, by their first batch. */
const origins = new WeakMap<
  ArchivedBatch,
  { readonly batches: readonly ArchivedBatch[]; readonly compressed: Buffer }
>();

export const isBlock = (bytes: Buffer, start = 0): boolean =>
  bytes.readDoubleLE(start + fields.marker) === blockMarker;

/* These two read the payload of either kind of frame. */
export const readFirstSeq = (bytes: Buffer, start = 0): number =>
  bytes.readDoubleLE(start + fields.firstSeq);
export const readCount = (bytes: Buffer, start = 0): number =>
  bytes.readDoubleLE(start + fields.count);

export const readPreviousCrc = (bytes: Buffer, start = 0): number =>
  bytes.readDoubleLE(start + fields.previousCrc) >>> 0;

export function encodeBlockHeader(header: BlockHeader): Buffer {
  const bytes = Buffer.allocUnsafe(headerBytes);
  bytes.writeDoubleLE(blockMarker, fields.marker);
  for (const name of ['previousCrc', 'contentBytes', 'firstSeq', 'count'] as const)
    bytes.writeDoubleLE(header[name], fields[name]);
  return bytes;
}

/**
 * Returns the batches of a block whose checksum is correct, or undefined if they are not those that
 * its header names. Release 0.11.0 could store the content of another block under a header.
 */
export async function decompressBlock(
  payload: Buffer,
  compression: Pick<Compression, 'decompress'>,
): Promise<ArchivedBatch[] | undefined> {
  const compressed = payload.subarray(headerBytes);
  const contentBytes = payload.readDoubleLE(fields.contentBytes);
  const content = await compression.decompress(compressed, contentBytes).catch(() => undefined);
  if (content?.length !== contentBytes) return undefined;
  const batches: ArchivedBatch[] = [];
  let nextSeq = readFirstSeq(payload);
  for (let offset = 0; offset < contentBytes;) {
    const start = offset + batchLengthBytes;
    offset = start + content.readUInt32LE(offset);
    const batch = decodeBatch(content, start, offset);
    if (batch.firstSeq !== nextSeq) return undefined;
    nextSeq += batch.count;
    batches.push(batch);
  }
  if (nextSeq !== readFirstSeq(payload) + readCount(payload)) return undefined;
  origins.set(batches[0] as ArchivedBatch, { batches, compressed });
  return batches;
}

/** If the batches are exactly those of a block that was read, returns its compressed content. */
export function findCompressed(batches: readonly ArchivedBatch[]): Buffer | undefined {
  const origin = origins.get(batches[0] as ArchivedBatch);
  const isUnchanged =
    origin?.batches.length === batches.length &&
    origin.batches.every((batch, at) => batch === batches[at]);
  return isUnchanged ? origin.compressed : undefined;
}
