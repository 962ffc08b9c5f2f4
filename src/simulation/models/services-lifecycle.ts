import { encodeUtf8, truncateUtf8 } from '../../common/codec/byte-string.ts';
import type { Instance } from '../../machines/services/instance.ts';
import type { Unit } from '../../machines/services/unit.ts';
import {
  type DesiredUnit,
  explainUnplaceable,
  isInactive,
  isLeaving,
  type ServicesDraft,
} from './services-data.ts';

/* Models how timers, agent reports and the desired state change service instances. */

const anywhere = (): boolean => true;
const onlyNode = (node: string | undefined) => (name: string) => name === node;
const exceptNode = (node: string | undefined) => (name: string) => name !== node;

export function stopInstance(fleet: ServicesDraft, instance: Instance): void {
  if (isInactive(instance)) fleet.drop(instance);
  else if (instance.state !== 'stopping') fleet.put({ ...instance, state: 'stopping', dueAtMs: 0 });
}

/** Starts replacing an instance on a candidate node. Returns whether the replacement started. */
export function startReplacement(
  fleet: ServicesDraft,
  desired: DesiredUnit,
  instance: Instance,
  matches: (node: string) => boolean,
  why: string,
): boolean {
  const { best } = fleet.chooseNode(desired, instance.replica, matches);
  return createReplacement(fleet, desired, instance, { best, isCandidate: matches, why });
}

/**
 * Starts replacing an instance on the best node. If the instance must stop before its replacement
 * starts, its current node is preferred, because its volumes are there.
 */
function replaceOnBestNode(
  fleet: ServicesDraft,
  desired: DesiredUnit,
  instance: Instance,
  why: string,
): boolean {
  const choice =
    desired.unit.order === 'startFirst'
      ? fleet.chooseNode(desired, instance.replica, anywhere)
      : preferCurrentNode(fleet, desired, instance);
  if (choice.best === undefined && instance.state === 'healthy') {
    fleet.put({ ...instance, message: explainUnplaceable(choice.scores) });
  }
  return createReplacement(fleet, desired, instance, {
    best: choice.best,
    isCandidate: anywhere,
    why,
  });
}

function preferCurrentNode(fleet: ServicesDraft, desired: DesiredUnit, instance: Instance) {
  const current = fleet.chooseNode(desired, instance.replica, onlyNode(instance.node), instance);
  return current.best === undefined
    ? fleet.chooseNode(desired, instance.replica, anywhere, instance)
    : current;
}

function createReplacement(
  fleet: ServicesDraft,
  desired: DesiredUnit,
  instance: Instance,
  {
    best,
    isCandidate: matches,
    why,
  }: { best: string | undefined; isCandidate: (node: string) => boolean; why: string },
  isForced = false,
): boolean {
  if (!isForced && (best === undefined || fleet.findBlocker(desired) !== undefined)) return false;
  const next = {
    ...fleet.createInstance(desired, instance.replica),
    replaces: instance.id,
    prefers: best,
  };
  if (desired.unit.order === 'startFirst') fleet.place(desired, next, matches);
  else {
    fleet.put({ ...next, comesFrom: instance.node, message: encodeUtf8(why) });
    stopInstance(fleet, instance);
  }
  return true;
}

/** Moves every deployed service one step towards its desired state. */
export function reconcile(fleet: ServicesDraft): void {
  const desired = [...fleet.deployments.values()]
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .flatMap(({ name, plan }) => plan.units.map(unit => ({ of: name, ...unit })));
  const instancesBefore = fleet.instances;
  for (const item of desired) {
    const instances = instancesBefore.filter(
      ({ deployment, unit }) => deployment === item.of && unit === item.unit.name,
    );
    reconcileUnit(fleet, item, instances);
  }
  for (const item of instancesBefore)
    if (fleet.findDesired(item) === undefined) stopInstance(fleet, item);
}

