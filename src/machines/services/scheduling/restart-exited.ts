import { featureLevels } from '../../../common/feature-levels.ts';
import { type FleetView, getDesiredUnit, listInstances } from '../fleet-view.ts';
import { encodeMessage, type Instance } from '../instance.ts';

/** A `failed` instance without failures has not exited by itself: it waits for its node. */
const hasExited = ({ state, failures }: Instance): boolean =>
  state === 'stopped' || (state === 'failed' && failures > 0);

/**
 * Queues a deployment's exited instances for a new start, as `docker compose up` does. Returns
 * whether there were any.
 */
export function restartExited(fleet: FleetView, deployment: string): boolean {
  if (fleet.level < featureLevels.updatePolicies) return false;
  const instances = listInstances(fleet, deployment).filter(
    instance =>
      hasExited(instance) && getDesiredUnit(fleet, instance)?.version === instance.version,
  );
  for (const instance of instances) {
    fleet.set({
      ...instance,
      state: 'pending',
      node: undefined,
      prefers: instance.node,
      comesFrom: instance.node,
      message: encodeMessage('deployed again'),
      failures: 0,
      dueAtMs: 0,
    });
  }
  return instances.length > 0;
}
