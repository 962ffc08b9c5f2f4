import type { Fleet, Wanted } from './fleet.ts';
import { type Instance, mayRun } from './instance.ts';
import { wantedOf } from './lifecycle.ts';
import type { ServiceNode } from './node.ts';
import { replace } from './reconcile.ts';

/** Reversing the last move requires this many cooldown periods, which prevents flapping. */
const quietsBeforeReturn = 10;

/** Moves one instance from the most to the least loaded node if the imbalance has persisted. */
export function balance(fleet: Fleet): void {
  const { levels, afterMs, quietMs } = fleet.policy.balancing;
  const { nowMs } = fleet.at;
  const { unevenSinceMs, last } = fleet.balance;
  const [high, low] = extremesOf(fleet.nodes());
  if (high === undefined || low === undefined || levels === 0 || gapOf(high, low) < levels) {
    if (unevenSinceMs !== undefined) fleet.setBalance({ unevenSinceMs: undefined, last });
    return;
  }
  if (unevenSinceMs === undefined) fleet.setBalance({ unevenSinceMs: nowMs, last });
  const quietForMs = nowMs - (last?.atMs ?? Number.NEGATIVE_INFINITY);
  const isReturn = last?.from === low.name && last.to === high.name;
  const isQuiet = quietForMs < quietMs * (isReturn ? quietsBeforeReturn : 1);
  if (nowMs - (unevenSinceMs ?? nowMs) < afterMs || isQuiet) return;
  const found = bestToMove(fleet, high, low);
  if (found === undefined) return;
  const why = `${high.name} has load ${levelOf(high)}, ${low.name} ${levelOf(low)}`;
  replace(fleet, found.wanted, found.one, why, { only: low.name });
  const made = { from: high.name, to: low.name, atMs: nowMs };
  fleet.setBalance({ unevenSinceMs: undefined, last: made });
}

const levelOf = ({ standing }: ServiceNode): number => standing?.level ?? 0;
const gapOf = (high: ServiceNode, low: ServiceNode): number => levelOf(high) - levelOf(low);

/** Returns the most loaded node and the least loaded uncordoned node. Ties go to the first. */
function extremesOf(nodes: readonly ServiceNode[]): (ServiceNode | undefined)[] {
  const heard = nodes.filter(
    ({ isLost, isDraining, standing }) => !isLost && !isDraining && standing !== undefined,
  );
  const open = heard.filter(({ isCordoned }) => !isCordoned);
  return [
    heard.toSorted((a, b) => levelOf(b) - levelOf(a))[0],
    open.toSorted((a, b) => levelOf(a) - levelOf(b))[0],
  ];
}

/** Picks the best instance to move, or none if moving would merely reverse the imbalance. */
function bestToMove(
  fleet: Fleet,
  high: ServiceNode,
  low: ServiceNode,
): { readonly one: Instance; readonly wanted: Wanted } | undefined {
  const there = fleet.instances().filter(one => one.node === high.name && mayRun(one));
  // This overestimates an instance's load, because some of the node's load has other causes.
  const share = Math.ceil((levelOf(high) - 1) / there.length);
  if (2 * share - gapOf(high, low) >= fleet.policy.balancing.levels) return undefined;
  let best: { one: Instance; wanted: Wanted; score: number } | undefined;
  for (const one of there) {
    const wanted = wantedOf(fleet, one);
    if (wanted === undefined || !isFree(fleet, one, wanted)) continue;
    const { scores } = fleet.judge(wanted, one.replica, { only: low.name });
    const score = scores.find(({ node }) => node === low.name)?.score;
    if (score !== undefined && score < (best?.score ?? Number.POSITIVE_INFINITY)) {
      best = { one, wanted, score };
    }
  }
  return best;
}

/** Whether the instance can move without downtime and is not part of another replacement. */
const isFree = (fleet: Fleet, one: Instance, wanted: Wanted): boolean =>
  one.state === 'healthy' &&
  one.version === wanted.version &&
  one.replaces === undefined &&
  wanted.unit.order === 'startFirst' &&
  fleet.holderOf(wanted) === undefined &&
  fleet.successorOf(one) === undefined;
