import { encodeUtf8, truncateUtf8 } from '../../../common/codec/byte-string.ts';
import type { Instance } from '../../../machines/services/instance.ts';
import { planRecovery } from '../../../machines/services/scheduling/recovery.ts';
import type { Unit } from '../../../machines/services/unit.ts';
import { isInactive, isLeaving, type ServicesDraft } from './data.ts';

/* Models how timers and agent reports change service instances. */

export const isAnyNode = (): boolean => true;
export const onlyNode = (node: string | undefined) => (name: string) => name === node;
const exceptNode = (node: string | undefined) => (name: string) => name !== node;

/** Drains an instance so that in-flight requests can finish before it stops. */
export function drain(services: ServicesDraft, instance: Instance, unit: Unit | undefined): void {
  const { drainMs = 0, publishes = [] } = unit ?? {};
  const drainDurationMs = publishes.length > 0 && drainMs < 1000 ? 1000 : drainMs;
  if (drainDurationMs === 0) services.put({ ...instance, state: 'stopping', dueAtMs: 0 });
  else
    services.put({
      ...instance,
      state: 'draining',
      dueAtMs: services.draft.at.nowMs + drainDurationMs,
    });
}

export function markHealthy(
  services: ServicesDraft,
  instance: Instance,
  addresses: Instance['addresses'],
): void {
  const message = encodeUtf8('');
  services.put({ ...instance, state: 'healthy', dueAtMs: 0, addresses, message });
  const oldInstance = services.get(instance.replaces);
  if (oldInstance === undefined || isLeaving(oldInstance)) return;
  drain(services, oldInstance, services.findDesired(instance)?.unit);
}

export function markUnhealthy(
  services: ServicesDraft,
  instance: Instance,
  message: Instance['message'],
): void {
  services.put({
    ...instance,
    ...planRecovery(services.view, instance),
    state: 'unhealthy',
    message,
  });
}

const backoffDelaysMs = [1, 2, 4, 8, 16, 32, 60].map(seconds => 1000 * seconds);
const getBackoffMs = (failures: number): number => backoffDelaysMs[failures - 1] ?? 60_000;

export function handleExit(
  services: ServicesDraft,
  instance: Instance,
  report: { readonly message: Instance['message']; readonly isSuccess: boolean },
): void {
  const hasReplacement = services.instances.some(({ replaces }) => replaces === instance.id);
  const oldInstance = services.get(instance.replaces);
  const desiredUnit = services.findDesired(instance);
  if (desiredUnit === undefined || isLeaving(instance) || hasReplacement) {
    services.drop(instance);
    return;
  }
  const hasSucceeded =
    report.isSuccess && desiredUnit.unit.restart !== 'always' && instance.state !== 'overdue';
  const isReplacing = oldInstance !== undefined && !isLeaving(oldInstance);
  if (isReplacing && !hasSucceeded)
    abortReplacement(services, instance, oldInstance, report.message);
  else {
    if (isReplacing) drain(services, oldInstance, desiredUnit.unit);
    services.put({
      ...instance,
      addresses: [],
      message: report.message,
      ...applyRestartPolicy(services, instance, report),
    });
  }
}

/** Discards a failed replacement and keeps the old instance running. */
function abortReplacement(
  services: ServicesDraft,
  instance: Instance,
  oldInstance: Instance,
  message: Instance['message'],
): void {
  services.drop(instance);
  const failures = oldInstance.failures + 1;
  const text = Buffer.from(message, 'latin1').toString();
  const reason = encodeUtf8(truncateUtf8(services.wording.replacementFailed(text), 200));
  const isUnhealthy = oldInstance.state === 'unhealthy' && oldInstance.dueAtMs > 0;
  const dueAtMs = isUnhealthy
    ? oldInstance.dueAtMs
    : services.draft.at.nowMs + getBackoffMs(failures);
  services.put({ ...oldInstance, failures, dueAtMs, message: reason });
}

function applyRestartPolicy(
  services: ServicesDraft,
  instance: Instance,
  { isSuccess }: { readonly isSuccess: boolean },
): Pick<Instance, 'state' | 'dueAtMs' | 'failures'> {
  const { nowMs, wallMs } = services.draft.at;
  const restart = services.findDesired(instance)?.unit.restart;
  const isFinal =
    restart === 'never' || (isSuccess && restart === 'onFailure' && instance.state !== 'overdue');
  if (isFinal) return { state: 'stopped', dueAtMs: 0, failures: instance.failures };
  const wasStable = instance.state === 'healthy' && wallMs - instance.changedAtMs >= 60_000;
  const failures = wasStable ? 1 : instance.failures + 1;
  return { state: 'failed', dueAtMs: nowMs + getBackoffMs(failures), failures };
}

/** Handles an instance whose deadline has passed. */
export function handleDeadline(services: ServicesDraft, instance: Instance): void {
  const desiredUnit = services.findDesired(instance);
  if (instance.state === 'failed' && desiredUnit !== undefined) {
    const shouldRelocate = instance.failures % 3 === 0 && desiredUnit.unit.order === 'startFirst';
    services.place(
      desiredUnit,
      instance,
      shouldRelocate ? exceptNode(instance.node) : onlyNode(instance.node),
      isAnyNode,
    );
  } else if (['starting', 'running', 'unhealthy'].includes(instance.state)) {
    services.put({ ...instance, state: 'overdue', dueAtMs: 0 });
  } else if (instance.state === 'draining')
    services.put({ ...instance, state: 'stopping', dueAtMs: 0 });
  else services.put({ ...instance, dueAtMs: 0 });
}

export function loseNode(services: ServicesDraft, name: string): void {
  for (const { id } of services.instances.filter(({ node }) => node === name)) {
    const instance = services.get(id);
    if (instance !== undefined && !isInactive(instance))
      reschedule(services, instance, services.wording.nodeLost(name));
  }
}

export function reschedule(services: ServicesDraft, instance: Instance, reason: string): void {
  const desiredUnit = services.findDesired(instance);
  const oldInstance = services.get(instance.replaces);
  const hasReplacement = services.instances.some(({ replaces }) => replaces === instance.id);
  if (desiredUnit === undefined || isLeaving(instance) || hasReplacement) services.drop(instance);
  else if (oldInstance !== undefined && !isLeaving(oldInstance))
    abortReplacement(services, instance, oldInstance, encodeUtf8(reason));
  else {
    const node = services.nodes.get(instance.node ?? '');
    const agentRestarted = (node?.agentEpoch ?? 0) > instance.epoch;
    const mayStayOnNode = desiredUnit.unit.order === 'stopFirst' && node?.isLost === false;
    if (agentRestarted || !mayStayOnNode) {
      services.place(
        desiredUnit,
        instance,
        agentRestarted ? onlyNode(instance.node) : exceptNode(instance.node),
        isAnyNode,
      );
      return;
    }
    const backoffFields = { state: 'failed', dueAtMs: services.draft.at.nowMs + 2000 } as const;
    services.put({ ...instance, ...backoffFields, addresses: [], message: encodeUtf8(reason) });
  }
}
