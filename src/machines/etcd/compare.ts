import type { Draft } from '../contract/draft.ts';
import { countScannedKeys } from '../kv/change.ts';
import { compare } from '../kv/conditions.ts';
import type { KeyRecord } from '../kv/record.ts';
import { toKeyRange } from '../kv/reserved.ts';
import { scanKeys } from '../kv/select.ts';
import { keysSlot } from '../kv/state.ts';
import { fromEtcdLeaseId, getEtcdLeaseId } from '../leases/aliases.ts';
import { leasesSlot } from '../leases/lease-table.ts';
import { type Comparison, toUserBounds } from './steps.ts';

/** Whether the comparison holds for every key in its range. An empty range acts as an absent key. */
export function comparisonHolds(draft: Draft, comparison: Comparison): boolean {
  let isEmpty = true;
  for (const [, record] of scanKeys(draft.get(keysSlot), toKeyRange(toUserBounds(comparison)))) {
    countScannedKeys(draft, 1);
    if (!holdsFor(draft, comparison, record)) return false;
    isEmpty = false;
  }
  return !isEmpty || holdsFor(draft, comparison, undefined);
}

function holdsFor(draft: Draft, comparison: Comparison, record: KeyRecord | undefined): boolean {
  switch (comparison.target) {
    case 'value':
      // Unlike in `keys.value`, not even `!=` holds for an absent key.
      return record !== undefined && compare(record.value, comparison.is, comparison.value);
    case 'lease': {
      const id = getEtcdLeaseId(draft.get(leasesSlot).aliases, record?.lease ?? 0);
      return compare(fromEtcdLeaseId(id), comparison.is, fromEtcdLeaseId(comparison.id));
    }
    default:
      return compare(record?.[comparison.target] ?? 0, comparison.is, comparison.number);
  }
}
