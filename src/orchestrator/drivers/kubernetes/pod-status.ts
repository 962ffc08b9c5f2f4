import type { ExitResult } from '../../spec/driver.ts';
import { type KubernetesObject, listContainers } from './objects.ts';

/* Interprets the status of an instance's workload and pod. */

/** Reasons for which a container waits that no retry by the kubelet is likely to resolve. */
const failureReasons: readonly string[] = [
  ...['ErrImagePull', 'ImagePullBackOff', 'ErrImageNeverPull', 'InvalidImageName'],
  ...['CreateContainerConfigError', 'CreateContainerError', 'RunContainerError'],
];

type Explanation = { readonly reason?: string | undefined; readonly message?: string | undefined };

const explain = (subject: string, { reason, message }: Explanation): string =>
  [subject, reason, message].filter(Boolean).join(': ');

const findCondition = ({ status }: KubernetesObject, type: string, value: string) =>
  status.conditions.find(condition => condition.type === type && condition.status === value);

export const isReady = (pod: KubernetesObject): boolean =>
  findCondition(pod, 'Ready', 'True') !== undefined;

export const listContainerStatuses = ({ status }: KubernetesObject) => [
  ...status.initContainerStatuses,
  ...status.containerStatuses,
];

/** Returns why the instance has ended, or undefined if it is starting or running. */
export function findExit(
  workload: KubernetesObject,
  pod: KubernetesObject | undefined,
): ExitResult | undefined {
  // A pod has a reason of its own if it was evicted or its node was lost.
  if (pod?.status.phase === 'Failed' && pod.status.reason !== undefined)
    return { isSuccess: false, message: explain('the pod failed', pod.status) };
  const containerExit = pod && findContainerExit(workload, pod);
  if (containerExit !== undefined) return containerExit;
  if (findCondition(workload, 'Complete', 'True'))
    return { isSuccess: true, message: 'exit code 0' };
  const failure =
    findCondition(workload, 'Failed', 'True') ?? findCondition(workload, 'ReplicaFailure', 'True');
  return failure && { isSuccess: false, message: explain(`the ${workload.kind} failed`, failure) };
}

/** A restart by the kubelet counts as an exit, so that the cluster's restart policy applies. */
function findContainerExit(
  workload: KubernetesObject,
  pod: KubernetesObject,
): ExitResult | undefined {
  const containers = listContainers(workload);
  // Kubernetes stops the dependencies in a finished Job, so the main containers come first.
  for (const { name, service, isInit } of containers.toReversed()) {
    const status = listContainerStatuses(pod).find(entry => entry.name === name);
    const exit = status && toExit(status);
    if (exit === undefined || (isInit && exit.isSuccess)) continue;
    return containers.length > 1 ? { ...exit, message: `${service}: ${exit.message}` } : exit;
  }
  return undefined;
}

function toExit({
  state,
  lastState,
}: KubernetesObject['status']['containerStatuses'][number]): ExitResult | undefined {
  const exit = state.terminated ?? lastState.terminated;
  if (exit !== undefined) {
    const reason = exit.reason === 'Completed' || exit.reason === 'Error' ? undefined : exit.reason;
    const message = explain(`exit code ${exit.exitCode}`, { ...exit, reason });
    return { isSuccess: exit.exitCode === 0, message };
  }
  if (state.waiting === undefined || !failureReasons.includes(state.waiting.reason ?? ''))
    return undefined;
  return { isSuccess: false, message: explain('cannot start', state.waiting) };
}

/** Returns why no node has accepted the pod, if none has. */
export function describeUnscheduled(pod: KubernetesObject): string | undefined {
  const condition = findCondition(pod, 'PodScheduled', 'False');
  return condition && explain('', condition);
}
