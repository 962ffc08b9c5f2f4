import { binarySearch } from '../../common/collections/binary-search.ts';
import { type ArchivedBatch, isHole } from '../../formats/journal-batch.ts';
import { findEntryStart } from '../../host/journal/trimmed-entries.ts';
import type { JournalState } from '../../machines/journal/state.ts';
import type { Interval } from '../target/catalog.ts';
import { DamagedObjectError } from '../target/objects.ts';

/*
 * A journal object from below feature level 18 does not name the state that made its holes. A state
 * records only the first and the last entry of each stream, so this check of the holes is partial.
 */

/** Thrown for an intact journal object that has a hole in place of an entry that the point shows. */
export class LaterHoleError extends DamagedObjectError {}

/** Lists the first number of each hole and the number after it. This form takes little memory. */
export const listHoleEdges = (batches: readonly ArchivedBatch[]): number[] =>
  batches.filter(isHole).flatMap(({ firstSeq, count }) => [firstSeq, firstSeq + count]);

/** The first and last entries of the streams of a base, as far as a point still shows them. */
export class StreamEnds {
  readonly #seqs: Float64Array;

  constructor(base: JournalState, point: JournalState, span: Interval) {
    const seqs: number[] = [];
    for (const { name, first, last } of base.streams.values()) {
      const start = Math.max(span.first, findEntryStart(point, name));
      seqs.push(...[first, last].filter(seq => seq >= start && seq <= span.last));
    }
    this.#seqs = Float64Array.from(seqs).sort();
  }

  /** Returns one of the entries that lies in a hole, given the result of `listHoleEdges`. */
  findInHoles(edges: readonly number[]): number | undefined {
    const seqs = this.#seqs;
    for (let offset = 0; offset < edges.length; offset += 2) {
      const [first = 0, end = 0] = [edges[offset], edges[offset + 1]];
      const seq = seqs[binarySearch(0, seqs.length, at => (seqs[at] ?? 0) >= first)];
      if (seq !== undefined && seq < end) return seq;
    }
    return undefined;
  }
}
