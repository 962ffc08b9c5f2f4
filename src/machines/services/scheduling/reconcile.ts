import { decodeUtf8 } from '../../../common/codec/byte-string.ts';
import { createRowCounter, type RowCounter, type Steps } from '../../../common/steps.ts';
import { desiredUnitKey, type Fleet, type PlacementHints } from '../fleet.ts';
import { type DesiredUnit, getDesiredUnit } from '../fleet-view.ts';
import {
  encodeMessage,
  type Instance,
  type InstanceState,
  isTerminating,
  mayBeRunning,
} from '../instance.ts';
import { drain } from '../lifecycle.ts';
import { getDrainMs } from '../unit.ts';
import {
  findVersionChange,
  getParallelism,
  listBlockingReplicas,
  withUpdateOrder,
} from '../updates/pacing.ts';
import { isPinned, withSafeOrder } from '../volumes/pinning.ts';
import { getWording } from '../wording.ts';
import { placeInstance } from './place-instance.ts';
import { explainRejection, unitKey } from './placement.ts';
import { RejectionMemo } from './rejection-memo.ts';
import { reconcileWithVolumes } from './scheduling-rules.ts';

const servingStates: readonly InstanceState[] = ['healthy', 'unhealthy'];
/**
 * Instance states that count as a failure during a rollout. `pending` is excluded, because a lack
 * of capacity does not show that the new version is faulty.
 */
const failingStates: readonly InstanceState[] = ['failed', 'unhealthy'];
/** The fraction of replicas that a rolling update replaces concurrently (at least one). */
const rolloutFraction = 0.1;
/** A new instance tries up to 1,000 taken names. */
const newInstanceRows = 10;
const transitionalStates: readonly InstanceState[] = [
  ...(['starting', 'running', 'overdue', 'draining', 'stopping'] as const),
];

/**
 * Starts, replaces or stops instances to bring each deployment closer to its desired state. It is
 * level-triggered: it reads only the current state, so it is safe to call at any time.
 *
 * Two instances of one replica never run at once, unless one is replacing the other.
 */
export const reconcile = (fleet: Fleet): Steps<void> =>
  reconcileWithVolumes(fleet, () => reconcileInstances(fleet));

function* reconcileInstances(fleet: Fleet): Steps<void> {
  const isStepOver = createRowCounter();
  const instances = fleet.instances();
  const dirtyDeployments = new Set(fleet.touched);
  for (const instance of instances) {
    if (needsReconcile(fleet, instance)) dirtyDeployments.add(instance.deployment);
    if (isStepOver()) yield;
  }
  if (dirtyDeployments.size === 0) return;
  const instancesByUnit = Map.groupBy(
    instances.filter(instance => dirtyDeployments.has(instance.deployment)),
    unitKey,
  );
  // Sort by name, so that the result does not depend on the order of the changes.
  for (const deployment of [...dirtyDeployments].sort(compareNames)) {
    for (const { unit, version } of fleet.deployment(deployment)?.plan.units ?? []) {
      const desiredUnit = withSafeOrder(
        fleet,
        withUpdateOrder(fleet, { deployment, unit, version }),
      );
      const unitInstances = instancesByUnit.get(desiredUnitKey(desiredUnit)) ?? [];
      yield* reconcileUnit(fleet, desiredUnit, unitInstances, isStepOver);
      instancesByUnit.delete(desiredUnitKey(desiredUnit));
    }
  }
  for (const instance of [...instancesByUnit.values()].flat()) {
    stopInstance(fleet, instance);
    if (isStepOver()) yield;
  }
}

const compareNames = (a: string, b: string): number => (a < b ? -1 : 1);

/** Whether an instance needs reconciling even though its deployment has not changed. */
function needsReconcile(fleet: Fleet, instance: Instance): boolean {
  if (instance.state === 'pending') return true;
  if (fleet.touched.has(instance.deployment)) return false;
  const plannedUnit = getDesiredUnit(fleet, instance);
  return (
    plannedUnit !== undefined && findReplacementReason(fleet, plannedUnit, instance) !== undefined
  );
}

function* reconcileUnit(
  fleet: Fleet,
  desiredUnit: DesiredUnit,
  instances: readonly Instance[],
  isStepOver: RowCounter,
): Steps<void> {
  const { replicas } = desiredUnit.unit;
  const instancesByReplica = Map.groupBy(instances, ({ replica }) => replica);
  const rolloutBudget = new RolloutBudget(fleet, desiredUnit, instances);
  const rejections = new RejectionMemo(fleet);
  for (let replica = 0; replica < replicas; replica += 1) {
    if (isStepOver(instancesByReplica.has(replica) ? 1 : newInstanceRows)) yield;
    const own = instancesByReplica.get(replica) ?? [];
    instancesByReplica.delete(replica);
    const replicaSpec = getReplicaSpec(fleet, desiredUnit, replica);
    if (rejections.staysPending(replicaSpec, own)) continue;
    if (reconcileInstancesOf(fleet, replicaSpec, replica, own, rolloutBudget))
      rolloutBudget.used += 1;
  }
  for (const instance of [...instancesByReplica.values()].flat())
    retireReplica(fleet, desiredUnit, instance);
}

