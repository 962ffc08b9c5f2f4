import { encode } from '../../../common/codec/codec.ts';
import { featureLevels } from '../../../common/feature-levels.ts';
import { type FleetView, listInstances } from '../fleet-view.ts';
import { isStable, isTerminating } from '../instance.ts';
import type { Deployment, Plan, PlannedUnit } from '../state.ts';
import { type Unit, unitCodec } from '../unit.ts';
import { findFallback } from './fallback.ts';
import { withoutPolicies } from './policy.ts';
import { findUnitUpdate } from './record.ts';

/** Whether two units run the same instances, regardless of their number and update policies. */
export function isSameUnitSpec(unit: Unit, other: Unit): boolean {
  const encodeSpec = (entry: Unit) => encode(unitCodec, { ...withoutPolicies(entry), replicas: 0 });
  return unit.name === other.name && encodeSpec(unit).equals(encodeSpec(other));
}

/** Whether two plans differ at most in replica counts and update policies. */
export const isSameRelease = (plan: Plan, other: Plan): boolean =>
  plan.units.length === other.units.length &&
  plan.units.every(({ unit }) => other.units.some(entry => isSameUnitSpec(unit, entry.unit)));

/** Returns the plan that a rollback restores now. An earlier level may have stored a mere scale. */
export function findRollbackTarget(level: number, { plan, before }: Deployment): Plan | undefined {
  if (level < featureLevels.releaseRollbacks) return before;
  return before === undefined || isSameRelease(before, plan) ? undefined : before;
}

/** Returns the plan that a rollback restores once `plan` has replaced the deployment's own. */
export function chooseRollbackTarget(
  fleet: FleetView,
  deployment: Deployment,
  plan: Plan,
  isRollback = false,
): Plan | undefined {
  if (fleet.level < featureLevels.updatePolicies || isRollback) return deployment.plan;
  if (isSameRelease(deployment.plan, plan)) return keepTargetAfterScale(fleet, deployment, plan);
  const units = deployment.plan.units.map(planned => {
    const isChanging = !plan.units.some(({ version }) => version === planned.version);
    return findLastGoodSpec(fleet, deployment, planned, isChanging) ?? planned;
  });
  const target = { ...deployment.plan, units };
  return isSameRelease(target, plan) ? undefined : target;
}

/** A scale applies to the previous release as well, and is no release itself. */
function keepTargetAfterScale(
  { level }: FleetView,
  { plan: current, before }: Deployment,
  plan: Plan,
): Plan | undefined {
  if (before === undefined || isSameRelease(before, current))
    return level < featureLevels.releaseRollbacks ? current : undefined;
  const getReplicas = ({ units }: Plan, name: string): number =>
    units.find(({ unit }) => unit.name === name)?.unit.replicas ?? 0;
  const units = before.units.map(({ version, unit }) => {
    const replicas = getReplicas(plan, unit.name);
    const isScaled = replicas !== getReplicas(current, unit.name);
    return { version, unit: isScaled ? { ...unit, replicas } : unit };
  });
  return { ...before, units };
}

/**
 * Returns the specification before a unit's update, if that update has failed or is unfinished. A
 * second attempt must not make the first one its rollback target.
 */
export function findLastGoodSpec(
  fleet: FleetView,
  deployment: Deployment,
  { unit, version }: PlannedUnit,
  isChanging: boolean,
): PlannedUnit | undefined {
  const update = findUnitUpdate(fleet.update(deployment.name), unit.name);
  if (update?.kind !== 'update' || update.state === 'completed') return undefined;
  const instances = listInstances(fleet, deployment.name).filter(
    instance => instance.unit === unit.name && !isTerminating(instance),
  );
  const isRolledOut = instances.every(instance => instance.version === version);
  const hasRecovered = instances.every(instance => isStable(instance, fleet.at.wallMs));
  const isGood = isRolledOut && (update.state === 'paused' ? hasRecovered : isChanging);
  const fallback = isGood ? undefined : findFallback(deployment, update);
  return fallback && { ...fallback, unit: { ...fallback.unit, replicas: unit.replicas } };
}
