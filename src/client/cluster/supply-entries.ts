import { ClusterError } from '../../common/errors/cluster-error.ts';
import { splitIntoChunks } from '../../formats/backup-items.ts';
import type { ArchivedBatch } from '../../formats/journal-batch.ts';
import { writeBackupChunk } from '../../transport/wire/backup.ts';
import type { ServerCalls } from '../connection/server-calls.ts';

const supplyTimeoutMs = 120_000;

/**
 * Gives the leader ascending batches, of which it stores the entries that it lacks. The state at
 * `appliedIndex` must hide their holes. Rejects with a ClusterError, and is safe to repeat.
 */
export async function supplyEntries(
  calls: ServerCalls,
  batches: readonly ArchivedBatch[],
  appliedIndex: number,
): Promise<void> {
  const pieces = batches.flatMap((batch, at) =>
    Array.from(splitIntoChunks({ type: 'batch', batch }, at), writeBackupChunk),
  );
  const { failure } = await calls.callLeader(supplyTimeoutMs, leader =>
    leader.supplyEntries(pieces, appliedIndex, supplyTimeoutMs),
  );
  if (failure !== '')
    throw new ClusterError(
      'outcomeUnknown',
      `the leader could not store all entries (${failure}); fix the cause, and repeat the command`,
    );
}