/** Returns whether it has started an instance that counts towards the rollout's concurrency limit. */
function reconcileInstancesOf(
  fleet: Fleet,
  spec: DesiredUnit,
  replica: number,
  instances: readonly Instance[],
  budget: RolloutBudget,
): boolean {
  const [instance] = instances;
  if (instance === undefined) {
    const { newReplica } = getWording(fleet.level);
    placeInstance(fleet, spec, fleet.createInstance(spec, replica), newReplica);
    return true;
  }
  if (instances.length === 1)
    return reconcileReplica(fleet, spec, instance, budget.isExhausted(instance));
  cancelOutdatedReplacement(fleet, spec, instances);
  return false;
}

/** Returns `desiredUnit`, or the old specification if a paused update has not reached the replica. */
function getReplicaSpec(fleet: Fleet, desiredUnit: DesiredUnit, replica: number): DesiredUnit {
  const { deployment, unit, version } = desiredUnit;
  if (fleet.update(deployment) === undefined) return desiredUnit;
  const spec = getDesiredUnit(fleet, { deployment, unit: unit.name, replica }) ?? desiredUnit;
  return spec.version === version ? desiredUnit : withSafeOrder(fleet, spec);
}

/** Limits concurrent replacements in a rolling update, so that most replicas keep serving. */
class RolloutBudget {
  readonly #version: number;
  readonly #concurrencyLimit: number;
  readonly #inFlightCount: number;
  readonly #failingCount: number;
  used = 0;

  constructor(fleet: Fleet, desiredUnit: DesiredUnit, instances: readonly Instance[]) {
    const { unit, version } = desiredUnit;
    const listReplicas = (subset: readonly Instance[]): number[] =>
      subset.map(({ replica }) => replica);
    const replicasInTransition = listReplicas(
      instances.filter(({ state }) => transitionalStates.includes(state)),
    );
    // With stop-first order, failing instances of the new version count against the budget.
    // Otherwise a broken version would take down every replica.
    const failingInstances =
      unit.order === 'stopFirst'
        ? instances.filter(
            instance => instance.version === version && failingStates.includes(instance.state),
          )
        : [];
    this.#version = version;
    this.#concurrencyLimit =
      getParallelism(fleet, desiredUnit) ??
      Math.max(1, Math.floor(unit.replicas * rolloutFraction));
    this.#inFlightCount = new Set(replicasInTransition).size;
    const blockingReplicas = listBlockingReplicas(
      fleet,
      desiredUnit,
      listReplicas(failingInstances),
    );
    this.#failingCount =
      new Set([...replicasInTransition, ...blockingReplicas]).size - this.#inFlightCount;
  }

  /**
   * Whether replacing this instance must wait for other replacements. Failing or monitored
   * instances of the new version block further upgrades, but not moves to another node.
   */
  isExhausted({ version }: Instance): boolean {
    const failingCount = version === this.#version ? 0 : this.#failingCount;
    return this.used + this.#inFlightCount + failingCount >= this.#concurrencyLimit;
  }
}

/** Stops a replacement with an outdated version before it displaces a serving instance. */
function cancelOutdatedReplacement(
  fleet: Fleet,
  { version }: DesiredUnit,
  replicaInstances: readonly Instance[],
): void {
  for (const instance of replicaInstances) {
    const predecessor = fleet.instance(instance.replaces ?? '');
    const isReplacing = predecessor !== undefined && !isTerminating(predecessor);
    if (isReplacing && instance.version !== version) stopInstance(fleet, instance);
  }
}

/**
 * Reconciles a replica that has one instance. Returns whether it started a replacement that counts
 * towards the rollout's concurrency limit.
 */
