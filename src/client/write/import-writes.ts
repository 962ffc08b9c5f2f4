import { findBatchEnd } from '../../common/collections/take-by-size.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import type { ClusterClient } from '../cluster-client.ts';

/* What the imports from other systems share. */

export type Refusal = 'level' | 'permission';

const batchMaxBytes = 512 * 1024;
const probeTimeoutMs = 30_000;

/** By error code. A server that predates an operation cannot decode it. */
const refusals: Partial<Record<ClusterError['code'], Refusal>> = {
  level: 'level',
  notUnderstood: 'level',
  permissionDenied: 'permission',
};

/** Returns why the cluster would refuse the operation, if it would. Does not run it. */
export async function probeOperation(
  client: ClusterClient,
  operation: Operation,
): Promise<Refusal | undefined> {
  // The failure branch never runs, but the leader checks its feature level and permission.
  const transaction = { compare: [], success: [], failure: [operation] };
  try {
    await client.transact(transaction, { timeoutMs: probeTimeoutMs });
    return undefined;
  } catch (error) {
    const refusal = error instanceof ClusterError ? refusals[error.code] : undefined;
    if (refusal === undefined) throw error;
    return refusal;
  }
}

/** Splits items into batches for one write each. An oversized item gets a batch of its own. */
export function splitIntoBatches<Item>(
  items: readonly Item[],
  itemsMax: number,
  sizeOf: (item: Item) => number,
): Item[][] {
  const batches: Item[][] = [];
  for (let start = 0; start < items.length; ) {
    const candidates = items.slice(start, start + itemsMax);
    const count = findBatchEnd(candidates, 0, batchMaxBytes, sizeOf);
    batches.push(candidates.slice(0, count));
    start += count;
  }
  return batches;
}