function reconcileUnit(
  fleet: ServicesDraft,
  desired: DesiredUnit,
  instances: readonly Instance[],
): void {
  const { replicas } = desired.unit;
  const [moving, failing] = countUnavailable(desired, instances);
  let freeSlots = (replicas < 20 ? 1 : Math.floor(replicas / 10)) - moving;
  const mayMove = ({ version }: Instance): boolean =>
    freeSlots > (version === desired.version ? 0 : failing);
  for (let replica = 0; replica < replicas; replica += 1) {
    const current = instances.filter(instance => instance.replica === replica);
    if (current.length === 0) fleet.place(desired, fleet.createInstance(desired, replica));
    if (current.length === 0 || reconcileReplica(fleet, desired, current, mayMove)) freeSlots -= 1;
  }
  for (const instance of instances)
    if (instance.replica >= replicas) removeSurplus(fleet, instance, desired);
}

/** Reconciles one service replica. Returns true if that counts toward the rolling update limit. */
function reconcileReplica(
  fleet: ServicesDraft,
  desired: DesiredUnit,
  current: readonly Instance[],
  mayMove: (instance: Instance) => boolean,
): boolean {
  const [instance, another] = current;
  if (instance === undefined || another !== undefined) {
    for (const next of current) if (isObsolete(fleet, desired, next)) stopInstance(fleet, next);
    return false;
  }
  if (instance.state === 'pending') return placeAgain(fleet, desired, instance).node !== undefined;
  return !isLeaving(instance) && replaceIfNeeded(fleet, desired, instance, mayMove(instance));
}

/** Returns whether the instance is an unfinished replacement whose version is no longer desired. */
function isObsolete(fleet: ServicesDraft, { version }: DesiredUnit, next: Instance): boolean {
  const oldInstance = fleet.get(next.replaces);
  return oldInstance !== undefined && !isLeaving(oldInstance) && next.version !== version;
}

/**
 * Counts the replicas that a rolling update treats as unavailable: those being replaced and, with
 * the `stop-first` update order, updated ones that are failing.
 */
function countUnavailable(
  { unit, version: newest }: DesiredUnit,
  instances: readonly Instance[],
): [number, number] {
  const isMoving = ({ state }: Instance): boolean =>
    ['starting', 'running', 'overdue', 'draining', 'stopping'].includes(state);
  const isFailing = ({ state, version }: Instance): boolean =>
    unit.order === 'stopFirst' && version === newest && ['failed', 'unhealthy'].includes(state);
  const countReplicas = (matches: (instance: Instance) => boolean): number =>
    new Set(instances.filter(matches).map(({ replica }) => replica)).size;
  return [
    countReplicas(isMoving),
    countReplicas(instance => isMoving(instance) || isFailing(instance)) - countReplicas(isMoving),
  ];
}

/** Removes a surplus instance after a scale-down. */
function removeSurplus(fleet: ServicesDraft, instance: Instance, { unit }: DesiredUnit): void {
  const servesTraffic = unit.publishes.length > 0 && unit.replicas > 0;
  if (!servesTraffic) stopInstance(fleet, instance);
  else if (instance.state === 'healthy') drain(fleet, instance, unit);
  else if (instance.state !== 'draining') stopInstance(fleet, instance);
}

function placeAgain(fleet: ServicesDraft, desired: DesiredUnit, instance: Instance): Instance {
  const filters =
    instance.prefers === undefined ? [anywhere] : [onlyNode(instance.prefers), anywhere];
  return fleet.place(desired, instance, ...filters);
}

const isUp = ({ state }: Instance): boolean => state === 'healthy' || state === 'unhealthy';

/** Stops an instance even if no replacement can be placed. */
function forceReplace(
  fleet: ServicesDraft,
  desired: DesiredUnit,
  instance: Instance,
  why: string,
): void {
  if (desired.unit.order === 'startFirst') stopInstance(fleet, instance);
  else
    createReplacement(
      fleet,
      desired,
      instance,
      { best: instance.node, isCandidate: anywhere, why },
      true,
    );
}

