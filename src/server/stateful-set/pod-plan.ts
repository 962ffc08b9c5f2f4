import { encodeAddress } from '../../common/addresses.ts';
import type { MemberChange, NodeId } from '../../common/types.ts';
import { findOrdinal, listPods, type PodNaming } from '../../config/stateful-set-settings.ts';
import type { View } from '../../consensus/index.ts';
import { findMember } from '../../consensus/state/quorum.ts';
import type { Config, MonotonicMs } from '../../consensus/state/types.ts';

/*
 * The decisions of a server that runs as a pod of a StatefulSet. They do no I/O, so that the
 * simulator can run them. Members that are not pods are left alone.
 */

/** A StatefulSet and its size. Zero replicas mean that the cluster is stopped. */
export type Pods = PodNaming & { readonly replicas: number };

/**
 * Returns how many pods a server lists at startup if it has never been a member.
 *
 * A new cluster forms only if every listed server is empty. The list therefore also has the pods
 * beyond `replicas` that still have a volume: they may be the members of an existing cluster.
 */
export const countPodsForNewcomer = (
  pods: Pods,
  ownName: string,
  podsWithVolumes: readonly string[],
): number => Math.max(pods.replicas, countPodsUpTo(pods, [ownName, ...podsWithVolumes]));

/** Returns the smallest size at which the StatefulSet has all of the named pods. */
export const countPodsUpTo = (naming: PodNaming, names: readonly string[]): number =>
  Math.max(0, ...names.map(name => (findOrdinal(naming, name) ?? -1) + 1));

/** Whether the server may still form a cluster, for which all servers need the same list. */
export const isAwaitingBootstrap = ({ newestConfig, cluster }: View): boolean =>
  newestConfig === undefined && cluster.clusterId === undefined;

/** Whether the name is that of a pod beyond `replicas`. */
export const isSurplus = (pods: Pods, name: string): boolean =>
  pods.replicas > 0 && (findOrdinal(pods, name) ?? 0) >= pods.replicas;

/**
 * Whether a terminating pod must keep serving, because its own removal may need its vote. It exits
 * by itself once the other members have confirmed that removal.
 */
export const mustAwaitRemoval = (pods: Pods, { config, identity }: View): boolean =>
  isSurplus(pods, identity.id) && config !== undefined;

/**
 * Returns the leader's next request, which is empty if the members are the pods. Stored addresses
 * are corrected only with `mayMove`.
 */
export function planPodChanges(
  pods: Pods,
  view: View,
  nowMs: MonotonicMs,
  mayMove: boolean,
): MemberChange[] {
  const { config } = view;
  if (view.role !== 'leader' || config === undefined || pods.replicas === 0) return [];
  const wantedPods = listPods(pods, pods.replicas);
  // A replacement cannot be combined with other changes. It comes first, because they count on the
  // votes of the members that remain.
  const wiped = view.listWipedMembers(nowMs).find(({ id }) => Object.hasOwn(wantedPods, id));
  if (wiped?.directoryId !== undefined)
    return [{ type: 'replace', id: wiped.id, directoryId: wiped.directoryId }];
  return [
    ...Object.entries(wantedPods).flatMap(([id, endpoint]) =>
      planPod(config, id as NodeId, encodeAddress(endpoint), mayMove),
    ),
    ...config.members
      .filter(({ id, isLeaving }) => !isLeaving && isSurplus(pods, id))
      .map(({ id }) => ({ type: 'remove' as const, id })),
  ];
}

function planPod(config: Config, id: NodeId, podAddress: string, mayMove: boolean): MemberChange[] {
  const member = findMember(config, id);
  const address = member === undefined || mayMove ? podAddress : member.address;
  return member?.address === address && !member.isLeaving ? [] : [{ type: 'put', id, address }];
}

/** Returns an error message if the leader would undo one of a caller's changes. */
export function findPodConflict(pods: Pods, changes: readonly MemberChange[]): string | undefined {
  const conflict = changes.find(({ type, id }) => {
    if (findOrdinal(pods, id) === undefined) return false;
    return isSurplus(pods, id) ? type === 'put' : type === 'remove';
  });
  if (conflict === undefined) return undefined;
  return (
    `the StatefulSet ${pods.name} has ${pods.replicas} replicas, which decides whether ` +
    `${conflict.id} is a member; use "kubectl scale statefulset/${pods.name} --replicas COUNT"`
  );
}
