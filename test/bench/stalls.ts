import type { TestCluster } from '../fixtures/test-cluster.ts';

const stallLoggerUrl = new URL('./stall-logger.js', import.meta.url).href;

/**
 * Starts all servers with event-loop stall logging. The logging distorts CPU measurements: it costs
 * more than serving 1,000 idle workers.
 */
export function startWithStallLogging(cluster: TestCluster): void {
  for (const id of cluster.ids) cluster.startServer(id, ['--import', stallLoggerUrl]);
}

/** Parses server output and returns the worst maximum and p99 stall, in milliseconds. */
export function parseStalls(outputs: readonly string[]) {
  const matches = outputs.flatMap(text => [
    ...text.matchAll(/stalled for ([\d.]+) ms.* ([\d.]+) ms/g),
  ]);
  const maxOfGroup = (group: number): number =>
    Math.max(...matches.map(match => Number(match[group])));
  return { pause: maxOfGroup(1), usualPause: maxOfGroup(2) };
}
