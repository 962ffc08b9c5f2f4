import type { ArchivedBatch } from '../../formats/journal-batch.ts';
import { isOutOfSpace } from '../fs/file-system.ts';

/** Ends a sequence of batches early, between two log entries. The batches before it can be kept. */
export class BrokenTransfer extends Error {}

/**
 * Yields the batches of a log entry only once they are complete, and turns a failure of the source
 * into a BrokenTransfer. A file's name promises every batch up to its log index.
 */
export async function* inWholeLogEntries(
  batches: AsyncIterable<ArchivedBatch>,
): AsyncGenerator<ArchivedBatch> {
  const held: ArchivedBatch[] = [];
  try {
    for await (const batch of batches) {
      if (batch.index > (held[0]?.index ?? batch.index)) yield* held.splice(0);
      held.push(batch);
    }
  } catch (cause) {
    // The compaction that makes room needs the space of the unfinished file.
    throw isOutOfSpace(cause) ? cause : new BrokenTransfer((cause as Error).message, { cause });
  }
  yield* held;
}
