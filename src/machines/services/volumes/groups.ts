import { type DesiredUnit, type FleetView, getDesiredUnit } from '../fleet-view.ts';
import type { Instance } from '../instance.ts';
import type { Plan } from '../state.ts';
import type { Unit } from '../unit.ts';
import { type DeclaredVolume, getTraits, qualifyName } from '../unit-traits.ts';
import { getVolumeKey, type Volume } from './volume.ts';

/** Units that are connected by volumes, directly or through other units, and so share a server. */
export type VolumeGroup = {
  readonly units: readonly Unit[];
  /** The qualified names of the volumes that they declare. */
  readonly names: ReadonlySet<string>;
  /** Whether all replicas belong together. Otherwise each replica number has its own server. */
  readonly isShared: boolean;
};

type PlanVolumes = {
  readonly declared: ReadonlyMap<string, readonly DeclaredVolume[]>;
  readonly groups: ReadonlyMap<string, VolumeGroup>;
};

const volumesByPlan = new WeakMap<Plan, PlanVolumes>();

function analyzePlan(plan: Plan): PlanVolumes {
  const units = plan.units.map(({ unit }) => unit);
  const mounts = units.flatMap(unit => getTraits(unit).volumes);
  const writtenNames = new Set(mounts.filter(({ isReader }) => !isReader).map(qualifyName));
  const declared = new Map<string, readonly DeclaredVolume[]>();
  const groups = new Map<string, VolumeGroup>();
  for (const unit of units) {
    const volumes = getTraits(unit).volumes.filter(volume => writtenNames.has(qualifyName(volume)));
    const names = volumes.map(qualifyName);
    const joinedGroups = [...new Set(groups.values())].filter(group =>
      names.some(name => group.names.has(name)),
    );
    const group = {
      units: [...joinedGroups.flatMap(joined => joined.units), unit],
      names: new Set([...joinedGroups.flatMap(joined => [...joined.names]), ...names]),
      isShared: [...joinedGroups, ...volumes].some(({ isShared }) => isShared),
    };
    declared.set(unit.name, volumes);
    for (const { name } of group.units) groups.set(name, group);
  }
  return { declared, groups };
}

function getPlanVolumes(fleet: FleetView, deployment: string): PlanVolumes | undefined {
  const plan = fleet.deployment(deployment)?.plan;
  if (plan === undefined) return undefined;
  const planVolumes = volumesByPlan.get(plan) ?? analyzePlan(plan);
  volumesByPlan.set(plan, planVolumes);
  return planVolumes;
}

/** Lists the volumes and host paths that tie a unit to a server. */
export const listDeclaredVolumes = (
  fleet: FleetView,
  { deployment, unit }: DesiredUnit,
): readonly DeclaredVolume[] => getPlanVolumes(fleet, deployment)?.declared.get(unit.name) ?? [];

export const getGroup = (fleet: FleetView, { deployment, unit }: DesiredUnit): VolumeGroup =>
  getPlanVolumes(fleet, deployment)?.groups.get(unit.name) ?? {
    units: [unit],
    names: new Set(),
    isShared: false,
  };

/** Returns the record of a volume that a replica declares, if it has one yet. */
export function findVolume(
  fleet: FleetView,
  { deployment, unit }: DesiredUnit,
  replica: number,
  { kind, name, isShared }: DeclaredVolume,
): Volume | undefined {
  for (const owner of [...unit.services, '']) {
    const id = { deployment, replica: isShared ? 0 : replica, kind, name, owner };
    const volume = fleet.volumes.get(getVolumeKey(id));
    if (volume !== undefined) return volume;
  }
  return undefined;
}

/** Lists the recorded volumes that a replica mounts. */
export function listOwnVolumes(
  fleet: FleetView,
  desiredUnit: DesiredUnit,
  replica: number,
): readonly Volume[] {
  const { deployment, unit } = desiredUnit;
  return [
    ...listDeclaredVolumes(fleet, desiredUnit).flatMap(
      declared => findVolume(fleet, desiredUnit, replica, declared) ?? [],
    ),
    ...fleet.volumes
      .list(deployment, replica)
      .filter(({ kind, owner }) => kind === 'image' && unit.services.includes(owner)),
  ];
}

export const isInGroup = ({ units, names }: VolumeGroup, volume: Volume): boolean =>
  volume.kind === 'image'
    ? units.some(({ services }) => services.includes(volume.owner))
    : names.has(qualifyName(volume));

/** Lists the recorded volumes of a replica and of all replicas that must share its server. */
export function listGroupVolumes(
  fleet: FleetView,
  desiredUnit: DesiredUnit,
  replica: number,
): readonly Volume[] {
  const group = getGroup(fleet, desiredUnit);
  return fleet.volumes
    .list(desiredUnit.deployment, group.isShared ? undefined : replica)
    .filter(volume => isInGroup(group, volume));
}

/** Whether the instance may have mounted the volume, even if its specification has changed since. */
export const mayHaveMounted = (
  { node, replica, services }: Pick<Instance, 'node' | 'replica' | 'services'>,
  volume: Volume,
): boolean =>
  node === volume.node &&
  (volume.isShared || replica === volume.replica) &&
  services.some(service => volume.services.includes(service));

/** Lists those of the instances that use any of the volumes, or will when they next start. */
export function listUsers(
  fleet: FleetView,
  instances: readonly Instance[],
  volumes: readonly Volume[],
): readonly Instance[] {
  const keys = new Set(volumes.map(getVolumeKey));
  return instances.filter(instance => {
    const desiredUnit = getDesiredUnit(fleet, instance);
    const ownVolumes = desiredUnit ? listOwnVolumes(fleet, desiredUnit, instance.replica) : [];
    return (
      ownVolumes.some(volume => keys.has(getVolumeKey(volume))) ||
      volumes.some(volume => mayHaveMounted(instance, volume))
    );
  });
}
