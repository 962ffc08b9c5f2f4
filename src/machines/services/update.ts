import { featureLevels } from '../../common/feature-levels.ts';
import type { Steps } from '../../common/steps.ts';
import { type Draft, getState, type States } from '../contract/draft.ts';
import { releaseFromLostNodes } from './fencing.ts';
import { Fleet } from './fleet.ts';
import { evictInstance } from './lifecycle.ts';
import { reconcile } from './scheduling/reconcile.ts';
import { servicesSlot } from './state.ts';
import { adoptExistingVolumes } from './volumes/adoption.ts';

/** Applies a change to the services state, reconciles the instances, and then runs `finish`. */
export function* changeFleet<Result>(
  draft: Draft,
  change: (fleet: Fleet) => Result,
  finish?: (fleet: Fleet) => Steps<void>,
): Steps<Result> {
  const state = draft.get(servicesSlot);
  const fleet = new Fleet(state, draft.at, () => draft.nextToken(), draft.level);
  if (draft.level >= featureLevels.volumes && !state.tracksVolumes)
    adoptExistingVolumes(fleet, state.decisions.values());
  const result = change(fleet);
  releaseFromLostNodes(fleet, (instance, reason) => evictInstance(fleet, instance, reason));
  yield* reconcile(fleet);
  if (finish !== undefined) yield* finish(fleet);
  draft.set(servicesSlot, fleet.finish());
  return result;
}

/** The `cost` of an operation that calls `changeFleet`, which visits every instance and node. */
export const estimateFleetChange = (_: unknown, states: States): number =>
  estimatePlacement(0, states);

/** Like `estimateFleetChange`, for an operation that also places up to `replicas` instances. */
export function estimatePlacement(replicas: number, states: States): number {
  const { instances, nodes } = getState(states, servicesSlot);
  // A new instance tries up to 1,000 taken names, and 20 tries take about as long as one row.
  const namingRows = Math.floor(Math.min(instances.size + replicas, 1000) / 20);
  return instances.size + nodes.size + replicas * (nodes.size + namingRows);
}
