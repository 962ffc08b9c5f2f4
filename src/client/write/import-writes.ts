import { findBatchEnd } from '../../common/collections/take-by-size.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import type { ClusterClient } from '../cluster-client.ts';

/* What the imports from other systems share. */

const batchMaxBytes = 512 * 1024;
const probeTimeoutMs = 30_000;

/** Whether this user may run the operation. Does not run it. */
export async function isPermitted(client: ClusterClient, operation: Operation): Promise<boolean> {
  // The failure branch never runs, but the leader checks its permission.
  const transaction = { compare: [], success: [], failure: [operation] };
  try {
    await client.transact(transaction, { timeoutMs: probeTimeoutMs });
    return true;
  } catch (error) {
    if (error instanceof ClusterError && error.code === 'permissionDenied') return false;
    throw error;
  }
}

/** Splits items into batches for one write each. An oversized item gets a batch of its own. */
export function splitIntoBatches<Item>(
  items: readonly Item[],
  itemsMax: number,
  sizeOf: (item: Item) => number,
): Item[][] {
  const batches: Item[][] = [];
  for (let start = 0; start < items.length;) {
    const candidates = items.slice(start, start + itemsMax);
    const count = findBatchEnd(candidates, 0, batchMaxBytes, sizeOf);
    batches.push(candidates.slice(0, count));
    start += count;
  }
  return batches;
}