/** Replaces an instance that is outdated or on a draining node. Returns whether it acted. */
function replaceIfNeeded(
  fleet: ServicesDraft,
  desired: DesiredUnit,
  instance: Instance,
  mayMove: boolean,
): boolean {
  const isOld = instance.version !== desired.version;
  const why = isOld ? 'its deployment has changed' : `${instance.node} drains`;
  const isNodeDraining = fleet.nodes.get(instance.node ?? '')?.isDraining === true;
  if (!isOld && !isNodeDraining) return false;
  if (isInactive(instance)) {
    if (!isOld) return false;
    const staysOnNode = desired.unit.order === 'stopFirst' && instance.node !== undefined;
    const filters = staysOnNode ? [onlyNode(instance.node), anywhere] : [anywhere];
    fleet.place(desired, { ...instance, failures: 0 }, ...filters);
    return true;
  }
  if (!isUp(instance) || fleet.isRegrouped(instance)) {
    forceReplace(fleet, desired, instance, why);
    return true;
  }
  const isBackoffOver =
    instance.dueAtMs === 0 || (instance.state === 'unhealthy' && instance.failures === 0);
  return mayMove && isBackoffOver && replaceOnBestNode(fleet, desired, instance, why);
}

/** Drains an instance so that in-flight requests can finish before it stops. */
function drain(fleet: ServicesDraft, instance: Instance, unit: Unit | undefined): void {
  const { drainMs = 0, publishes = [] } = unit ?? {};
  const leftMs = publishes.length > 0 && drainMs < 1000 ? 1000 : drainMs;
  if (leftMs === 0) fleet.put({ ...instance, state: 'stopping', dueAtMs: 0 });
  else fleet.put({ ...instance, state: 'draining', dueAtMs: fleet.draft.at.nowMs + leftMs });
}

export function markHealthy(
  fleet: ServicesDraft,
  instance: Instance,
  addresses: Instance['addresses'],
): void {
  const message = encodeUtf8('');
  fleet.put({ ...instance, state: 'healthy', dueAtMs: 0, addresses, message });
  const oldInstance = fleet.get(instance.replaces);
  if (oldInstance === undefined || isLeaving(oldInstance)) return;
  drain(fleet, oldInstance, fleet.findDesired(instance)?.unit);
}

export function markUnhealthy(
  fleet: ServicesDraft,
  instance: Instance,
  message: Instance['message'],
): void {
  const endsAtMs = fleet.draft.at.nowMs + (fleet.findDesired(instance)?.unit.startMaxMs ?? 0);
  const dueAtMs = instance.state === 'unhealthy' ? instance.dueAtMs : endsAtMs;
  fleet.put({ ...instance, state: 'unhealthy', dueAtMs, message });
}

const backoffsMs = [1, 2, 4, 8, 16, 32, 60].map(seconds => 1000 * seconds);
const getBackoffMs = (failures: number): number => backoffsMs[failures - 1] ?? 60_000;

export function handleExit(
  fleet: ServicesDraft,
  instance: Instance,
  report: { readonly message: Instance['message']; readonly isSuccess: boolean },
): void {
  const hasReplacement = fleet.instances.some(({ replaces }) => replaces === instance.id);
  const oldInstance = fleet.get(instance.replaces);
  const desired = fleet.findDesired(instance);
  if (desired === undefined || isLeaving(instance) || hasReplacement) {
    fleet.drop(instance);
    return;
  }
  const hasSucceeded =
    report.isSuccess && desired.unit.restart !== 'always' && instance.state !== 'overdue';
  const isReplacing = oldInstance !== undefined && !isLeaving(oldInstance);
  if (isReplacing && !hasSucceeded) abortReplacement(fleet, instance, oldInstance, report.message);
  else {
    if (isReplacing) drain(fleet, oldInstance, desired.unit);
    fleet.put({
      ...instance,
      addresses: [],
      message: report.message,
      ...applyRestartPolicy(fleet, instance, report),
    });
  }
}

