import { findBatchEnd } from '../../common/collections/take-by-size.ts';
import { transactionsPerEntryMax } from '../../machines/runtime/command.ts';
import { cheapWriteMaxBytes } from '../../machines/runtime/quota/write-cost.ts';

/** Size limit for batching requests into a log entry. */
const entryMaxBytes = 128 * 1024;

type EncodedRequest = { readonly request: Uint8Array };

/** Returns how many requests from the front of the queue fit into one batch; at least one. */
export function countRequestsThatFit(
  queue: readonly EncodedRequest[],
  { bytesMax, countMax = queue.length }: { readonly bytesMax: number; readonly countMax?: number },
): number {
  const fittingCount = findBatchEnd(queue, 0, bytesMax, ({ request }) => request.length);
  return Math.min(fittingCount, Math.max(1, countMax));
}

const isLarge = ({ request }: EncodedRequest): boolean => request.length > cheapWriteMaxBytes;

/**
 * Groups the requests of one message into log entries. A large request gets its own, so that the
 * leader does not charge its size to others.
 */
export function groupIntoEntries<Request extends EncodedRequest>(
  batch: readonly Request[],
): Request[][] {
  const entries: Request[][] = [];
  for (let remainingRequests = batch; remainingRequests.length > 0;) {
    const largeIndex = remainingRequests.findIndex(isLarge);
    const count = countRequestsThatFit(remainingRequests, {
      bytesMax: entryMaxBytes,
      countMax: Math.min(
        largeIndex < 0 ? remainingRequests.length : largeIndex,
        transactionsPerEntryMax,
      ),
    });
    entries.push(remainingRequests.slice(0, count));
    remainingRequests = remainingRequests.slice(count);
  }
  return entries;
}
