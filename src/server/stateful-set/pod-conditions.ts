import type { ConditionReport } from '../../common/conditions/condition.ts';
import type { View } from '../../consensus/index.ts';
import { getVoters, quorumSize } from '../../consensus/state/quorum.ts';
import { countPodsUpTo, isAwaitingBootstrap, isSurplus, type Pods } from './pod-plan.ts';

/** Explains why the cluster cannot work with so few replicas. */
export function listWaitConditions(pods: Pods, view: View): ConditionReport[] {
  if (view.leader !== undefined) return [];
  const report = isAwaitingBootstrap(view)
    ? describeOtherVolumes(pods, view)
    : describeMissingVoters(pods, view);
  return report === undefined ? [] : [{ code: 'tooFewReplicas', servers: [], ...report }];
}

function describeOtherVolumes(pods: Pods, { identity, isAwaitingFirstLeader }: View) {
  // A pod that has found the cluster waits for it, whatever other volumes there are.
  if (!isAwaitingFirstLeader) return undefined;
  const listedIds = identity.listedServers.map(({ id }) => id);
  const surplusIds = listedIds.filter(id => isSurplus(pods, id));
  if (surplusIds.length === 0) return undefined;
  return {
    cause: `"replicas" is ${pods.replicas}, and no new cluster forms, because the volumes of ${surplusIds.join(', ')} may hold an existing one`,
    remedy: `To use that data, run ${formatScaling(pods, listedIds)}. To start without it, delete the volume claims of those pods.`,
  };
}

function describeMissingVoters(pods: Pods, { config }: View) {
  const voterIds = getVoters(config).map(({ id }) => id);
  const majority = quorumSize(voterIds.length);
  const runningCount = voterIds.filter(id => !isSurplus(pods, id)).length;
  if (voterIds.length === 0 || runningCount >= majority) return undefined;
  return {
    cause: `"replicas" is ${pods.replicas}, but ${majority} of the voters ${voterIds.join(', ')} must run`,
    remedy: `Run ${formatScaling(pods, voterIds)}. Once the pods are ready, you can scale down.`,
  };
}

const formatScaling = (pods: Pods, names: readonly string[]): string =>
  `"kubectl scale statefulset/${pods.name} --replicas ${countPodsUpTo(pods, names)}"`;
