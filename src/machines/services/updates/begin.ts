import { featureLevels } from '../../../common/feature-levels.ts';
import { type FleetView, listInstances } from '../fleet-view.ts';
import type { Deployment, Plan, PlannedUnit } from '../state.ts';
import { getRollbackPolicy, getUpdatePolicy } from './policy.ts';
import { type Step, type UnitUpdate, type UpdateKind, waitingStep } from './record.ts';

/**
 * Records the updates that a request starts, and forgets those that have finished. `previous` is
 * the deployment before the request. Returns whether the request resumed a paused update.
 */
export function beginUpdates(
  fleet: FleetView,
  previous: Deployment | undefined,
  kind: UpdateKind,
): boolean {
  if (fleet.level < featureLevels.updatePolicies || previous === undefined) return false;
  const { name } = previous;
  const { plan, before } = fleet.deployment(name) ?? previous;
  const unfinishedUpdates = (fleet.update(name)?.units ?? []).filter(
    ({ state }) => state !== 'completed',
  );
  let hasResumed = false;
  const units = plan.units.flatMap((planned): UnitUpdate | readonly [] => {
    const replaced = previous.plan.units.find(({ unit }) => unit.name === planned.unit.name);
    const unfinished = unfinishedUpdates.find(({ unit }) => unit === planned.unit.name);
    if (replaced === undefined) return [];
    if (replaced.version === planned.version) {
      if (unfinished === undefined || kind !== 'update') return unfinished ?? [];
      hasResumed ||= unfinished.state === 'paused';
      return resume(fleet, name, planned, unfinished);
    }
    const update = createUnitUpdate(fleet, name, { replaced, planned }, kind);
    return kind === 'restart' ? inheritFallback(update, unfinished) : withFallback(update, before);
  });
  const update = { deployment: name, startedAtMs: fleet.at.wallMs, units };
  fleet.setUpdate(name, units.length === 0 ? undefined : update);
  return hasResumed;
}

function withFallback(update: UnitUpdate, rollbackTarget: Plan | undefined): UnitUpdate {
  const { version } = rollbackTarget?.units.find(({ unit }) => unit.name === update.unit) ?? {};
  return version === update.version ? update : { ...update, fallbackVersion: version };
}

/** Restarting the service of an unfinished update is another attempt at that update. */
function inheritFallback(restart: UnitUpdate, unfinished: UnitUpdate | undefined): UnitUpdate {
  if (unfinished?.kind !== 'update') return restart;
  return { ...restart, kind: 'update', fallbackVersion: unfinished.fallbackVersion };
}

/** Creates the record of a unit's update. Replicas that already run the version have passed. */
export function createUnitUpdate(
  fleet: FleetView,
  deployment: string,
  { replaced, planned }: { readonly replaced: PlannedUnit; readonly planned: PlannedUnit },
  kind: UpdateKind,
): UnitUpdate {
  const { unit, version } = planned;
  const currentReplicas = new Set(
    listInstances(fleet, deployment)
      .filter(instance => instance.version === version)
      .flatMap(({ state, replica }) => (state === 'healthy' || state === 'stopped' ? replica : [])),
  );
  const passedStep: Step = { phase: 'passed', untilMs: 0, isReplaced: true };
  return {
    unit: unit.name,
    version,
    kind,
    state: 'running',
    fallbackVersion: undefined,
    policy: kind === 'rollback' ? getRollbackPolicy(replaced.unit, unit) : getUpdatePolicy(unit),
    steps: Array.from({ length: unit.replicas }, (_, replica) =>
      currentReplicas.has(replica) ? passedStep : waitingStep,
    ),
    failure: undefined,
  };
}

/** Continues an unfinished update under the deployed policy. A paused one retries its failures. */
function resume(
  fleet: FleetView,
  deployment: string,
  { unit, version }: PlannedUnit,
  update: UnitUpdate,
): UnitUpdate {
  const isRollback = update.kind === 'rollback';
  const continued: UnitUpdate = {
    ...update,
    ...(isRollback && { kind: 'update', fallbackVersion: undefined, failure: undefined }),
    policy: getUpdatePolicy(unit),
  };
  if (update.state !== 'paused') return continued;
  const steps = update.steps.map(step =>
    step.phase === 'passed' ? step : { ...waitingStep, isReplaced: step.isReplaced },
  );
  for (const instance of listInstances(fleet, deployment)) {
    const isRetried = instance.version === version && steps[instance.replica]?.phase !== 'passed';
    if (isRetried && instance.state === 'stopped') fleet.set({ ...instance, state: 'pending' });
  }
  return { ...continued, state: 'running', steps, failure: undefined };
}
