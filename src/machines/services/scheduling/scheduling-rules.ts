import { decodeUtf8 } from '../../../common/codec/byte-string.ts';
import { featureLevels } from '../../../common/feature-levels.ts';
import type { Steps } from '../../../common/steps.ts';
import { clearFailure, findUnmetDependency, recordProgress } from '../dependencies.ts';
import { type DesiredUnit, type FleetView, getDesiredUnit } from '../fleet-view.ts';
import { type Instance, isTerminating } from '../instance.ts';
import { advanceUpdates, observeNewInstance, type Report } from '../updates/monitor.ts';
import { markVolumesUsed, releaseUnusedPaths } from '../volumes/claims.ts';
import { advanceMoves, recordStartResult } from '../volumes/moves.ts';
import { getVolumeRestriction } from '../volumes/pinning.ts';
import { keepVolumes } from '../volumes/removal.ts';
import { drainVolumes } from '../volumes/start-move.ts';
import type { PlacementRestriction } from './placement.ts';

/* The points at which the rules for volumes, dependencies and updates enter scheduling. */

/** Returns the only node on which a replica may start, or why it must wait. */
export function getRestriction(
  fleet: FleetView,
  desiredUnit: DesiredUnit,
  replica: number,
): PlacementRestriction {
  const waitReason = findUnmetDependency(fleet, desiredUnit);
  return waitReason === undefined
    ? getVolumeRestriction(fleet, desiredUnit, replica)
    : { waitReason };
}

/** Runs `reconcileInstances` between the steps that move volumes and advance updates. */
export function* reconcileWithVolumes(
  fleet: FleetView,
  reconcileInstances: () => Steps<void>,
): Steps<void> {
  advanceUpdates(fleet);
  // Judge a start on the target only after the instances have had the chance to be placed.
  advanceMoves(fleet, phase => phase !== 'starting');
  drainVolumes(fleet);
  yield* reconcileInstances();
  if (fleet.volumes.state.moves.size > 0) {
    advanceMoves(fleet, () => true);
    yield* reconcileInstances();
  }
  // Record at once which replicas the new version has taken over.
  advanceUpdates(fleet);
}

/**
 * Updates volumes, moves, updates and progress from an agent's report, before the report is applied to the
 * instance. Returns the instance, which a failed move marks for replacement.
 */
export function observeReport(fleet: FleetView, instance: Instance, report: Report): Instance {
  if (!fleet.volumes.isEnabled || report.is === 'givenUp' || isTerminating(instance))
    return instance;
  observeNewInstance(fleet, instance, report);
  const isOverdue = instance.state === 'overdue';
  const hasEnded = report.is === 'ended';
  if (!hasEnded || report.isSuccess) {
    markVolumesUsed(fleet, instance);
    recordProgress(fleet, instance, 'hasStarted');
    clearFailure(fleet, instance);
  }
  if (!hasEnded || (report.isSuccess && !isOverdue)) {
    if (hasEnded || (report.is === 'healthy' && !isOverdue))
      recordStartResult(fleet, instance, undefined);
    return instance;
  }
  const [exitReason] = decodeUtf8(report.message).split('\n');
  recordStartResult(fleet, instance, isOverdue ? 'it did not become healthy in time' : exitReason);
  releaseUnusedPaths(fleet, instance);
  const current = fleet.instance(instance.id) ?? instance;
  const isFinal = getDesiredUnit(fleet, instance)?.unit.restart === 'never';
  if (isFinal && !isTerminating(current)) recordProgress(fleet, instance, 'hasFailed');
  return current;
}

/** Drops what is recorded about a removed deployment, except from level 11 where its data is. */
export function forgetDeployment(fleet: FleetView, deployment: string, level: number): void {
  if (level >= featureLevels.keptVolumes) keepVolumes(fleet, deployment);
  else fleet.volumes.removeDeployment(deployment);
  fleet.progress = fleet.progress.without(deployment);
  fleet.images = fleet.images.without(deployment);
  fleet.setUpdate(deployment, undefined);
}
