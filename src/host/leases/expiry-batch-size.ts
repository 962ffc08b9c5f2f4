import { leasesPerOperationMax } from '../../machines/leases/machine.ts';

/** The number of leases with which a mass expiry starts, and below which it never shrinks. */
export const leasesPerExpiryMin = 100;
const stepFactor = 1.25;

/**
 * Returns the maximum number of leases in the next expiry entry, given the size of the last one.
 *
 * Other writes wait while an entry is applied, so it should fit into one time slice of the apply
 * loop. Smaller entries would waste replication rounds. No fixed size works, because a lease costs
 * several times more when its keys are scattered, or when the code is not yet optimised.
 */
export function adjustExpiryBatchSize(
  batchSize: number,
  { leaseCount, isSliceOver }: { readonly leaseCount: number; isSliceOver(): boolean },
): number {
  if (leaseCount < batchSize) return leasesPerExpiryMin;
  const adjustedSize = Math.round(isSliceOver() ? batchSize / stepFactor : batchSize * stepFactor);
  return Math.min(leasesPerOperationMax, Math.max(leasesPerExpiryMin, adjustedSize));
}
