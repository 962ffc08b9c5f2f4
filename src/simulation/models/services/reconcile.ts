import { encodeUtf8 } from '../../../common/codec/byte-string.ts';
import type { Instance } from '../../../machines/services/instance.ts';
import {
  findVersionChange,
  getParallelism,
  listBlockingReplicas,
  withUpdateOrder,
} from '../../../machines/services/updates/pacing.ts';
import { isPinned, withSafeOrder } from '../../../machines/services/volumes/pinning.ts';
import {
  type DesiredUnit,
  explainUnplaceable,
  isInactive,
  isLeaving,
  type ServicesDraft,
} from './data.ts';
import { drain, isAnyNode, onlyNode } from './lifecycle.ts';

/* Models how the desired state changes service instances. */

const toViewUnit = ({ deploymentName: deployment, unit, version }: DesiredUnit) => ({
  deployment,
  unit,
  version,
});

export function stopInstance(services: ServicesDraft, instance: Instance): void {
  if (isInactive(instance)) services.drop(instance);
  else if (instance.state !== 'stopping')
    services.put({ ...instance, state: 'stopping', dueAtMs: 0 });
}

/** Starts replacing an instance on a candidate node. Returns whether the replacement started. */
export function startReplacement(
  services: ServicesDraft,
  desiredUnit: DesiredUnit,
  instance: Instance,
  isCandidate: (node: string) => boolean,
  reason: string,
): boolean {
  const { bestNode } = services.chooseNode(desiredUnit, instance.replica, isCandidate);
  return createReplacement(services, desiredUnit, instance, {
    bestNode,
    isCandidate,
    why: reason,
  });
}

/**
 * Starts replacing an instance on the best node. If the instance must stop before its replacement
 * starts, its current node is preferred, because its volumes are there.
 */
function replaceOnBestNode(
  services: ServicesDraft,
  desiredUnit: DesiredUnit,
  instance: Instance,
  reason: string,
): boolean {
  const choice =
    desiredUnit.unit.order === 'startFirst'
      ? services.chooseNode(desiredUnit, instance.replica, isAnyNode)
      : preferCurrentNode(services, desiredUnit, instance);
  if (choice.bestNode === undefined && instance.state === 'healthy') {
    services.put({ ...instance, message: explainUnplaceable(choice) });
  }
  return createReplacement(services, desiredUnit, instance, {
    bestNode: choice.bestNode,
    isCandidate: isAnyNode,
    why: reason,
  });
}

function preferCurrentNode(services: ServicesDraft, desiredUnit: DesiredUnit, instance: Instance) {
  const currentNodeChoice = services.chooseNode(
    desiredUnit,
    instance.replica,
    onlyNode(instance.node),
    { excludedInstance: instance },
  );
  return currentNodeChoice.bestNode === undefined
    ? services.chooseNode(desiredUnit, instance.replica, isAnyNode, { excludedInstance: instance })
    : currentNodeChoice;
}

function createReplacement(
  services: ServicesDraft,
  desiredUnit: DesiredUnit,
  instance: Instance,
  {
    bestNode,
    isCandidate: matches,
    why: reason,
  }: { bestNode: string | undefined; isCandidate: (node: string) => boolean; why: string },
  isForced = false,
): boolean {
  if (!isForced && (bestNode === undefined || services.findBlocker(desiredUnit) !== undefined))
    return false;
  const replacement = {
    ...services.createInstance(desiredUnit, instance.replica),
    replaces: instance.id,
    prefers: bestNode,
  };
  if (desiredUnit.unit.order === 'startFirst') services.place(desiredUnit, replacement, matches);
  else {
    services.put({ ...replacement, comesFrom: instance.node, message: encodeUtf8(reason) });
    stopInstance(services, instance);
  }
  return true;
}

/** Moves every deployed service one step towards its desired state. */
export function reconcile(services: ServicesDraft): void {
  const desiredUnits = [...services.deployments.values()]
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .flatMap(({ name, plan }) => plan.units.map(unit => ({ deploymentName: name, ...unit })));
  const instancesBefore = services.instances;
  for (const item of desiredUnits) {
    const instances = instancesBefore.filter(
      ({ deployment, unit }) => deployment === item.deploymentName && unit === item.unit.name,
    );
    const { unit } = withSafeOrder(services.view, withUpdateOrder(services.view, toViewUnit(item)));
    reconcileUnit(services, { ...item, unit }, instances);
  }
  for (const item of instancesBefore)
    if (services.findDesired(item) === undefined) stopInstance(services, item);
}

function reconcileUnit(
  services: ServicesDraft,
  desiredUnit: DesiredUnit,
  instances: readonly Instance[],
): void {
  const { replicas } = desiredUnit.unit;
  const [movingCount, failingCount] = countUnavailable(services, desiredUnit, instances);
  const parallelism = getParallelism(services.view, toViewUnit(desiredUnit));
  let freeSlots = (parallelism ?? (replicas < 20 ? 1 : Math.floor(replicas / 10))) - movingCount;
  const mayMove = ({ version }: Instance): boolean =>
    freeSlots > (version === desiredUnit.version ? 0 : failingCount);
  for (let replica = 0; replica < replicas; replica += 1) {
    const replicaInstances = instances.filter(instance => instance.replica === replica);
    const spec = getReplicaSpec(services, desiredUnit, replica);
    if (replicaInstances.length === 0) services.place(spec, services.createInstance(spec, replica));
    if (
      replicaInstances.length === 0 ||
      reconcileReplica(services, spec, replicaInstances, mayMove)
    )
      freeSlots -= 1;
  }
  for (const instance of instances)
    if (instance.replica >= replicas) removeSurplus(services, instance, desiredUnit);
}

