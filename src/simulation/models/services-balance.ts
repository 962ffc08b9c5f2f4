import { isInactive, isLeaving, type ServicesDraft } from './services-data.ts';
import { startReplacement } from './services-lifecycle.ts';

const never = Number.NEGATIVE_INFINITY;

/** Moves one instance to the least loaded node after a sustained load imbalance. */
export function rebalance(fleet: ServicesDraft): void {
  const { nowMs } = fleet.draft.at;
  const { levels, afterMs, quietMs } = fleet.policy.balancing;
  const { last, unevenSinceMs = nowMs } = fleet.balance;
  const nodes = [...fleet.nodes.values()]
    .filter(({ standing, isLost, isDraining }) => standing && !isLost && !isDraining)
    .map(({ name, standing, isCordoned }) => ({ name, level: standing?.level ?? 0, isCordoned }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  const maxLoadLevel = Math.max(...nodes.map(({ level }) => level));
  const schedulableNodes = nodes.filter(({ isCordoned }) => !isCordoned);
  const minLoadLevel = Math.min(...schedulableNodes.map(({ level }) => level));
  const from = nodes.find(({ level }) => level === maxLoadLevel)?.name;
  const to = schedulableNodes.find(({ level }) => level === minLoadLevel)?.name;
  const gap = maxLoadLevel - minLoadLevel;
  if (from === undefined || to === undefined || levels === 0 || gap < levels) {
    fleet.balance = { last, unevenSinceMs: undefined };
    return;
  }
  fleet.balance = { last, unevenSinceMs };
  const wouldReturn = last !== undefined && last.from === to && last.to === from;
  const cooldownUntilMs = (last?.atMs ?? never) + (wouldReturn ? 10 * quietMs : quietMs);
  if (nowMs < unevenSinceMs + afterMs || nowMs < cooldownUntilMs) return;
  const sourceInstances = fleet.instances.filter(
    instance => instance.node === from && !isInactive(instance),
  );
  if (2 * Math.ceil((maxLoadLevel - 1) / sourceInstances.length) - gap >= levels) return;
  const [best] = sourceInstances
    .flatMap(instance => {
      const desired = fleet.findDesired(instance);
      const isBeingReplaced = fleet.instances.some(({ replaces }) => replaces === instance.id);
      const isBusy = isBeingReplaced || isLeaving(instance) || instance.replaces !== undefined;
      if (desired === undefined || isBusy || instance.state !== 'healthy') return [];
      if (fleet.findBlocker(desired) !== undefined) return [];
      if (desired.version !== instance.version || desired.unit.order === 'stopFirst') return [];
      const { scores } = fleet.chooseNode(desired, instance.replica, node => node === to);
      const score = scores.find(({ node }) => node === to)?.score;
      return score === undefined ? [] : [{ one: instance, wanted: desired, score }];
    })
    .sort((a, b) => a.score - b.score);
  if (best === undefined) return;
  // Pass an empty reason for the move. The reason is stored only for instances that must stop
  // before their replacement starts, and those are never rebalanced.
  startReplacement(fleet, best.wanted, best.one, node => node === to, '');
  fleet.balance = { unevenSinceMs: undefined, last: { from, to, atMs: nowMs } };
}
