import { decodeUtf8 } from '../../../common/codec/byte-string.ts';
import { type BatchExtent, holeFrameBytes } from '../../../formats/journal-batch.ts';
import { allBatchesName, PageCursor, pageBytes } from './format.ts';
import type { IndexRun } from './run.ts';

const leavesPerRead = 32;

/** Yields each batch in the run of one file once, stream by stream, and then those without a stream. */
export async function* readExtents(run: IndexRun): AsyncGenerator<readonly BatchExtent[]> {
  for (let first = 0; first < run.leafCount; first += leavesPerRead) {
    const pages = await run.readLeaves(first, Math.min(leavesPerRead, run.leafCount - first));
    const extents: BatchExtent[] = [];
    for (let offset = 0; offset < pages.length; offset += pageBytes)
      addExtents(run, new PageCursor(pages.subarray(offset)), extents);
    yield extents;
  }
}

function addExtents({ identity }: IndexRun, cursor: PageCursor, extents: BatchExtent[]): void {
  while (cursor.advance()) {
    const name = cursor.readName();
    const stream = name === allBatchesName ? undefined : decodeUtf8(name);
    cursor.readPlaces(identity, ({ firstSeq, count, wallMs, sizeBytes, nameLeaf }) => {
      if (nameLeaf === 0 && sizeBytes > holeFrameBytes)
        extents.push({ stream, firstSeq, count, wallMs, sizeBytes });
    });
  }
}
