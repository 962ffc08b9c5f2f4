import { getState, type States } from '../contract/draft.ts';
import { scannedKeysMax } from './change.ts';
import { getChangeRange } from './history.ts';
import { countLeaseKeys } from './lease-index.ts';
import { type KeyBounds, toKeyRange } from './reserved.ts';
import { countKeys } from './select.ts';
import { keysSlot, oldestRevision } from './state.ts';

/* The costs of operations and conditions on keys. See `OperationRule.cost`. */

export const countRangeRows = (bounds: KeyBounds, states: States): number =>
  countKeys(getState(states, keysSlot), toKeyRange(bounds));

export const estimateComparison = (bounds: KeyBounds, states: States): number =>
  Math.min(countRangeRows(bounds, states), scannedKeysMax);

/** A range with too many keys is refused without a scan. */
export function estimateDeletion(bounds: KeyBounds, states: States): number {
  const keyCount = countRangeRows(bounds, states);
  return keyCount > scannedKeysMax ? 1 : keyCount;
}

export function estimateCompaction(revision: number, states: States): number {
  const state = getState(states, keysSlot);
  if (revision <= oldestRevision(state)) return 1;
  return getChangeRange(state.history, revision).end - state.history.changes.first;
}

export function estimateLeaseEnds(leases: readonly number[], states: States): number {
  const { attached } = getState(states, keysSlot);
  return leases.reduce((sum, lease) => sum + 1 + countLeaseKeys(attached, lease), 0);
}
