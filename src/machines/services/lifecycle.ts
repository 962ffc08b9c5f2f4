import { type ByteString, decodeUtf8, truncateUtf8 } from '../../common/codec/byte-string.ts';
import type { Fleet } from './fleet.ts';
import { type DesiredUnit, getDesiredUnit } from './fleet-view.ts';
import { encodeMessage, type Instance, isStable, isTerminating, mayBeRunning } from './instance.ts';
import type { ServiceNode } from './node.ts';
import { placeInstance } from './scheduling/place-instance.ts';
import { planRecovery } from './scheduling/recovery.ts';
import { getDrainMs } from './unit.ts';
import { getWording } from './wording.ts';

/** Restart backoff starts at one second and doubles up to one minute. */
const backoffMinMs = 1000;
const backoffMaxMs = 60_000;
/** After this many consecutive failures, the instance is tried on another node. */
const failuresPerNodeMax = 3;
/**
 * After a node's agent has stopped an instance on its own, how long to wait for that agent to
 * reconnect or announce its shutdown before rescheduling.
 */
const reconnectGraceMs = 2000;
const reasonMaxBytes = 200;

const restartBackoffMs = (failureCount: number): number =>
  Math.min(backoffMaxMs, backoffMinMs * 2 ** Math.min(failureCount - 1, 10));

/** Marks an instance healthy and drains the instance that it replaces. */
export function markHealthy(
  fleet: Fleet,
  instance: Instance,
  addresses: Instance['addresses'],
): void {
  fleet.set({ ...instance, state: 'healthy', dueAtMs: 0, addresses, message: encodeMessage('') });
  const predecessor =
    instance.replaces === undefined ? undefined : fleet.instance(instance.replaces);
  if (predecessor === undefined || isTerminating(predecessor)) return;
  const { unit } = getDesiredUnit(fleet, instance) ?? {};
  drain(fleet, predecessor, unit === undefined ? 0 : getDrainMs(unit));
}

/** Stops routing new connections to an instance, and stops the instance after `drainMs`. */
export function drain(fleet: Fleet, instance: Instance, drainMs: number): void {
  const dueAtMs = drainMs === 0 ? 0 : fleet.at.nowMs + drainMs;
  fleet.set({ ...instance, state: drainMs === 0 ? 'stopping' : 'draining', dueAtMs });
}

/**
 * Clears the failure counts of the selected instances, so that they can be replaced without
 * backoff. Call it when the deployment, or the reason to move them, has changed. An unhealthy
 * instance keeps its recovery deadline and its message.
 */
export function resetFailures(fleet: Fleet, isSelected: (instance: Instance) => boolean): void {
  for (const instance of fleet.instances().filter(isSelected)) {
    if (instance.state === 'unhealthy') fleet.set({ ...instance, failures: 0 });
    if (instance.state !== 'healthy') continue;
    fleet.set({ ...instance, dueAtMs: 0, failures: 0, message: encodeMessage('') });
  }
}

/** Marks an instance unhealthy. It is stopped unless it recovers in time. */
export function markUnhealthy(fleet: Fleet, instance: Instance, message: ByteString): void {
  fleet.set({ ...instance, ...planRecovery(fleet, instance), state: 'unhealthy', message });
}

/** Handles an instance's exit according to its restart policy. */
export function handleExit(
  fleet: Fleet,
  instance: Instance,
  { message, isSuccess }: { readonly message: ByteString; readonly isSuccess: boolean },
): void {
  const desiredUnit = getDesiredUnit(fleet, instance);
  if (
    isTerminating(instance) ||
    desiredUnit === undefined ||
    fleet.findSuccessor(instance) !== undefined
  ) {
    fleet.remove(instance);
    return;
  }
  const { restart } = desiredUnit.unit;
  const hasCompleted = isSuccess && restart !== 'always' && instance.state !== 'overdue';
  const predecessor =
    instance.replaces === undefined ? undefined : fleet.instance(instance.replaces);
  if (predecessor !== undefined && !isTerminating(predecessor)) {
    if (!hasCompleted) {
      abandonReplacement(fleet, instance, predecessor, decodeUtf8(message));
      return;
    }
    // The replacement completed successfully before it was ever reported healthy.
    drain(fleet, predecessor, getDrainMs(desiredUnit.unit));
  }
  const isFinal = restart === 'never' || hasCompleted;
  const endedInstance = { ...instance, addresses: [], message };
  if (isFinal) {
    fleet.set({ ...endedInstance, state: 'stopped', dueAtMs: 0 });
    return;
  }
  const failureCount = isStable(instance, fleet.at.wallMs) ? 1 : instance.failures + 1;
  const dueAtMs = fleet.at.nowMs + restartBackoffMs(failureCount);
  fleet.set({ ...endedInstance, state: 'failed', failures: failureCount, dueAtMs });
}

