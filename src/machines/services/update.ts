import type { Draft } from '../contract/draft.ts';
import { Fleet } from './fleet.ts';
import { reconcile } from './reconcile.ts';
import { servicesSlot } from './state.ts';

/** Applies a change to the services state, then reconciles the instances. */
export function changeFleet<Result>(draft: Draft, change: (fleet: Fleet) => Result): Result {
  const fleet = new Fleet(draft.get(servicesSlot), draft.at, () => draft.nextToken());
  const result = change(fleet);
  reconcile(fleet);
  draft.set(servicesSlot, fleet.finish());
  return result;
}
