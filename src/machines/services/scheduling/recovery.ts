import { featureLevels } from '../../../common/feature-levels.ts';
import { type FleetView, getDesiredUnit } from '../fleet-view.ts';
import { type Instance, isStable } from '../instance.ts';
import type { Unit } from '../unit.ts';
import { getTraits } from '../unit-traits.ts';

/** The health check has already used up its retries, so this only bridges a brief stall. */
const afterHealthyMs = 5000;
/** Compose never stops an unhealthy container, so many files have too short a `start_period`. */
const beforeHealthyMs = 60_000;

/** Returns the recovery deadline and the failure count of an instance that turns unhealthy. */
export function planRecovery(
  fleet: FleetView,
  instance: Instance,
): Pick<Instance, 'dueAtMs' | 'failures'> {
  const { state, dueAtMs, failures } = instance;
  const { nowMs, wallMs } = fleet.at;
  const unit = getDesiredUnit(fleet, instance)?.unit;
  if (state === 'unhealthy') return { dueAtMs, failures };
  if (unit === undefined || fleet.level < featureLevels.updatePolicies)
    return { dueAtMs: nowMs + (unit?.startMaxMs ?? 0), failures };
  return {
    dueAtMs: nowMs + Math.min(unit.startMaxMs, getRecoveryMaxMs(unit, instance)),
    failures: isStable(instance, wallMs) ? 0 : failures,
  };
}

function getRecoveryMaxMs(unit: Unit, { state }: Instance): number {
  // Nothing would replace it, so stopping it early would turn a stall into an outage.
  if (unit.restart === 'never') return unit.startMaxMs;
  if (state === 'healthy') return afterHealthyMs;
  // A database that is stopped while it initializes or recovers may never finish.
  const { hasHealthCheck, volumes } = getTraits(unit);
  return hasHealthCheck && volumes.length === 0 ? beforeHealthyMs : unit.startMaxMs;
}
