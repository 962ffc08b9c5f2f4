import { type DesiredUnit, type FleetView, getDesiredUnit, listInstances } from '../fleet-view.ts';
import { type Instance, isTerminating, mayBeRunning } from '../instance.ts';
import type { DeclaredVolume } from '../unit-traits.ts';
import {
  findVolume,
  listDeclaredVolumes,
  listGroupVolumes,
  listOwnVolumes,
  listUsers,
} from './groups.ts';
import { getVolumeRestriction, movesAny } from './pinning.ts';
import { getVolumeKey, isHostData, type Volume, volumesPerUnitMax } from './volume.ts';

export type ClaimRequest = {
  readonly instance: string;
  readonly epoch: number;
  /** The mount points that the services' images declare as volumes. */
  readonly imageVolumes: readonly { readonly service: string; readonly path: string }[];
};

export type ClaimResult = {
  readonly refusal: string | undefined;
  readonly volumes: readonly Volume[];
};

/** A replica on a node. */
export type Placement = {
  readonly desiredUnit: DesiredUnit;
  readonly replica: number;
  readonly node: string;
};

/**
 * Records an instance's volumes on its node, and returns the copies to mount. The agent does this
 * before the start, so no data is ever written to a volume that the cluster does not know.
 */
export function claimVolumes(fleet: FleetView, request: ClaimRequest): ClaimResult {
  const refuse = (refusal: string): ClaimResult => ({ refusal, volumes: [] });
  const instance = fleet.instance(request.instance);
  const isCurrent =
    instance?.epoch === request.epoch && mayBeRunning(instance) && !isTerminating(instance);
  const placement = isCurrent ? getPlacement(fleet, instance) : undefined;
  if (placement === undefined) return refuse('the instance is no longer assigned to this server');
  const { desiredUnit, replica, node } = placement;
  const { requiredNode = node, waitReason } = getVolumeRestriction(fleet, desiredUnit, replica);
  if (waitReason !== undefined) return refuse(waitReason);
  if (requiredNode !== node) return refuse(`its volumes are on ${requiredNode}`);
  const knownKeys = new Set(listOwnVolumes(fleet, desiredUnit, replica).map(getVolumeKey));
  if (knownKeys.size + request.imageVolumes.length > 10 * volumesPerUnitMax)
    return refuse('its images have declared too many volumes');
  recordDeclaredVolumes(fleet, placement);
  for (const { service: owner, path: name } of request.imageVolumes) {
    const declared = { kind: 'image', name, isShared: false, isMovable: true } as const;
    const volume = createVolume(placement, declared, owner);
    if (fleet.volumes.get(getVolumeKey(volume)) === undefined)
      fleet.volumes.set({ ...volume, generation: fleet.nextToken() });
  }
  const volumes = listOwnVolumes(fleet, desiredUnit, replica);
  const addedKeys = volumes.map(getVolumeKey).filter(key => !knownKeys.has(key));
  const move = fleet.volumes.getMove(desiredUnit.deployment);
  if (move?.to === node && movesAny(move, listGroupVolumes(fleet, desiredUnit, replica)))
    fleet.volumes.setMove({ ...move, addedKeys: [...move.addedKeys, ...addedKeys] });
  return { refusal: undefined, volumes };
}

/** Records that an instance has run, so that its volumes exist and may hold data. */
export function markVolumesUsed(fleet: FleetView, instance: Instance): void {
  const placement = getPlacement(fleet, instance);
  if (placement === undefined) return;
  for (const volume of listOwnVolumes(fleet, placement.desiredUnit, instance.replica)) {
    if (!volume.isUsed && volume.node === instance.node)
      fleet.volumes.update(volume, { isUsed: true });
  }
}

/**
 * Forgets the host paths and external volumes on which nothing has run, after a failed start. They
 * may exist only on another server. Adopted records (generation 0) may hold data although unused.
 */
export function releaseUnusedPaths(fleet: FleetView, instance: Instance): void {
  const placement = getPlacement(fleet, instance);
  if (placement === undefined || fleet.volumes.getMove(instance.deployment) !== undefined) return;
  for (const volume of listOwnVolumes(fleet, placement.desiredUnit, instance.replica)) {
    if (!isHostData(volume) || volume.isUsed || volume.generation === 0) continue;
    // Another instance may have claimed it, and would then write to it without a record.
    const isClaimed = listUsers(fleet, listInstances(fleet, instance.deployment), [volume]).some(
      user => user.id !== instance.id && mayBeRunning(user),
    );
    if (!isClaimed) fleet.volumes.delete([getVolumeKey(volume)]);
  }
}

/** Returns undefined unless the instance has a node and runs the current specification. */
function getPlacement(fleet: FleetView, instance: Instance): Placement | undefined {
  const { replica, node, version } = instance;
  const desiredUnit = getDesiredUnit(fleet, instance);
  if (node === undefined || desiredUnit?.version !== version) return undefined;
  return { desiredUnit, replica, node };
}

function recordDeclaredVolumes(fleet: FleetView, placement: Placement): void {
  const { desiredUnit, replica } = placement;
  const { deployment, unit } = desiredUnit;
  const plannedUnits = fleet.deployment(deployment)?.plan.units ?? [];
  const plannedServices = new Set(plannedUnits.flatMap(planned => planned.unit.services));
  for (const declared of listDeclaredVolumes(fleet, desiredUnit)) {
    const volume = findVolume(fleet, desiredUnit, replica, declared);
    if (volume === undefined) {
      // An adopted deployment may have data from before feature level 7 under this name.
      const mayExist = declared.kind === 'volume' && fleet.volumes.state.adopted.has(deployment);
      const generation = mayExist ? 0 : fleet.nextToken();
      fleet.volumes.set({ ...createVolume(placement, declared, ''), generation });
      continue;
    }
    const otherUsers = volume.services.filter(service => plannedServices.has(service));
    const services = [...new Set([...otherUsers, ...unit.services])];
    const { isShared, isMovable } = declared;
    fleet.volumes.update(volume, { services, isShared, isMovable, driver: unit.driver });
  }
}

/** Creates the record of an unused volume of generation 0, without storing it. */
export const createVolume = (
  { desiredUnit: { deployment, unit }, replica, node }: Placement,
  { kind, name, isShared, isMovable }: Omit<DeclaredVolume, 'isReader'>,
  owner: string,
): Volume => ({
  deployment,
  replica: isShared ? 0 : replica,
  kind,
  name,
  owner,
  isShared,
  isMovable,
  services: unit.services,
  driver: unit.driver,
  node,
  generation: 0,
  isUsed: false,
  message: '',
  hasMoveFailed: false,
  discarded: [],
});
