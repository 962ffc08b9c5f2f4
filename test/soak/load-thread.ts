import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import type { LoadOptions, LoadStats } from './load-generator.ts';

/** Runs the HTTP load generator in a worker thread. */
export async function generateLoad(options: LoadOptions): Promise<LoadStats> {
  const worker = new Worker(new URL('./load-generator.js', import.meta.url), {
    workerData: options,
  });
  const [stats] = (await once(worker, 'message')) as [LoadStats];
  await worker.terminate();
  return stats;
}

/** Returns a quantile of a latency histogram, in milliseconds. */
export function quantile(histogram: Uint32Array, share: number): number {
  const rank = share * histogram.reduce((sum, count) => sum + count, 0);
  let sum = 0;
  return histogram.findIndex(count => {
    sum += count;
    return sum >= rank;
  });
}
