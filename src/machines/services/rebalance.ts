import type { DesiredUnit, Fleet } from './fleet.ts';
import { type Instance, mayBeRunning } from './instance.ts';
import { getDesiredUnit } from './lifecycle.ts';
import type { ServiceNode } from './node.ts';
import { replaceInstance } from './reconcile.ts';

/** Reversing the last move requires this many cooldown periods, which prevents flapping. */
const reversalCooldownFactor = 10;

/** Moves one instance from the most to the least loaded node if the imbalance has persisted. */
export function rebalance(fleet: Fleet): void {
  const { levels, afterMs, quietMs } = fleet.policy.balancing;
  const { nowMs } = fleet.at;
  const { unevenSinceMs, last } = fleet.balance;
  const [high, low] = findLoadExtremes(fleet.nodes());
  if (high === undefined || low === undefined || levels === 0 || getLoadGap(high, low) < levels) {
    if (unevenSinceMs !== undefined) fleet.setBalance({ unevenSinceMs: undefined, last });
    return;
  }
  if (unevenSinceMs === undefined) fleet.setBalance({ unevenSinceMs: nowMs, last });
  const sinceLastMoveMs = nowMs - (last?.atMs ?? Number.NEGATIVE_INFINITY);
  const isReversal = last?.from === low.name && last.to === high.name;
  const isCoolingDown = sinceLastMoveMs < quietMs * (isReversal ? reversalCooldownFactor : 1);
  if (nowMs - (unevenSinceMs ?? nowMs) < afterMs || isCoolingDown) return;
  const moveCandidate = bestToMove(fleet, high, low);
  if (moveCandidate === undefined) return;
  const why = `${high.name} has load ${getLoadLevel(high)}, ${low.name} ${getLoadLevel(low)}`;
  replaceInstance(fleet, moveCandidate.desired, moveCandidate.instance, why, { only: low.name });
  const move = { from: high.name, to: low.name, atMs: nowMs };
  fleet.setBalance({ unevenSinceMs: undefined, last: move });
}

const getLoadLevel = ({ standing }: ServiceNode): number => standing?.level ?? 0;
const getLoadGap = (high: ServiceNode, low: ServiceNode): number =>
  getLoadLevel(high) - getLoadLevel(low);

/** Returns the most loaded node and the least loaded uncordoned node. Ties go to the first. */
function findLoadExtremes(nodes: readonly ServiceNode[]): (ServiceNode | undefined)[] {
  const activeNodes = nodes.filter(
    ({ isLost, isDraining, standing }) => !isLost && !isDraining && standing !== undefined,
  );
  const schedulableNodes = activeNodes.filter(({ isCordoned }) => !isCordoned);
  return [
    activeNodes.toSorted((a, b) => getLoadLevel(b) - getLoadLevel(a))[0],
    schedulableNodes.toSorted((a, b) => getLoadLevel(a) - getLoadLevel(b))[0],
  ];
}

/** Picks the best instance to move, or none if moving would merely reverse the imbalance. */
function bestToMove(
  fleet: Fleet,
  high: ServiceNode,
  low: ServiceNode,
): { readonly instance: Instance; readonly desired: DesiredUnit } | undefined {
  const candidates = fleet
    .instances()
    .filter(instance => instance.node === high.name && mayBeRunning(instance));
  // This overestimates an instance's load, because some of the node's load has other causes.
  const share = Math.ceil((getLoadLevel(high) - 1) / candidates.length);
  if (2 * share - getLoadGap(high, low) >= fleet.policy.balancing.levels) return undefined;
  let bestCandidate: { instance: Instance; desired: DesiredUnit; score: number } | undefined;
  for (const instance of candidates) {
    const desired = getDesiredUnit(fleet, instance);
    if (desired === undefined || !isMovable(fleet, instance, desired)) continue;
    const { scores } = fleet.scoreNodes(desired, instance.replica, { only: low.name });
    const score = scores.find(({ node }) => node === low.name)?.score;
    if (score !== undefined && score < (bestCandidate?.score ?? Number.POSITIVE_INFINITY)) {
      bestCandidate = { instance, desired, score };
    }
  }
  return bestCandidate;
}

/** Whether the instance can move without downtime and is not part of another replacement. */
const isMovable = (fleet: Fleet, instance: Instance, desired: DesiredUnit): boolean =>
  instance.state === 'healthy' &&
  instance.version === desired.version &&
  instance.replaces === undefined &&
  desired.unit.order === 'startFirst' &&
  fleet.findConflictingInstance(desired) === undefined &&
  fleet.findSuccessor(instance) === undefined;