function reconcileReplica(
  fleet: Fleet,
  desiredUnit: DesiredUnit,
  instance: Instance,
  isBudgetExhausted: boolean,
): boolean {
  if (instance.state === 'pending') {
    const message = decodeUtf8(instance.message);
    const reason =
      instance.comesFrom === undefined ? getWording(fleet.level).waitEnded(message) : message;
    placeInstance(fleet, desiredUnit, instance, reason, { prefers: instance.prefers });
    // An instance may stay pending indefinitely, so it must not block the rollout.
    return fleet.instance(instance.id)?.state !== 'pending';
  }
  const why = findReplacementReason(fleet, desiredUnit, instance);
  if (why === undefined || isTerminating(instance)) return false;
  if (!mayBeRunning(instance)) {
    if (instance.version === desiredUnit.version) return false;
    placeInstance(
      fleet,
      desiredUnit,
      { ...instance, failures: 0 },
      why,
      localityHints(desiredUnit, instance),
    );
    return true;
  }
  if (!servingStates.includes(instance.state) || fleet.isObsolete(instance)) {
    replaceImmediately(fleet, desiredUnit, instance, why);
    return true;
  }
  // Delay the replacement during the backoff after a failed attempt. An unhealthy instance's
  // recovery deadline, which uses the same timer, does not delay it.
  const isInBackoff =
    instance.dueAtMs > 0 && (instance.state !== 'unhealthy' || instance.failures > 0);
  if (isBudgetExhausted || isInBackoff) return false;
  return replaceInstance(fleet, desiredUnit, instance, why);
}

function findReplacementReason(
  fleet: Fleet,
  desiredUnit: DesiredUnit,
  instance: Instance,
): string | undefined {
  const versionChange = findVersionChange(fleet, desiredUnit, instance);
  if (versionChange !== undefined) return versionChange;
  const isDraining = instance.node !== undefined && fleet.node(instance.node)?.isDraining === true;
  // A pinned instance leaves together with its volumes; see `drainVolumes`.
  const mustLeave = isDraining && !isPinned(fleet, instance);
  return mustLeave ? getWording(fleet.level).nodeDraining(instance.node ?? '') : undefined;
}

/** With `stopFirst` update order, prefers the current node, which may hold the volume. */
const localityHints = ({ unit }: DesiredUnit, instance: Instance): PlacementHints =>
  unit.order === 'stopFirst' ? { prefers: instance.node, after: instance } : {};

/**
 * Starts replacing a serving instance, and returns false if that is not possible yet. The old
 * instance stops once the new one is healthy or, with `stopFirst` order, before the new one starts.
 */
export function replaceInstance(
  fleet: Fleet,
  desiredUnit: DesiredUnit,
  instance: Instance,
  reason: string,
  hints: PlacementHints = localityHints(desiredUnit, instance),
): boolean {
  const placement = fleet.scoreNodes(desiredUnit, instance.replica, hints);
  const { bestNode } = placement;
  if (bestNode === undefined) recordBlockedReason(fleet, instance, explainRejection(placement));
  if (bestNode === undefined || fleet.findConflictingInstance(desiredUnit) !== undefined)
    return false;
  if (desiredUnit.unit.order === 'stopFirst')
    stopThenStart(fleet, desiredUnit, instance, reason, bestNode);
  else
    placeInstance(
      fleet,
      desiredUnit,
      { ...fleet.createInstance(desiredUnit, instance.replica, instance), prefers: bestNode },
      reason,
      hints,
    );
  return true;
}

/** Records why an instance cannot be replaced. An unhealthy instance keeps its existing message. */
function recordBlockedReason(fleet: Fleet, instance: Instance, reasons: string): void {
  const message = encodeMessage(reasons);
  if (instance.state === 'healthy' && instance.message !== message)
    fleet.set({ ...instance, message });
}

/** Replaces an instance that is obsolete or not serving, without waiting for its successor. */
function replaceImmediately(
  fleet: Fleet,
  desiredUnit: DesiredUnit,
  instance: Instance,
  reason: string,
): void {
  if (desiredUnit.unit.order === 'stopFirst') stopThenStart(fleet, desiredUnit, instance, reason);
  else stopInstance(fleet, instance);
}

/** Stops an instance and queues its successor, by default on the same node to reuse its volume. */
function stopThenStart(
  fleet: Fleet,
  desiredUnit: DesiredUnit,
  instance: Instance,
  reason: string,
  prefers = instance.node,
): void {
  const successor = { ...fleet.createInstance(desiredUnit, instance.replica, instance), prefers };
  fleet.set({ ...successor, comesFrom: instance.node, message: encodeMessage(reason) });
  stopInstance(fleet, instance);
}

/** Removes a surplus replica after a scale-down, first draining any connections it may have. */
function retireReplica(fleet: Fleet, { unit }: DesiredUnit, instance: Instance): void {
  const mayHaveConnections = unit.publishes.length > 0 && unit.replicas > 0;
  if (mayHaveConnections && instance.state === 'healthy') drain(fleet, instance, getDrainMs(unit));
  else if (!mayHaveConnections || instance.state !== 'draining') stopInstance(fleet, instance);
}

/** Stops an instance, or removes it immediately if it cannot be running. */
export function stopInstance(fleet: Fleet, instance: Instance): void {
  if (!mayBeRunning(instance)) fleet.remove(instance);
  else if (instance.state !== 'stopping') fleet.set({ ...instance, state: 'stopping', dueAtMs: 0 });
}
