import { findBatchEnd } from '../../common/collections/take-by-size.ts';
import { transactionsPerEntryMax } from '../../machines/runtime/command.ts';

/** Size limit for batching requests into a log entry. A larger request gets its own entry. */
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

/** Groups the requests of one message into log entries. */
export function groupIntoEntries<Request extends EncodedRequest>(
  batch: readonly Request[],
): Request[][] {
  const entries: Request[][] = [];
  for (let remainingRequests = batch; remainingRequests.length > 0; ) {
    const count = countRequestsThatFit(remainingRequests, {
      bytesMax: entryMaxBytes,
      countMax: transactionsPerEntryMax,
    });
    entries.push(remainingRequests.slice(0, count));
    remainingRequests = remainingRequests.slice(count);
  }
  return entries;
}
