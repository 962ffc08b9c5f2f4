import type { TestCluster } from '../fixtures/test-cluster.ts';

const telling = new URL('./tell-pauses.js', import.meta.url).href;

/**
 * Starts all servers with event-loop stall logging, which uses more CPU than 1,000 idle workers.
 */
export function startTelling(cluster: TestCluster): void {
  for (const id of cluster.ids) cluster.startServer(id, ['--import', telling]);
}

/** Parses server output and returns the worst maximum and p99 stall, in milliseconds. */
export function pausesIn(outputs: readonly string[]) {
  const told = outputs.flatMap(text => [
    ...text.matchAll(/stalled for ([\d.]+) ms.* ([\d.]+) ms/g),
  ]);
  const most = (place: number): number => Math.max(...told.map(words => Number(words[place])));
  return { pause: most(1), usualPause: most(2) };
}
