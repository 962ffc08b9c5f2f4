import { featureLevels } from '../../common/feature-levels.ts';
import { isUnreachable } from './fencing.ts';
import type { FleetView } from './fleet-view.ts';
import { type Instance, isStable } from './instance.ts';

/** Returns how often in a row the instance itself has failed, unless it has since become stable. */
export function countRecentFailures(instance: Instance, wallMs: number): number {
  const isExcused =
    hasFailedReplacement(instance) || isStable(instance, wallMs) || isUnreachable(instance);
  return isExcused ? 0 : instance.failures;
}

/** The failures of such an instance are those of its replacements. */
const hasFailedReplacement = ({ state, message }: Instance): boolean =>
  state === 'healthy' && message !== '';

/** Clears the failure counts of stable instances, which would otherwise follow them to another node. */
export function forgetOldFailures(fleet: FleetView): void {
  if (fleet.level < featureLevels.serviceHealth) return;
  for (const instance of fleet.instances()) {
    const isOld = instance.failures > 0 && isStable(instance, fleet.at.wallMs);
    if (isOld && !hasFailedReplacement(instance)) fleet.set({ ...instance, failures: 0 });
  }
}
