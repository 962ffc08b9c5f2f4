import type { Entry } from '../../consensus/state/types.ts';
import { type ArchivedBatch, isHole } from '../../formats/journal-batch.ts';
import { isAppend, listBatches } from '../../machines/journal/appends.ts';
import { skipUnused } from '../../machines/journal/histories.ts';
import { decodeCommand } from '../../machines/runtime/command.ts';
import { isLegacyCommand } from '../../machines/runtime/legacy/old-command.ts';
import {
  firstRetainedSeq,
  getJournalState,
  type JournalSources,
  readBatches,
  readLogEntries,
} from '../journal/journal-reader.ts';

/* Tells whether a purge needs to delete the Raft log, which costs a snapshot. */

/** Whether the Raft log may still hold journal entry `seq`. */
export async function logMayHold({ archive, log }: JournalSources, seq: number): Promise<boolean> {
  for await (const { index } of archive.read(seq)) return index >= log.firstIndex;
  return true;
}

/** Whether the Raft log holds a journal entry that a trim of streams or of a group has hidden. */
export async function logHoldsHiddenEntries(sources: JournalSources): Promise<boolean> {
  const { archive, log } = sources;
  const compacted = archive.files.findLast(({ throughIndex }) => throughIndex < log.firstIndex);
  const from = Math.max((compacted?.lastSeq ?? 0) + 1, firstRetainedSeq(sources));
  // A hole has the log index of its last entry.
  for await (const batch of readBatches(sources, from)) {
    if (!isHole(batch) || batch.index < log.firstIndex) continue;
    const { firstSeq, count } = batch;
    if (skipUnused(getJournalState(sources.state), firstSeq) < firstSeq + count) return true;
  }
  return false;
}

/** Whether the Raft log may still hold a journal entry that is no longer retained. */
export async function logHoldsDroppedEntries(sources: JournalSources): Promise<boolean> {
  const { log, state } = sources;
  const { appliedIndex } = state;
  const oldestBatch = await readOldestBatch(sources);
  const throughIndex = oldestBatch?.index ?? appliedIndex;
  for await (const entry of readLogEntries(sources, log.firstIndex, throughIndex)) {
    const retainedCount =
      entry.index === oldestBatch?.index && !isHole(oldestBatch) ? oldestBatch.count : 0;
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
    .filter(isAppend)
    .flatMap(listBatches)
    .reduce((sum, { count }) => sum + count, 0);
}
