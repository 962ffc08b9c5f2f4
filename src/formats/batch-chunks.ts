import { type BatchSelection, continueAfter } from '../common/journal-filter.ts';
import { mebibyte } from '../common/types.ts';
import type { ArchivedBatch, BatchExtent } from './journal-batch.ts';

/* A selection is read in chunks: the batches of one are located first, and then fetched together. */

export const chunkMaxBatches = 1000;
/** Only a chunk with a single batch is larger. */
const chunkMaxBytes = mebibyte;

/** The first batches of a selection, which may be none, and what remains of it. */
export type BatchChunk = {
  readonly batches: readonly ArchivedBatch[];
  readonly rest: BatchSelection;
};

type Extent = Pick<BatchExtent, 'firstSeq' | 'count' | 'sizeBytes'>;

/**
 * Yields the batches of a selection. `limit` is the number of entries that the caller expects to take.
 * Beyond it, each chunk doubles the total, so a caller that stops has used half of what was read.
 */
export async function* readChunks(
  selection: BatchSelection,
  limit: number,
  readChunk: (rest: BatchSelection, count: number) => Promise<BatchChunk>,
): AsyncGenerator<readonly ArchivedBatch[]> {
  let total = 0;
  for (let rest = selection; rest.firstSeq <= rest.lastSeq;) {
    const chunk = await readChunk(rest, total < limit ? limit - total : total);
    for (const batch of chunk.batches) total += countSelected(rest, batch);
    // A search that finds nothing also looks further each time.
    if (chunk.batches.length > 0) yield chunk.batches;
    else total = total < limit ? limit : 2 * total;
    total = Math.min(total, Number.MAX_SAFE_INTEGER);
    rest = chunk.rest;
  }
}

/** Takes the first `count` entries from the places that a search of the range `searched` has found. */
export function takeChunk<Place extends Extent>(
  found: readonly Place[],
  selection: BatchSelection,
  count: number,
  searched: Pick<BatchSelection, 'firstSeq' | 'lastSeq'>,
): { readonly places: readonly Place[]; readonly rest: BatchSelection } {
  let [end, entryCount, sizeBytes] = [0, 0, 0];
  for (const place of found) {
    sizeBytes += place.sizeBytes;
    if (end > 0 && (entryCount >= count || sizeBytes > chunkMaxBytes || end === chunkMaxBatches)) {
      const { firstSeq, count: lastCount } = found[end - 1] as Place;
      const rest = continueAfter(selection, { firstSeq, lastSeq: firstSeq + lastCount - 1 });
      return { places: found.slice(0, end), rest };
    }
    entryCount += countSelected(selection, place);
    end += 1;
  }
  return { places: found, rest: continueAfter(selection, searched) };
}

export const countSelected = (
  selection: BatchSelection,
  { firstSeq, count }: Omit<Extent, 'sizeBytes'>,
): number =>
  Math.min(selection.lastSeq + 1, firstSeq + count) - Math.max(selection.firstSeq, firstSeq);
