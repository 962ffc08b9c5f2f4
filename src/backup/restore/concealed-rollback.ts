import { isDeepStrictEqual } from 'node:util';
import type { BatchRow, BatchTable } from '../../machines/journal/batch-table.ts';
import { type Base, type Catalog, overlaps, type RestorableRange } from '../target/catalog.ts';

/*
 * Releases up to 0.10.0 could miss a rollback of the disks within a gap, and then used the journal
 * objects of the discarded history. A state lists its recent batches, also the trimmed ones, so the
 * bases on both sides of the gap reveal that.
 */

/** A base, and the last batch in its table. */
type LastBatch = { readonly base: Base; readonly row: BatchRow | undefined };

/** Finds the bases that use the journal entries of an earlier range, although their cluster had others. */
export class RollbackFinder {
  readonly problems: string[] = [];
  readonly mixedBaseKeys = new Set<string>();
  readonly #catalog: Catalog;
  readonly #lastBatches = new Map<RestorableRange | undefined, LastBatch>();

  constructor(catalog: Catalog) {
    this.#catalog = catalog;
  }

  /** Takes each base with its table. The ranges must come in order. */
  add(range: RestorableRange, base: Base, batches: BatchTable): void {
    const { ranges, listedBases } = this.#catalog;
    if (base === range.bases.at(-1)) {
      const row = [...batches.capture()].find(({ batch }) => batch.last === base.lastSeq);
      this.#lastBatches.set(range, { base, row });
    }
    const earlier = this.#lastBatches.get(ranges[ranges.indexOf(range) - 1]);
    if (base !== range.bases[0] || !earlier || !this.#isMixed(earlier, base, batches)) return;
    this.problems.push(
      `the cluster's disks were rolled back before log entry ${base.index}, and the points from ` +
        'there on have journal entries of the discarded history; back up to another target',
    );
    for (const { key, index, firstSeq } of listedBases)
      if (index >= base.index && firstSeq <= earlier.base.lastSeq) this.mixedBaseKeys.add(key);
  }

  #isMixed({ base: earlier, row }: LastBatch, base: Base, batches: BatchTable): boolean {
    const hasBreak = this.#catalog.breaks.some(
      ({ index }) => index > earlier.index && index <= base.index,
    );
    if (hasBreak || row === undefined || base.firstSeq > row.batch.last) return false;
    const rows = [...batches.capture()].filter(({ batch }) => overlaps(batch, row.batch));
    return rows.length > 0 && !rows.some(each => isDeepStrictEqual(each, row));
  }
}
