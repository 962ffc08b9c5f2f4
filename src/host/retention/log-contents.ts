import type { Entry } from '../../consensus/state/types.ts';
import type { ArchivedBatch } from '../../formats/journal-batch.ts';
import { decodeCommand } from '../../machines/runtime/command.ts';
import { isLegacyCommand } from '../../machines/runtime/legacy/old-command.ts';
import {
  firstRetainedSeq,
  type JournalSources,
  readBatches,
  readLogEntries,
  readUnarchivedBatches,
} from '../core/journal-reader.ts';

/** Whether the Raft log may still hold a journal entry that is no longer retained. */
export async function logHoldsDroppedEntries(sources: JournalSources): Promise<boolean> {
  const { log, state } = sources;
  const { appliedIndex } = state;
  const oldestBatch = await readOldestBatch(sources);
  const throughIndex = oldestBatch?.index ?? appliedIndex;
  for await (const entry of readLogEntries(sources, log.firstIndex, throughIndex)) {
    const retainedCount = entry.index === oldestBatch?.index ? oldestBatch.count : 0;
    if (countAppendedEntries(entry) > retainedCount) return true;
  }
  return false;
}

async function readOldestBatch(sources: JournalSources): Promise<ArchivedBatch | undefined> {
  for await (const batch of readBatches(sources, firstRetainedSeq(sources))) return batch;
  return undefined;
}

/** Returns an upper bound on the number of journal entries in a log entry. */
function countAppendedEntries({ kind, payload }: Entry): number {
  if (kind === 'noop') return 0;
  if (isLegacyCommand(payload)) return Number.POSITIVE_INFINITY;
  const command = decodeCommand(payload);
  if (command.type !== 'transact') return 0;
  return command.items
    .flatMap(({ transaction }) => [...transaction.success, ...transaction.failure])
    .reduce((sum, operation) => sum + (operation.op === 'journal.append' ? operation.count : 0), 0);
}

/**
 * Returns the sequence number from which the journal entries that are only in the Raft log fit in
 * `maxBytes`, or 1 if they all do.
 */
export async function findFirstSeqWithin(
  sources: JournalSources,
  maxBytes: number,
): Promise<number> {
  const sizes: { readonly endSeq: number; readonly sizeBytes: number }[] = [];
  for await (const batch of readUnarchivedBatches(sources, sources.state.appliedIndex)) {
    sizes.push({ endSeq: batch.firstSeq + batch.count, sizeBytes: batch.data.length });
  }
  let totalBytes = 0;
  for (const { endSeq, sizeBytes } of sizes.reverse()) {
    totalBytes += sizeBytes;
    if (totalBytes > maxBytes) return endSeq;
  }
  return 1;
}
