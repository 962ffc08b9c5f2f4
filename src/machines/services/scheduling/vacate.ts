import type { Steps } from '../../../common/steps.ts';
import { outlivesLease } from '../fencing.ts';
import { type FleetView, getDesiredUnit } from '../fleet-view.ts';
import { canStartFirst, type SpreadMove } from './spread.ts';

/** Calls `move` for each instance that would stop with its server, and may be replaced before that. */
export function* vacateNode(
  fleet: FleetView,
  node: string,
  move: (move: SpreadMove) => void,
): Steps<void> {
  const replacedIds = new Set(fleet.instances().map(({ replaces }) => replaces));
  for (const instance of fleet.instances().filter(entry => entry.node === node)) {
    yield;
    const { id, state, replaces, replica, version } = instance;
    const desiredUnit = getDesiredUnit(fleet, instance);
    const isSettled = state === 'healthy' && replaces === undefined && !replacedIds.has(id);
    if (!isSettled || desiredUnit?.version !== version) continue;
    if (outlivesLease(fleet, instance) || !canStartFirst(fleet, desiredUnit, replica)) continue;
    const { bestNode: to } = fleet.scoreCandidates(desiredUnit, replica, other => other !== node);
    if (to !== undefined) move({ instance, desiredUnit, to });
  }
}