/** While an update is paused, a replica may have to run the old specification. */
function getReplicaSpec(
  services: ServicesDraft,
  desiredUnit: DesiredUnit,
  replica: number,
): DesiredUnit {
  const { deploymentName: deployment, unit, version } = desiredUnit;
  const spec = services.findDesired({ deployment, unit: unit.name, replica });
  if (spec === undefined || spec.version === version) return desiredUnit;
  return { ...spec, unit: withSafeOrder(services.view, toViewUnit(spec)).unit };
}

/** Reconciles one service replica. Returns true if that counts toward the rolling update limit. */
function reconcileReplica(
  services: ServicesDraft,
  desiredUnit: DesiredUnit,
  replicaInstances: readonly Instance[],
  mayMove: (instance: Instance) => boolean,
): boolean {
  const [instance, secondInstance] = replicaInstances;
  if (instance === undefined || secondInstance !== undefined) {
    for (const replacement of replicaInstances)
      if (isObsolete(services, desiredUnit, replacement)) stopInstance(services, replacement);
    return false;
  }
  if (instance.state === 'pending')
    return retryPlacement(services, desiredUnit, instance).node !== undefined;
  return (
    !isLeaving(instance) && replaceIfNeeded(services, desiredUnit, instance, mayMove(instance))
  );
}

/** Returns whether the instance is an unfinished replacement whose version is no longer desired. */
function isObsolete(
  services: ServicesDraft,
  { version }: DesiredUnit,
  replacement: Instance,
): boolean {
  const oldInstance = services.get(replacement.replaces);
  return oldInstance !== undefined && !isLeaving(oldInstance) && replacement.version !== version;
}

/**
 * Counts the replicas that a rolling update treats as unavailable: those being replaced and, with
 * the `stop-first` update order, updated ones that are failing, and those that are monitored.
 */
function countUnavailable(
  services: ServicesDraft,
  desiredUnit: DesiredUnit,
  instances: readonly Instance[],
): [number, number] {
  const { unit, version: newestVersion } = desiredUnit;
  const isMoving = ({ state }: Instance): boolean =>
    ['starting', 'running', 'overdue', 'draining', 'stopping'].includes(state);
  const isFailing = ({ state, version }: Instance): boolean =>
    unit.order === 'stopFirst' &&
    version === newestVersion &&
    ['failed', 'unhealthy'].includes(state);
  const listReplicas = (matches: (instance: Instance) => boolean): number[] => [
    ...new Set(instances.filter(matches).map(({ replica }) => replica)),
  ];
  const moving = listReplicas(isMoving);
  const blocking = listBlockingReplicas(
    services.view,
    toViewUnit(desiredUnit),
    listReplicas(isFailing),
  );
  return [moving.length, new Set(blocking.filter(replica => !moving.includes(replica))).size];
}

/** Removes a surplus instance after a scale-down. */
function removeSurplus(services: ServicesDraft, instance: Instance, { unit }: DesiredUnit): void {
  const servesTraffic = unit.publishes.length > 0 && unit.replicas > 0;
  if (!servesTraffic) stopInstance(services, instance);
  else if (instance.state === 'healthy') drain(services, instance, unit);
  else if (instance.state !== 'draining') stopInstance(services, instance);
}

function retryPlacement(
  services: ServicesDraft,
  desiredUnit: DesiredUnit,
  instance: Instance,
): Instance {
  const filters =
    instance.prefers === undefined ? [isAnyNode] : [onlyNode(instance.prefers), isAnyNode];
  return services.place(desiredUnit, instance, ...filters);
}

const isUp = ({ state }: Instance): boolean => state === 'healthy' || state === 'unhealthy';

/** Stops an instance even if no replacement can be placed. */
function forceReplace(
  services: ServicesDraft,
  desiredUnit: DesiredUnit,
  instance: Instance,
  reason: string,
): void {
  if (desiredUnit.unit.order === 'startFirst') stopInstance(services, instance);
  else
    createReplacement(
      services,
      desiredUnit,
      instance,
      { bestNode: instance.node, isCandidate: isAnyNode, why: reason },
      true,
    );
}

const mustLeaveNode = (services: ServicesDraft, instance: Instance): boolean =>
  services.nodes.get(instance.node ?? '')?.isDraining === true &&
  !isPinned(services.view, instance);

/** Replaces an instance that is outdated or on a draining node. Returns whether it acted. */
function replaceIfNeeded(
  services: ServicesDraft,
  desiredUnit: DesiredUnit,
  instance: Instance,
  mayMove: boolean,
): boolean {
  const versionChange = findVersionChange(services.view, toViewUnit(desiredUnit), instance);
  const isOutdated = versionChange !== undefined;
  const reason = versionChange ?? services.wording.nodeDraining(instance.node ?? '');
  if (!isOutdated && !mustLeaveNode(services, instance)) return false;
  if (isInactive(instance)) {
    if (!isOutdated) return false;
    const staysOnNode = desiredUnit.unit.order === 'stopFirst' && instance.node !== undefined;
    const filters = staysOnNode ? [onlyNode(instance.node), isAnyNode] : [isAnyNode];
    services.place(desiredUnit, { ...instance, failures: 0 }, ...filters);
    return true;
  }
  if (!isUp(instance) || services.isRegrouped(instance)) {
    forceReplace(services, desiredUnit, instance, reason);
    return true;
  }
  const isBackoffOver =
    instance.dueAtMs === 0 || (instance.state === 'unhealthy' && instance.failures === 0);
  return mayMove && isBackoffOver && replaceOnBestNode(services, desiredUnit, instance, reason);
}
