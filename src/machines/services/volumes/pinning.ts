import { featureLevels } from '../../../common/feature-levels.ts';
import { type DesiredUnit, type FleetView, getDesiredUnit, listInstances } from '../fleet-view.ts';
import { type Instance, mayBeRunning } from '../instance.ts';
import type { PlacementRestriction } from '../scheduling/placement.ts';
import { getGroup, listGroupVolumes, listOwnVolumes, mayHaveMounted } from './groups.ts';
import { getVolumeKey, type Volume, type VolumeMove } from './volume.ts';

/* Ties instances to the server that holds their data. The messages are replicated state. */

/** Returns the only node on which a replica may start, or why its volumes make it wait. */
export function getVolumeRestriction(
  fleet: FleetView,
  desiredUnit: DesiredUnit,
  replica: number,
): PlacementRestriction {
  if (!fleet.volumes.isEnabled) return {};
  const deletedClaim = findDeletedClaim(fleet, desiredUnit);
  if (deletedClaim !== undefined)
    return {
      waitReason: `waiting for ${deletedClaim.node} to delete the volume ${deletedClaim.name}`,
    };
  const move = fleet.volumes.getMove(desiredUnit.deployment);
  if (move !== undefined && wouldBeStopped(fleet, move, desiredUnit, replica))
    return { waitReason: describeWait(move) };
  const groupVolumes = listGroupVolumes(fleet, desiredUnit, replica);
  const [groupVolume] = groupVolumes;
  if (groupVolume === undefined)
    return { requiredNode: findGroupNode(fleet, desiredUnit, replica) };
  if (move !== undefined && move.phase !== 'starting' && movesAny(move, groupVolumes))
    return { waitReason: describeWait(move) };
  const ownVolumes = listOwnVolumes(fleet, desiredUnit, replica);
  const nodes = [...new Set(ownVolumes.map(({ node }) => node))];
  if (nodes.length > 1) {
    return {
      waitReason: `its volumes are on different servers (${nodes.join(', ')}): move the instance to copy them to one`,
    };
  }
  const formerUser = findFormerUser(fleet, desiredUnit, ownVolumes);
  if (formerUser !== undefined)
    return { waitReason: `waiting for ${formerUser.id}, which uses its volume, to stop` };
  return { requiredNode: nodes[0] ?? groupVolume.node };
}

/**
 * A move stops every instance that may have mounted its volumes, also under an earlier specification.
 * If two of those were restarted, they could keep the move waiting for each other forever.
 */
function wouldBeStopped(
  fleet: FleetView,
  { phase, transfers }: VolumeMove,
  { unit: { services } }: DesiredUnit,
  replica: number,
): boolean {
  const isStopping = phase === 'stopping' || phase === 'reverting';
  if (!isStopping || fleet.level < featureLevels.formerUsersWait) return false;
  return transfers.some(({ source }) =>
    mayHaveMounted({ node: source.node, replica, services }, source),
  );
}

/** Whether volumes keep the instance on its node, so that only a move of the volumes relocates it. */
export function isPinned(fleet: FleetView, instance: Instance): boolean {
  const desiredUnit = getDesiredUnit(fleet, instance);
  if (desiredUnit === undefined) return false;
  const { requiredNode, waitReason } = getVolumeRestriction(fleet, desiredUnit, instance.replica);
  return waitReason !== undefined || (requiredNode !== undefined && requiredNode === instance.node);
}

/**
 * Makes a unit stop-first if its image declares a volume, which the reader of the file could not
 * know. Otherwise an update would run two databases on one volume.
 */
export function withSafeOrder(fleet: FleetView, desiredUnit: DesiredUnit): DesiredUnit {
  const { deployment, unit } = desiredUnit;
  const hasImageVolume =
    unit.order === 'startFirst' &&
    fleet.volumes
      .list(deployment)
      .some(({ kind, owner }) => kind === 'image' && unit.services.includes(owner));
  return hasImageVolume ? { ...desiredUnit, unit: { ...unit, order: 'stopFirst' } } : desiredUnit;
}

export function movesAny({ transfers }: VolumeMove, volumes: readonly Volume[]): boolean {
  const keys = new Set(transfers.map(({ source }) => getVolumeKey(source)));
  return volumes.some(volume => keys.has(getVolumeKey(volume)));
}

const describeWait = ({ phase, to }: VolumeMove): string =>
  phase === 'reverting'
    ? `waiting for the failed move to ${to} to be rolled back`
    : `waiting for its volumes to be moved to ${to}`;

/** A Kubernetes claim has no generation in its name, so a new pod would mount the one being deleted. */
const findDeletedClaim = (fleet: FleetView, { deployment, unit }: DesiredUnit) =>
  unit.driver === 'kubernetes'
    ? fleet.volumes
        .listStored(deployment)
        .find(({ driver, isDeleting }) => isDeleting && driver === unit.driver)
    : undefined;

/** Before any volume exists, the first member of a group that was placed decides the node. */
function findGroupNode(
  fleet: FleetView,
  desiredUnit: DesiredUnit,
  replica: number,
): string | undefined {
  const { units, isShared } = getGroup(fleet, desiredUnit);
  if (units.length === 1 && !isShared) return undefined;
  return listInstances(fleet, desiredUnit.deployment).find(
    instance =>
      instance.state === 'starting' &&
      (isShared || instance.replica === replica) &&
      units.some(({ name }) => name === instance.unit),
  )?.node;
}

/** Finds an instance of a removed or renamed service that still runs on one of the volumes. */
function findFormerUser(
  fleet: FleetView,
  { deployment }: DesiredUnit,
  volumes: readonly Volume[],
): Instance | undefined {
  const units = fleet.deployment(deployment)?.plan.units ?? [];
  const isRemoved = (service: string): boolean =>
    !units.some(({ unit }) => unit.services.includes(service));
  const inheritedVolumes = volumes.filter(({ services }) => services.some(isRemoved));
  if (inheritedVolumes.length === 0) return undefined;
  return listInstances(fleet, deployment).find(
    instance =>
      mayBeRunning(instance) &&
      instance.services.some(isRemoved) &&
      inheritedVolumes.some(volume => mayHaveMounted(instance, volume)),
  );
}