/** Whether the instance is unhealthy and has a recovery deadline. */
const isWaitingToRecover = ({ state, dueAtMs }: Instance): boolean =>
  state === 'unhealthy' && dueAtMs > 0;

/** Discards a failed replacement. The old instance keeps serving until a retry after backoff. */
function abandonReplacement(
  fleet: Fleet,
  instance: Instance,
  predecessor: Instance,
  message: string,
): void {
  fleet.remove(instance);
  const failureCount = predecessor.failures + 1;
  const dueAtMs = isWaitingToRecover(predecessor)
    ? predecessor.dueAtMs
    : fleet.at.nowMs + restartBackoffMs(failureCount);
  const reason = truncateUtf8(getWording(fleet.level).replacementFailed(message), reasonMaxBytes);
  fleet.set({ ...predecessor, failures: failureCount, dueAtMs, message: encodeMessage(reason) });
  fleet.recordDecision(instance, {
    from: instance.node,
    to: predecessor.node,
    why: reason,
    scores: [],
  });
}

/** Handles the expiry of an instance's timer. */
export function fireInstanceTimer(fleet: Fleet, instance: Instance): void {
  const desiredUnit = getDesiredUnit(fleet, instance);
  switch (instance.state) {
    case 'failed': {
      if (desiredUnit === undefined) break;
      // An instance with `stopFirst` update order stays on its node, because it may have a volume
      // there.
      const isMovable = desiredUnit.unit.order === 'startFirst';
      const shouldChangeNode = isMovable && instance.failures % failuresPerNodeMax === 0;
      const hints = shouldChangeNode ? { avoids: instance.node } : { prefers: instance.node };
      placeInstance(fleet, desiredUnit, instance, getWording(fleet.level).exited, hints);
      return;
    }
    case 'starting':
    case 'running':
    case 'unhealthy':
      // The instance may still be running, so it must not restart until its agent has stopped it.
      fleet.set({ ...instance, state: 'overdue', dueAtMs: 0 });
      return;
    case 'draining':
      fleet.set({ ...instance, state: 'stopping', dueAtMs: 0 });
      return;
    default:
      break;
  }
  fleet.set({ ...instance, dueAtMs: 0 });
}

/** Marks a node lost and reschedules its instances. The node must have stopped them by now. */
export function markNodeLost(fleet: Fleet, node: ServiceNode): void {
  fleet.setNode({ ...node, isLost: true });
  for (const { id } of fleet.instances().filter(instance => instance.node === node.name)) {
    // Read the instance again, because an earlier iteration may have changed it.
    const instance = fleet.instance(id);
    if (instance !== undefined)
      evictInstance(fleet, instance, getWording(fleet.level).nodeLost(node.name));
  }
}

/** Handles an instance that stopped because of its node, rather than by failing itself. */
export function evictInstance(fleet: Fleet, instance: Instance, reason: string): void {
  if (!mayBeRunning(instance)) return;
  const desiredUnit = getDesiredUnit(fleet, instance);
  const predecessor =
    instance.replaces === undefined ? undefined : fleet.instance(instance.replaces);
  const isNoLongerNeeded =
    isTerminating(instance) ||
    desiredUnit === undefined ||
    fleet.findSuccessor(instance) !== undefined;
  if (isNoLongerNeeded) fleet.remove(instance);
  else if (predecessor !== undefined && !isTerminating(predecessor))
    abandonReplacement(fleet, instance, predecessor, reason);
  else reschedule(fleet, desiredUnit, instance, reason);
}

/** Restarts an instance immediately, or waits briefly for its node if it may have data there. */
function reschedule(
  fleet: Fleet,
  desiredUnit: DesiredUnit,
  instance: Instance,
  reason: string,
): void {
  const { agentEpoch = 0, isLost = true } = fleet.node(instance.node ?? '') ?? {};
  // If the node's agent has restarted, it can run the instance again right away. An agent that is
  // still shutting down or has lost its lease cannot.
  const hasAgentRestarted = agentEpoch > instance.epoch;
  if (hasAgentRestarted || isLost || desiredUnit.unit.order === 'startFirst') {
    placeInstance(
      fleet,
      desiredUnit,
      instance,
      reason,
      hasAgentRestarted ? { prefers: instance.node } : { avoids: instance.node },
    );
    return;
  }
  // Wait for the node before moving the instance. After a few seconds without a leader, all nodes
  // stop their instances, but they soon reconnect.
  const dueAtMs = fleet.at.nowMs + reconnectGraceMs;
  fleet.set({
    ...instance,
    state: 'failed',
    addresses: [],
    dueAtMs,
    message: encodeMessage(reason),
  });
}
