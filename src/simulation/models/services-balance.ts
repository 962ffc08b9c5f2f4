import { isGoing, isNowhere, type ServicesNow } from './services-data.ts';
import { supersede } from './services-lifecycle.ts';

const never = Number.NEGATIVE_INFINITY;

/** Moves one instance to the least loaded node after a sustained load imbalance. */
export function evenOut(now: ServicesNow): void {
  const { nowMs } = now.draft.at;
  const { levels, afterMs, quietMs } = now.policy.balancing;
  const { last, unevenSinceMs = nowMs } = now.balance;
  const nodes = [...now.nodes.values()]
    .filter(({ standing, isLost, isDraining }) => standing && !isLost && !isDraining)
    .map(({ name, standing, isCordoned }) => ({ name, level: standing?.level ?? 0, isCordoned }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  const highest = Math.max(...nodes.map(({ level }) => level));
  const open = nodes.filter(({ isCordoned }) => !isCordoned);
  const lowest = Math.min(...open.map(({ level }) => level));
  const from = nodes.find(({ level }) => level === highest)?.name;
  const to = open.find(({ level }) => level === lowest)?.name;
  const gap = highest - lowest;
  if (from === undefined || to === undefined || levels === 0 || gap < levels) {
    now.balance = { last, unevenSinceMs: undefined };
    return;
  }
  now.balance = { last, unevenSinceMs };
  const wouldReturn = last !== undefined && last.from === to && last.to === from;
  const quietUntilMs = (last?.atMs ?? never) + (wouldReturn ? 10 * quietMs : quietMs);
  if (nowMs < unevenSinceMs + afterMs || nowMs < quietUntilMs) return;
  const there = now.instances.filter(one => one.node === from && !isNowhere(one));
  if (2 * Math.ceil((highest - 1) / there.length) - gap >= levels) return;
  const [best] = there
    .flatMap(one => {
      const wanted = now.wantedFor(one);
      const isPair = now.instances.some(({ replaces }) => replaces === one.id);
      const isBusy = isPair || isGoing(one) || one.replaces !== undefined;
      if (wanted === undefined || isBusy || one.state !== 'healthy') return [];
      if (now.holder(wanted) !== undefined) return [];
      if (wanted.version !== one.version || wanted.unit.order === 'stopFirst') return [];
      const { scores } = now.choose(wanted, one.replica, node => node === to);
      const score = scores.find(({ node }) => node === to)?.score;
      return score === undefined ? [] : [{ one, wanted, score }];
    })
    .sort((a, b) => a.score - b.score);
  if (best === undefined) return;
  // The reason can be empty: only stop-first replacements store it, and those are excluded above.
  supersede(now, best.wanted, best.one, node => node === to, '');
  now.balance = { unevenSinceMs: undefined, last: { from, to, atMs: nowMs } };
}
