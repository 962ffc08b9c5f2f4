import { overlaps } from '../../../common/seq-range.ts';
import { type ArchivedBatch, decodeBatch, toRange } from '../../../formats/journal-batch.ts';
import { frameHeaderBytes, joinPayloads } from '../../fs/frames.ts';
import { type ArchiveFile, requireFile } from '../archive-file.ts';
import { decompressBlock, isBlock } from '../block.ts';
import type { Compression } from '../compression.ts';
import { isUncheckedHole } from '../read-frames.ts';
import type { Place } from './format.ts';
import { DamagedRunError, type IndexRun } from './run.ts';
import type { IndexedFiles } from './run-store.ts';

/** The places that one run has found, and the files that it covers. */
export type FoundPlaces = {
  readonly run: IndexRun;
  readonly files: readonly ArchiveFile[];
  readonly places: readonly Place[];
};

/** Frames that follow each other in a file, and so are read and verified as one. */
export type FrameSpan = Pick<Place, 'offset' | 'previousCrc'> & {
  readonly path: string;
  readonly file: ArchiveFile;
  readonly run: IndexRun;
  /** The file is damaged, but its last check has passed this frame. */
  readonly isSalvaged: boolean;
  sizeBytes: number;
  frameCount: number;
};

/** Returns the spans of the first `countMax` places, up to one that is known to be damaged. */
export function toSpans(
  found: readonly FoundPlaces[],
  countMax: number,
  damage: Pick<IndexedFiles, 'findDamage'>,
): { readonly spans: FrameSpan[]; readonly placeCount: number } {
  const spans: FrameSpan[] = [];
  let placeCount = 0;
  for (const { run, files, places } of found) {
    let previous: Place | undefined;
    for (const place of places.slice(0, countMax - placeCount)) {
      const file = requireFile(files, place.firstSeq);
      const missing = damage.findDamage(file);
      if (missing?.some(range => overlaps(range, toRange(place)))) return { spans, placeCount };
      const isInPreviousBlock = place.offset === previous?.offset && file === spans.at(-1)?.file;
      if (!isInPreviousBlock)
        addFrame(spans, place, { file, run, isSalvaged: missing !== undefined });
      previous = place;
      placeCount += 1;
    }
  }
  return { spans, placeCount };
}

function addFrame(
  spans: FrameSpan[],
  { offset, previousCrc, blockBytes, sizeBytes }: Place,
  { file, run, isSalvaged }: Pick<FrameSpan, 'file' | 'run' | 'isSalvaged'>,
): void {
  let span = spans.at(-1);
  if (isSalvaged || span?.file !== file || span.offset + span.sizeBytes !== offset) {
    const { path } = file;
    span = { path, file, run, offset, previousCrc, isSalvaged, sizeBytes: 0, frameCount: 0 };
    spans.push(span);
  }
  span.sizeBytes += blockBytes || sizeBytes;
  span.frameCount += 1;
}

/** Verifies a span like `joinPayloads`, and returns the bounds of its payloads. */
const verifySpan = (span: FrameSpan, frames: Buffer): number[] | undefined =>
  span.isSalvaged && isUncheckedHole(frames)
    ? [frameHeaderBytes, frames.length]
    : joinPayloads(frames, span.frameCount, span.previousCrc >>> 0);

/**
 * Decodes the contents of spans, in their order. A descending read has one frame in each. Throws a
 * DamagedRunError if one is missing or damaged.
 */
export async function decodeSpans(
  spans: readonly FrameSpan[],
  contents: readonly (Buffer | undefined)[],
  isDescending: boolean,
  compression: Compression,
): Promise<ArchivedBatch[]> {
  const readBlock = async (span: FrameSpan, payload: Buffer): Promise<ArchivedBatch[]> => {
    const block = await decompressBlock(payload, compression);
    if (block === undefined) throw new DamagedRunError(span.run, span.file);
    return isDescending ? block.toReversed() : block;
  };
  const batches: ArchivedBatch[] = [];
  for (const [at, span] of spans.entries()) {
    const frames = contents[at];
    const bounds = frames && verifySpan(span, frames);
    if (frames === undefined || bounds === undefined)
      throw new DamagedRunError(span.run, span.file);
    for (let next = 1; next < bounds.length; next += 1) {
      const [start, end] = [bounds[next - 1], bounds[next]];
      if (isBlock(frames, start))
        batches.push(...(await readBlock(span, frames.subarray(start, end))));
      else batches.push(decodeBatch(frames, start, end));
    }
  }
  return batches;
}
