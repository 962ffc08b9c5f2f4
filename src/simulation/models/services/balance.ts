import { runToEnd } from '../../../common/steps.ts';
import type { Instance } from '../../../machines/services/instance.ts';
import { unitKey } from '../../../machines/services/scheduling/placement.ts';
import {
  listUnitsThatWouldCrowd,
  recordDeliberateMove,
  spreadReplicas,
} from '../../../machines/services/scheduling/spread.ts';
import { vacateNode } from '../../../machines/services/scheduling/vacate.ts';
import { isPinned } from '../../../machines/services/volumes/pinning.ts';
import { type DesiredUnit, isInactive, type ServicesDraft } from './data.ts';
import { startReplacement } from './reconcile.ts';

const neverMs = Number.NEGATIVE_INFINITY;

/** Moves one instance to the least loaded node after a sustained load imbalance. */
export function rebalance(services: ServicesDraft): void {
  const { nowMs } = services.draft.at;
  const { levels: minLevelGap, afterMs, quietMs } = services.policy.balancing;
  const { last: lastMove, unevenSinceMs = nowMs } = services.balance;
  const nodes = [...services.nodes.values()]
    .filter(({ standing, isLost, isDraining }) => standing && !isLost && !isDraining)
    .map(({ name, standing, isCordoned }) => ({ name, level: standing?.level ?? 0, isCordoned }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  const maxLoadLevel = Math.max(...nodes.map(({ level }) => level));
  const schedulableNodes = nodes.filter(({ isCordoned }) => !isCordoned);
  const minLoadLevel = Math.min(...schedulableNodes.map(({ level }) => level));
  const sourceNode = nodes.find(({ level }) => level === maxLoadLevel)?.name;
  const targetNode = schedulableNodes.find(({ level }) => level === minLoadLevel)?.name;
  const loadLevelGap = maxLoadLevel - minLoadLevel;
  if (
    sourceNode === undefined ||
    targetNode === undefined ||
    minLevelGap === 0 ||
    loadLevelGap < minLevelGap
  ) {
    services.balance = { last: lastMove, unevenSinceMs: undefined };
    return;
  }
  services.balance = { last: lastMove, unevenSinceMs };
  const wouldReverseLastMove =
    lastMove !== undefined && lastMove.from === targetNode && lastMove.to === sourceNode;
  const cooldownUntilMs =
    (lastMove?.atMs ?? neverMs) + (wouldReverseLastMove ? 10 * quietMs : quietMs);
  if (nowMs < unevenSinceMs + afterMs || nowMs < cooldownUntilMs) return;
  const sourceInstances = services.instances.filter(
    instance => instance.node === sourceNode && !isInactive(instance),
  );
  if (2 * Math.ceil((maxLoadLevel - 1) / sourceInstances.length) - loadLevelGap >= minLevelGap)
    return;
  const move = { from: sourceNode, to: targetNode };
  const crowdedUnits = listUnitsThatWouldCrowd(services.view, services.policy, move);
  const [bestCandidate] = sourceInstances
    .filter(instance => !crowdedUnits.has(unitKey(instance)))
    .flatMap(instance => {
      const desiredUnit = services.findDesired(instance);
      if (desiredUnit === undefined || !isMovable(services, instance, desiredUnit)) return [];
      const { scores } = services.chooseNode(
        desiredUnit,
        instance.replica,
        node => node === targetNode,
      );
      const score = scores.find(({ node }) => node === targetNode)?.score;
      return score === undefined ? [] : [{ one: instance, wanted: desiredUnit, score }];
    })
    .sort((a, b) => a.score - b.score);
  if (bestCandidate === undefined) return;
  // Pass an empty reason for the move. The reason is stored only for instances that must stop
  // before their replacement starts, and those are never rebalanced.
  startReplacement(
    services,
    bestCandidate.wanted,
    bestCandidate.one,
    node => node === targetNode,
    '',
  );
  recordDeliberateMove(services.view, bestCandidate.one);
  services.balance = { unevenSinceMs: undefined, last: { ...move, atMs: nowMs } };
}

/** Moves replicas apart. */
export const spread = (services: ServicesDraft): void =>
  runToEnd(
    spreadReplicas(services.view, services.policy, ({ instance, desiredUnit, to }) => {
      const desired = { ...desiredUnit, deploymentName: desiredUnit.deployment };
      startReplacement(services, desired, instance, node => node === to, '');
    }),
  );

const isMovable = (
  services: ServicesDraft,
  instance: Instance,
  desiredUnit: DesiredUnit,
): boolean =>
  instance.state === 'healthy' &&
  instance.replaces === undefined &&
  !services.instances.some(({ replaces }) => replaces === instance.id) &&
  services.findBlocker(desiredUnit) === undefined &&
  !isPinned(services.view, instance) &&
  desiredUnit.version === instance.version &&
  desiredUnit.unit.order === 'startFirst';

export function vacate(services: ServicesDraft, node: string): void {
  const reason = services.wording.nodeStopping(node);
  runToEnd(
    vacateNode(services.view, node, ({ instance, to }) => {
      const desired = services.findDesired(instance);
      if (desired) startReplacement(services, desired, instance, other => other === to, reason);
    }),
  );
}
