import { encodeUtf8, truncateUtf8 } from '../../../common/codec/byte-string.ts';
import { Aborted } from '../../contract/draft.ts';
import { type DesiredUnit, type FleetView, getDesiredUnit, listInstances } from '../fleet-view.ts';
import type { Instance } from '../instance.ts';
import { explainRejection } from '../scheduling/placement.ts';
import type { Unit } from '../unit.ts';
import { getWording } from '../wording.ts';
import { getGroup, isInGroup, listGroupVolumes, listUsers } from './groups.ts';
import { describeVolume, getVolumeKey, type Volume, volumeMessageMaxBytes } from './volume.ts';

/* Starts moves of volumes, on request or for a drain. The messages are replicated state. */

/** Volumes that move together, and what their new node must be able to run. */
type MoveSubject = {
  readonly volumes: readonly Volume[];
  readonly desiredUnit: DesiredUnit;
  readonly replica: number;
};

type MoveRequest = {
  readonly copiesData: boolean;
  readonly isCandidate: (node: string) => boolean;
  readonly reason: string;
};

type UserRequest = {
  readonly to: string | undefined;
  readonly by: string;
  readonly copiesData: boolean;
};

/**
 * Moves an instance together with its volumes and everything that shares them. Returns false if it
 * has no volumes. May throw `Aborted`.
 */
export function moveWithVolumes(
  fleet: FleetView,
  instance: Instance,
  { to, by, copiesData }: UserRequest,
): boolean {
  const desiredUnit = getDesiredUnit(fleet, instance);
  const subject = desiredUnit && getSubject(fleet, desiredUnit, instance.replica);
  if (subject === undefined || subject.volumes.length === 0) return false;
  if (fleet.volumes.getMove(instance.deployment) !== undefined) throw new Aborted('volumesMoving');
  if (to !== undefined && fleet.node(to) === undefined) throw new Aborted('nodeNotFound');
  const isUseful = (node: string): boolean =>
    !copiesData || subject.volumes.some(volume => volume.node !== node);
  if (to !== undefined && !isUseful(to)) throw new Aborted(`nowhereToGo it is on ${to}`);
  const obstacle = copiesData ? findObstacle(fleet, subject.volumes, to) : undefined;
  if (obstacle !== undefined) throw new Aborted(`cannotCopy ${obstacle}`);
  const rejection = startMove(fleet, subject, {
    copiesData,
    isCandidate: node => (to === undefined ? isUseful(node) : node === to),
    reason: `${getWording(fleet.level).moved(by)} with ${copiesData ? 'its' : 'empty'} volumes`,
  });
  if (rejection !== undefined) throw new Aborted(`nowhereToGo ${rejection}`);
  return true;
}

/** Starts moving the volumes on draining nodes, or records why they must stay. */
export function drainVolumes(fleet: FleetView): void {
  const drainingNodes = fleet.nodes().flatMap(({ name, isDraining }) => (isDraining ? name : []));
  if (drainingNodes.length === 0) return;
  const visitedKeys = new Set<string>();
  for (const volume of fleet.volumes.state.volumes.values()) {
    const { deployment, node } = volume;
    if (!drainingNodes.includes(node) || visitedKeys.has(getVolumeKey(volume))) continue;
    if (fleet.volumes.getMove(deployment) !== undefined) continue;
    const subject = findSubject(fleet, volume);
    if (subject === undefined) continue;
    for (const member of subject.volumes) visitedKeys.add(getVolumeKey(member));
    if (!subject.volumes.some(({ hasMoveFailed }) => hasMoveFailed))
      drainSubject(fleet, subject, node);
  }
}

/** Forgets why volumes could not leave a node, so that a drain tries again. */
export function clearMoveFailures(fleet: FleetView, node: string): void {
  for (const volume of fleet.volumes.state.volumes.values()) {
    if (volume.node === node && volume.message !== '')
      fleet.volumes.update(volume, { message: '', hasMoveFailed: false });
  }
}

function drainSubject(fleet: FleetView, subject: MoveSubject, node: string): void {
  const request = { copiesData: true, isCandidate: () => true, reason: `${node} is draining` };
  const obstacle =
    findObstacle(fleet, subject.volumes, undefined) ?? startMove(fleet, subject, request);
  if (obstacle === undefined) return;
  const message = truncateUtf8(`cannot leave ${node}: ${obstacle}`, volumeMessageMaxBytes);
  for (const volume of subject.volumes) {
    if (volume.node === node && volume.message !== message)
      fleet.volumes.update(volume, { message });
  }
}

