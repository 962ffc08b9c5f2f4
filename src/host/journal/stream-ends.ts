import { binarySearch } from '../../common/collections/binary-search.ts';
import { withoutLost } from '../../machines/journal/lost-ranges.ts';
import type { JournalState } from '../../machines/journal/state.ts';
import { findEntryStart } from './trimmed-entries.ts';

/** The first and last entries of the streams of a base, as far as a point still shows them. */
export class StreamEnds {
  readonly #seqs: Float64Array;

  constructor(
    base: JournalState,
    point: JournalState,
    span: { readonly first: number; readonly last: number },
  ) {
    const seqs: number[] = [];
    const isLost = (seq: number): boolean =>
      withoutLost(point, { firstSeq: seq, lastSeq: seq }).length === 0;
    for (const { name, first, last } of base.streams.values()) {
      const start = Math.max(span.first, findEntryStart(point, name));
      seqs.push(...[first, last].filter(seq => seq >= start && seq <= span.last && !isLost(seq)));
    }
    this.#seqs = Float64Array.from(seqs).sort();
  }

  /** Returns one of the entries that lies in a hole, given the first number of each and the number after it. */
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
