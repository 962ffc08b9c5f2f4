import type { Draft } from '../contract/draft.ts';
import type { Metrics } from './records.ts';
import { bullmqSlot, changeQueue, getQueueRecord } from './state.ts';

const minuteMs = 60_000;

type Finish = {
  readonly kind: 'completed' | 'failed';
  readonly pointsMax: number;
  readonly atMs: number;
};

/** Counts a finished job for BullMQ's `getMetrics`, if its worker collects metrics. */
export function countFinishedJob(draft: Draft, queue: string, finish: Finish): void {
  if (finish.pointsMax === 0) return;
  const first = { count: 0, lastAtMs: finish.atMs, lastCount: 0, points: [] };
  const before = getQueueRecord(draft.get(bullmqSlot), queue)[finish.kind] ?? first;
  const metrics = closeMinutes(before, finish);
  changeQueue(draft, queue, { [finish.kind]: { ...metrics, count: metrics.count + 1 } });
}

/** Adds a point for each minute that has begun. The oldest gets the jobs counted since. */
function closeMinutes(metrics: Metrics, { pointsMax, atMs }: Finish): Metrics {
  const { count, lastAtMs, lastCount } = metrics;
  const minutes = Math.min(
    Math.floor(atMs / minuteMs) - Math.floor(lastAtMs / minuteMs),
    pointsMax,
  );
  if (minutes <= 0) return metrics;
  const idleMinutes = new Array<number>(minutes - 1).fill(0);
  const points = [...idleMinutes, count - lastCount, ...metrics.points].slice(0, pointsMax);
  return { count, lastAtMs: atMs, lastCount: count, points };
}