/** Returns why the volumes cannot be copied to `to`, or to an unknown node, if they cannot. */
function findObstacle(
  fleet: FleetView,
  volumes: readonly Volume[],
  to: string | undefined,
): string | undefined {
  const leavingVolumes = volumes.filter(({ node }) => node !== to);
  const fixedVolume = leavingVolumes.find(({ isMovable }) => !isMovable);
  if (fixedVolume !== undefined)
    return `the ${describeVolume(fixedVolume)} is not managed by the cluster and is never copied`;
  const lostVolume = leavingVolumes.find(({ node }) => fleet.node(node)?.isLost !== false);
  return lostVolume && `${lostVolume.node}, which holds the ${describeVolume(lostVolume)}, is down`;
}

/** Starts a move to the best candidate. Returns why no node is eligible, if none is. */
function startMove(
  fleet: FleetView,
  { volumes, desiredUnit, replica }: MoveSubject,
  { copiesData, isCandidate, reason }: MoveRequest,
): string | undefined {
  const placement = fleet.scoreCandidates(desiredUnit, replica, isCandidate);
  const { bestNode: to, scores } = placement;
  if (to === undefined) return explainRejection(placement);
  const { deployment } = desiredUnit;
  const sources = volumes.filter(({ node }) => !copiesData || node !== to);
  const [user] = listUsers(fleet, listInstances(fleet, deployment), sources);
  const { unit, id } = user ?? { unit: desiredUnit.unit.name, id: '-' };
  for (const volume of volumes) fleet.volumes.update(volume, { message: '', hasMoveFailed: false });
  fleet.volumes.setMove({
    deployment,
    unit,
    instance: id,
    to,
    copiesData,
    phase: 'stopping',
    attempt: 0,
    transfers: sources.map(source => ({ source, generation: 0 })),
    hasServed: false,
    addedKeys: [],
    error: undefined,
  });
  fleet.recordDecision(
    { deployment, unit, id },
    { from: sources[0]?.node, to, why: reason, scores },
  );
  return undefined;
}

/** Describes a replica's group as one unit, which needs the resources and labels of all members. */
function getSubject(fleet: FleetView, desiredUnit: DesiredUnit, replica: number): MoveSubject {
  const { units, isShared } = getGroup(fleet, desiredUnit);
  const countInstances = ({ replicas }: Unit): number =>
    isShared ? replicas : Number(replica < replicas);
  const sumNeeds = (resource: keyof Unit['needs']): number =>
    units.reduce((sum, unit) => sum + countInstances(unit) * unit.needs[resource], 0);
  const unit = {
    ...desiredUnit.unit,
    needs: { cpuMille: sumNeeds('cpuMille'), memoryMib: sumNeeds('memoryMib') },
    constraints: units.flatMap(({ constraints }) => constraints),
  };
  const volumes = listGroupVolumes(fleet, desiredUnit, replica);
  return { volumes, desiredUnit: { ...desiredUnit, unit }, replica };
}

/**
 * Returns what moves together with a volume. Volumes that the file no longer mentions move too,
 * because a rollback or the next deployment needs them; unmanaged ones are left alone.
 */
function findSubject(fleet: FleetView, volume: Volume): MoveSubject | undefined {
  const { deployment, replica, node, driver } = volume;
  const plannedUnits = fleet.deployment(deployment)?.plan.units ?? [];
  const desiredUnits = plannedUnits.map(planned => ({ deployment, ...planned }));
  const findUser = (candidate: Volume): DesiredUnit | undefined =>
    desiredUnits.find(desiredUnit => isInGroup(getGroup(fleet, desiredUnit), candidate));
  const user = findUser(volume);
  if (user !== undefined) return getSubject(fleet, user, replica);
  const isRemoved = fleet.deployment(deployment) === undefined;
  const template = isRemoved ? createPlaceholder(volume) : desiredUnits[0];
  if (template === undefined || !volume.isMovable) return undefined;
  const volumes = fleet.volumes
    .list(deployment)
    .filter(other => other.node === node && other.isMovable && findUser(other) === undefined);
  const unit = { ...template.unit, driver, needs: { cpuMille: 0, memoryMib: 0 }, constraints: [] };
  return { volumes, desiredUnit: { ...template, unit }, replica };
}

/** Stands in for the services of a removed deployment when a node is chosen for its volumes. */
const createPlaceholder = ({ deployment, services, driver }: Volume): DesiredUnit => ({
  deployment,
  version: 0,
  unit: {
    name: services[0] ?? '-',
    services,
    driver,
    content: encodeUtf8(''),
    replicas: 0,
    publishes: [],
    needs: { cpuMille: 0, memoryMib: 0 },
    constraints: [],
    restart: 'never',
    order: 'stopFirst',
    startMaxMs: 0,
    drainMs: 0,
    mayOverlap: false,
  },
});
