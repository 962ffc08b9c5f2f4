import type { BenchOptions } from './bursts.ts';
import { type Group, onceSchedule } from './comparison/row.ts';
import { startBuild } from './gossip-raft-target.ts';
import { type MetricName, type Metrics, toSample } from './metrics.ts';
import type { Target } from './target.ts';

/* Helpers for the suites that fill a new cluster with data before they measure it. */

const itemsPerBatch = 1000;
const servers = 3;

export const keyName = (index: number): string => `key-${String(index).padStart(9, '0')}`;

/** Scales a number of items, but not below one batch. */
export const scaleCount = (count: number, { scale }: BenchOptions): number =>
  Math.max(itemsPerBatch, Math.round(count * scale));

/** Calls `write` with batches of the indexes below `count`, with `concurrency` calls in flight. */
export async function fillInBatches(
  count: number,
  concurrency: number,
  write: (indexes: readonly number[]) => Promise<void>,
): Promise<void> {
  let nextIndex = 0;
  const writeBatches = async (): Promise<void> => {
    while (nextIndex < count) {
      const first = nextIndex;
      nextIndex = Math.min(count, first + itemsPerBatch);
      await write(Array.from({ length: nextIndex - first }, (_, offset) => first + offset));
    }
  };
  await Promise.all(Array.from({ length: concurrency }, writeBatches));
}

type Starter = { readonly name: string; start(servers: number): Promise<Target> };

/** Creates a group whose turns each start a cluster, so that only one runs at a time. `main` is in seconds. */
export const createFilledGroup = (
  { name, main }: { readonly name: string; readonly main: MetricName },
  { scale, startBaseline, baselineName = 'baseline' }: BenchOptions,
  measure: (target: Target) => Promise<Metrics>,
): Group<Starter> => ({
  start: async () => [
    { name: 'Gossip-Raft', start: () => startBuild('Gossip-Raft', { preloadScale: scale }) },
    ...(startBaseline === undefined ? [] : [{ name: baselineName, start: startBaseline }]),
  ],
  rows: [
    {
      name,
      unit: 's',
      schedule: onceSchedule,
      prepare:
        ({ start }) =>
        async () => {
          const target = await start(servers);
          return toSample(await measure(target).finally(() => target.stop()), main);
        },
    },
  ],
});
