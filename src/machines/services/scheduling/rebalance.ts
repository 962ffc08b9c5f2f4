import type { Fleet } from '../fleet.ts';
import { type DesiredUnit, getDesiredUnit } from '../fleet-view.ts';
import { type Instance, mayBeRunning } from '../instance.ts';
import type { ServiceNode } from '../node.ts';
import { isPinned } from '../volumes/pinning.ts';
import { getWording } from '../wording.ts';
import { unitKey } from './placement.ts';
import { replaceInstance } from './reconcile.ts';
import { listUnitsThatWouldCrowd, recordDeliberateMove } from './spread.ts';

/** Reversing the last move requires this many cooldown periods, which prevents flapping. */
const reversalCooldownFactor = 10;

/** Moves one instance from the most to the least loaded node if the imbalance has persisted. */
export function rebalance(fleet: Fleet): void {
  const {
    levels: loadGapThreshold,
    afterMs: imbalanceMinMs,
    quietMs: cooldownMs,
  } = fleet.policy.balancing;
  const { nowMs } = fleet.at;
  const { unevenSinceMs: imbalanceSinceMs, last: lastMove } = fleet.balance;
  const [mostLoadedNode, leastLoadedNode] = findLoadExtremes(fleet.nodes());
  if (
    mostLoadedNode === undefined ||
    leastLoadedNode === undefined ||
    loadGapThreshold === 0 ||
    getLoadGap(mostLoadedNode, leastLoadedNode) < loadGapThreshold
  ) {
    if (imbalanceSinceMs !== undefined)
      fleet.setBalance({ unevenSinceMs: undefined, last: lastMove });
    return;
  }
  if (imbalanceSinceMs === undefined) fleet.setBalance({ unevenSinceMs: nowMs, last: lastMove });
  const sinceLastMoveMs = nowMs - (lastMove?.atMs ?? Number.NEGATIVE_INFINITY);
  const isReversal = lastMove?.from === leastLoadedNode.name && lastMove.to === mostLoadedNode.name;
  const isCoolingDown = sinceLastMoveMs < cooldownMs * (isReversal ? reversalCooldownFactor : 1);
  if (nowMs - (imbalanceSinceMs ?? nowMs) < imbalanceMinMs || isCoolingDown) return;
  const moveCandidate = chooseInstanceToMove(fleet, mostLoadedNode, leastLoadedNode);
  if (moveCandidate === undefined) return;
  const reason = getWording(fleet.level).rebalanced(
    { node: mostLoadedNode.name, level: getLoadLevel(mostLoadedNode) },
    { node: leastLoadedNode.name, level: getLoadLevel(leastLoadedNode) },
  );
  replaceInstance(fleet, moveCandidate.desired, moveCandidate.instance, reason, {
    only: leastLoadedNode.name,
  });
  recordDeliberateMove(fleet, moveCandidate.instance);
  const move = { from: mostLoadedNode.name, to: leastLoadedNode.name, atMs: nowMs };
  fleet.setBalance({ unevenSinceMs: undefined, last: move });
}

const getLoadLevel = ({ standing: nodeStatus }: ServiceNode): number => nodeStatus?.level ?? 0;
const getLoadGap = (mostLoadedNode: ServiceNode, leastLoadedNode: ServiceNode): number =>
  getLoadLevel(mostLoadedNode) - getLoadLevel(leastLoadedNode);

/** Returns the most loaded node and the least loaded uncordoned node. Ties go to the first. */
function findLoadExtremes(nodes: readonly ServiceNode[]): (ServiceNode | undefined)[] {
  const activeNodes = nodes.filter(
    ({ isLost, isDraining, standing: nodeStatus }) =>
      !isLost && !isDraining && nodeStatus !== undefined,
  );
  const schedulableNodes = activeNodes.filter(({ isCordoned }) => !isCordoned);
  return [
    activeNodes.toSorted((a, b) => getLoadLevel(b) - getLoadLevel(a))[0],
    schedulableNodes.toSorted((a, b) => getLoadLevel(a) - getLoadLevel(b))[0],
  ];
}

/** Picks the best instance to move, or none if moving would merely reverse the imbalance. */
function chooseInstanceToMove(
  fleet: Fleet,
  mostLoadedNode: ServiceNode,
  leastLoadedNode: ServiceNode,
): { readonly instance: Instance; readonly desired: DesiredUnit } | undefined {
  const candidates = fleet
    .instances()
    .filter(instance => instance.node === mostLoadedNode.name && mayBeRunning(instance));
  // This overestimates an instance's load, because some of the node's load has other causes.
  const loadPerInstance = Math.ceil((getLoadLevel(mostLoadedNode) - 1) / candidates.length);
  if (
    2 * loadPerInstance - getLoadGap(mostLoadedNode, leastLoadedNode) >=
    fleet.policy.balancing.levels
  )
    return undefined;
  const crowdedUnits = listUnitsThatWouldCrowd(fleet, fleet.policy, {
    from: mostLoadedNode.name,
    to: leastLoadedNode.name,
  });
  let bestCandidate: { instance: Instance; desired: DesiredUnit; score: number } | undefined;
  for (const instance of candidates) {
    if (crowdedUnits.has(unitKey(instance))) continue;
    const desiredUnit = getDesiredUnit(fleet, instance);
    if (desiredUnit === undefined || !isMovable(fleet, instance, desiredUnit)) continue;
    const { scores } = fleet.scoreNodes(desiredUnit, instance.replica, {
      only: leastLoadedNode.name,
    });
    const score = scores.find(({ node }) => node === leastLoadedNode.name)?.score;
    if (score !== undefined && score < (bestCandidate?.score ?? Number.POSITIVE_INFINITY)) {
      bestCandidate = { instance, desired: desiredUnit, score };
    }
  }
  return bestCandidate;
}

/** Whether the instance can move without downtime and is not part of another replacement. */
const isMovable = (fleet: Fleet, instance: Instance, desiredUnit: DesiredUnit): boolean =>
  instance.state === 'healthy' &&
  instance.version === desiredUnit.version &&
  instance.replaces === undefined &&
  desiredUnit.unit.order === 'startFirst' &&
  !isPinned(fleet, instance) &&
  fleet.findConflictingInstance(desiredUnit) === undefined &&
  fleet.findSuccessor(instance) === undefined;