/** Discards a failed replacement and keeps the old instance running. */
function abortReplacement(
  fleet: ServicesDraft,
  instance: Instance,
  oldInstance: Instance,
  message: Instance['message'],
): void {
  fleet.drop(instance);
  const failures = oldInstance.failures + 1;
  const text = Buffer.from(message, 'latin1').toString();
  const why = encodeUtf8(truncateUtf8(`migration failed: ${text}`, 200));
  const isUnhealthy = oldInstance.state === 'unhealthy' && oldInstance.dueAtMs > 0;
  const dueAtMs = isUnhealthy ? oldInstance.dueAtMs : fleet.draft.at.nowMs + getBackoffMs(failures);
  fleet.put({ ...oldInstance, failures, dueAtMs, message: why });
}

function applyRestartPolicy(
  fleet: ServicesDraft,
  instance: Instance,
  { isSuccess }: { readonly isSuccess: boolean },
): Pick<Instance, 'state' | 'dueAtMs' | 'failures'> {
  const { nowMs, wallMs } = fleet.draft.at;
  const restart = fleet.findDesired(instance)?.unit.restart;
  const isFinal =
    restart === 'never' || (isSuccess && restart === 'onFailure' && instance.state !== 'overdue');
  if (isFinal) return { state: 'stopped', dueAtMs: 0, failures: instance.failures };
  const wasStable = instance.state === 'healthy' && wallMs - instance.changedAtMs >= 60_000;
  const failures = wasStable ? 1 : instance.failures + 1;
  return { state: 'failed', dueAtMs: nowMs + getBackoffMs(failures), failures };
}

/** Handles an instance whose deadline has passed. */
export function handleDeadline(fleet: ServicesDraft, instance: Instance): void {
  const desired = fleet.findDesired(instance);
  if (instance.state === 'failed' && desired !== undefined) {
    const shouldRelocate = instance.failures % 3 === 0 && desired.unit.order === 'startFirst';
    fleet.place(
      desired,
      instance,
      shouldRelocate ? exceptNode(instance.node) : onlyNode(instance.node),
      anywhere,
    );
  } else if (['starting', 'running', 'unhealthy'].includes(instance.state)) {
    fleet.put({ ...instance, state: 'overdue', dueAtMs: 0 });
  } else if (instance.state === 'draining')
    fleet.put({ ...instance, state: 'stopping', dueAtMs: 0 });
  else fleet.put({ ...instance, dueAtMs: 0 });
}

export function loseNode(fleet: ServicesDraft, name: string): void {
  for (const { id } of fleet.instances.filter(({ node }) => node === name)) {
    const instance = fleet.get(id);
    if (instance !== undefined && !isInactive(instance))
      reschedule(fleet, instance, `${name} is lost`);
  }
}

export function reschedule(fleet: ServicesDraft, instance: Instance, why: string): void {
  const desired = fleet.findDesired(instance);
  const oldInstance = fleet.get(instance.replaces);
  const hasReplacement = fleet.instances.some(({ replaces }) => replaces === instance.id);
  if (desired === undefined || isLeaving(instance) || hasReplacement) fleet.drop(instance);
  else if (oldInstance !== undefined && !isLeaving(oldInstance))
    abortReplacement(fleet, instance, oldInstance, encodeUtf8(why));
  else {
    const node = fleet.nodes.get(instance.node ?? '');
    const agentRestarted = (node?.agentEpoch ?? 0) > instance.epoch;
    const mayReturn = desired.unit.order === 'stopFirst' && node?.isLost === false;
    if (agentRestarted || !mayReturn) {
      fleet.place(
        desired,
        instance,
        agentRestarted ? onlyNode(instance.node) : exceptNode(instance.node),
        anywhere,
      );
      return;
    }
    const backoffFields = { state: 'failed', dueAtMs: fleet.draft.at.nowMs + 2000 } as const;
    fleet.put({ ...instance, ...backoffFields, addresses: [], message: encodeUtf8(why) });
  }
}
