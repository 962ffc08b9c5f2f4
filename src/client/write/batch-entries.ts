import { findBatchEnd } from '../../common/collections/take-by-size.ts';
import { itemsMax } from '../../machines/runtime/command.ts';

/** Size limit for batching requests into a log entry. A larger request gets its own entry. */
const entryMaxBytes = 128 * 1024;

type EncodedRequest = { readonly request: Uint8Array };

/** Returns how many requests from the front of the queue fit into one batch; at least one. */
export function countThatFit(
  queue: readonly EncodedRequest[],
  { bytesMax, countMax = queue.length }: { readonly bytesMax: number; readonly countMax?: number },
): number {
  const end = findBatchEnd(queue, 0, bytesMax, ({ request }) => request.length);
  return Math.min(end, Math.max(1, countMax));
}

/** Groups the requests of one message into log entries. */
export function groupIntoEntries<Request extends EncodedRequest>(
  batch: readonly Request[],
): Request[][] {
  const entries: Request[][] = [];
  for (let rest = batch; rest.length > 0; ) {
    const count = countThatFit(rest, { bytesMax: entryMaxBytes, countMax: itemsMax });
    entries.push(rest.slice(0, count));
    rest = rest.slice(count);
  }
  return entries;
}
