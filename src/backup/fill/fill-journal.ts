import { binarySearch } from '../../common/collections/binary-search.ts';
import type { SeqRange } from '../../common/seq-range.ts';
import { mebibyte } from '../../common/types.ts';
import type { BackupItem } from '../../formats/backup-items.ts';
import { describeEntries, pushRange } from '../../formats/entry-ranges.ts';
import {
  type ArchivedBatch,
  estimateFrameBytes,
  isHole,
  sliceBatch,
  sliceBatchThrough,
} from '../../formats/journal-batch.ts';
import { holdsPlaceholders } from './placeholders.ts';
import { type ProofTask, proveBackup } from './prove-backup.ts';

/** Each call makes an archive file. It must stay below the server's limit even with a larger batch. */
const callTargetBytes = 8 * mebibyte;

export type FillTask = ProofTask & {
  /** Stores ascending batches in the cluster. */
  supply(batches: readonly ArchivedBatch[]): Promise<void>;
  report(message: string): void;
};

/** A backup that can be read several times. */
export type FillSource = {
  readonly name: string;
  /** Calls `use` with the state and the journal, which may omit the entries before `fromSeq`. */
  read<Result>(
    fromSeq: number,
    use: (items: AsyncIterable<BackupItem>) => Promise<Result>,
  ): Promise<Result>;
};

/** Supplies the missing entries that a backup has and that are proven to be the cluster's. Returns them. */
export async function fillJournal(task: FillTask, source: FillSource): Promise<SeqRange[]> {
  const fromSeq = task.missing[0]?.firstSeq ?? 1;
  const { provenSeq, stored } = await source.read(fromSeq, items => proveBackup(task, items));
  const hidesMore = await stored.compareWith(task.present);
  return source.read(fromSeq, async items => {
    const [filled, unproven, trimmed]: [SeqRange[], SeqRange[], SeqRange[]] = [[], [], []];
    let [pending, pendingBytes]: [ArchivedBatch[], number] = [[], 0];
    for await (const batch of selectMissing(task.missing, items)) {
      const [first, last] = [batch.firstSeq, batch.firstSeq + batch.count - 1];
      const range = { firstSeq: first, lastSeq: last };
      if (last > provenSeq) pushRange(unproven, range);
      // A rollback or a restore can undo a trim. The hole would then hide entries without a trace.
      else if (isHole(batch) && hidesMore({ first, last })) pushRange(trimmed, range);
      else {
        pushRange(filled, range);
        pending.push(batch);
        pendingBytes += estimateFrameBytes(batch.data.length, batch.stream);
      }
      if (pendingBytes < callTargetBytes) continue;
      await task.supply(pending);
      [pending, pendingBytes] = [[], 0];
    }
    if (pending.length > 0) await task.supply(pending);
    if (unproven.length > 0)
      task.report(
        `${source.name} has ${describeEntries(unproven)}, but shares no later entry with the ` +
          'cluster, so they may be of another cluster or history',
      );
    if (trimmed.length > 0)
      task.report(
        `${source.name} lacks ${describeEntries(trimmed)} because of a trim or a declared loss that the cluster does not have`,
      );
    return filled;
  });
}

/** Yields the parts of a backup's batches that lie in the missing ranges. */
async function* selectMissing(
  missing: readonly SeqRange[],
  items: AsyncIterable<BackupItem>,
): AsyncGenerator<ArchivedBatch> {
  for await (const item of items) {
    if (item.type !== 'batch') continue;
    const { batch } = item;
    let at = binarySearch(0, missing.length, at => (missing[at]?.lastSeq ?? 0) >= batch.firstSeq);
    if (at === missing.length) return;
    if (holdsPlaceholders(batch)) continue;
    const endSeq = batch.firstSeq + batch.count;
    for (let range = missing[at]; range && range.firstSeq < endSeq; range = missing[++at])
      yield sliceBatchThrough(sliceBatch(batch, range.firstSeq), range.lastSeq);
  }
}
