import { featureLevels } from '../../../common/feature-levels.ts';
import { createRowCounter, type Steps } from '../../../common/steps.ts';
import { type DesiredUnit, type FleetView, getDesiredUnit } from '../fleet-view.ts';
import { type Instance, mayBeRunning } from '../instance.ts';
import type { Policy } from '../state.ts';
import { findUnitUpdate } from '../updates/record.ts';
import { withSafeOrder } from '../volumes/pinning.ts';
import { spreadsReplicas, unitKey } from './placement.ts';
import { getRestriction } from './scheduling-rules.ts';

/* Restores redundancy: moves replicas apart that a failure, restart or drain has put together. */

export type SpreadMove = {
  readonly instance: Instance;
  readonly desiredUnit: DesiredUnit;
  readonly to: string;
};

/** Keeps a returning server from having to start a replica of every service at once. */
const movesPerRenewalMax = 5;
/** After this many failed replacements, the replicas stay together until the next deploy. */
const attemptsMax = 3;

/** Calls `move` for at most one replica of each unit whose replicas are unevenly spread. */
export function* spreadReplicas(
  fleet: FleetView,
  { weights, balancing }: Policy,
  move: (move: SpreadMove) => void,
): Steps<void> {
  if (!spreadsReplicas(fleet.level, weights) || balancing.levels === 0) return;
  const openNodes = fleet
    .nodes()
    .filter(({ isLost, isCordoned, standing }) => !isLost && !isCordoned && standing !== undefined)
    .map(({ name }) => name);
  const isStepOver = createRowCounter();
  let moveCount = 0;
  for (const instances of groupByUnit(fleet.instances()).values()) {
    if (isStepOver(instances.length + openNodes.length)) yield;
    const chosen = instances.length > 1 ? chooseMove(fleet, instances, openNodes) : undefined;
    if (chosen === undefined) continue;
    move(chosen);
    moveCount += 1;
    if (moveCount === movesPerRenewalMax) return;
  }
}

function chooseMove(
  fleet: FleetView,
  instances: readonly Instance[],
  openNodes: readonly string[],
): SpreadMove | undefined {
  if (!instances.every(isSettled)) return undefined;
  const counts = countByNode(instances);
  const getCount = (node = ''): number => counts.get(node) ?? 0;
  // The youngest replica has the fewest connections that a move would end.
  const [instance] = instances
    .filter(({ comesFrom }) => comesFrom === undefined)
    .sort((a, b) => getCount(b.node) - getCount(a.node) || b.epoch - a.epoch);
  if (instance === undefined) return undefined;
  const vacatedNodes = new Set(instances.map(({ comesFrom }) => comesFrom));
  const isTarget = (node: string): boolean =>
    getCount(node) + 1 < getCount(instance.node) && !vacatedNodes.has(node);
  const desiredUnit = openNodes.some(isTarget) ? findMovableUnit(fleet, instance) : undefined;
  if (desiredUnit === undefined || instances.some(other => other.version !== desiredUnit.version))
    return undefined;
  const { bestNode: to } = fleet.scoreCandidates(desiredUnit, instance.replica, isTarget);
  return to === undefined ? undefined : { instance, desiredUnit, to };
}

/** The timer and the message of a healthy instance are those of a replacement that has failed. */
const isSettled = ({ state, replaces, dueAtMs, failures, message }: Instance): boolean =>
  state === 'healthy' &&
  replaces === undefined &&
  dueAtMs === 0 &&
  (message === '' || failures < attemptsMax);

/** Returns the instance's unit, if a replacement may start first on any node. */
function findMovableUnit(fleet: FleetView, instance: Instance): DesiredUnit | undefined {
  const desiredUnit = getDesiredUnit(fleet, instance);
  const { state = 'completed' } =
    findUnitUpdate(fleet.update(instance.deployment), instance.unit) ?? {};
  if (desiredUnit === undefined || state !== 'completed') return undefined;
  return canStartFirst(fleet, desiredUnit, instance.replica) ? desiredUnit : undefined;
}

/** Whether a replica's replacement may start now, on any node, while the replica still runs. */
export function canStartFirst(
  fleet: FleetView,
  desiredUnit: DesiredUnit,
  replica: number,
): boolean {
  if (withSafeOrder(fleet, desiredUnit).unit.order !== 'startFirst') return false;
  const { requiredNode, waitReason } = getRestriction(fleet, desiredUnit, replica);
  return requiredNode === undefined && waitReason === undefined;
}

/**
 * Notes in the successor which node a user or the load has moved a replica away from. Spreading
 * does not undo that move. The note ends when the successor is placed again.
 */
export function recordDeliberateMove(fleet: FleetView, { id, node }: Instance): void {
  if (fleet.level < featureLevels.spreadReplicas) return;
  const successor = fleet.instances().find(({ replaces }) => replaces === id);
  if (successor?.node !== undefined) fleet.set({ ...successor, comesFrom: node });
}

/** Lists the units, by `unitKey`, that would run on fewer nodes after a replica has moved. */
export function listUnitsThatWouldCrowd(
  fleet: FleetView,
  { weights }: Policy,
  { from, to }: { readonly from: string; readonly to: string },
): ReadonlySet<string> {
  if (!spreadsReplicas(fleet.level, weights)) return new Set();
  const units = [...groupByUnit(fleet.instances().filter(mayBeRunning))];
  return new Set(
    units.flatMap(([key, instances]) => {
      const counts = countByNode(instances);
      return counts.get(from) === 1 && counts.has(to) ? key : [];
    }),
  );
}

function countByNode(instances: readonly Instance[]): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  for (const { node = '' } of instances) counts.set(node, (counts.get(node) ?? 0) + 1);
  return counts;
}

const groupByUnit = (instances: readonly Instance[]) => Map.groupBy(instances, unitKey);
