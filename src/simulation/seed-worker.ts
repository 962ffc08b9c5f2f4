import { parentPort } from 'node:worker_threads';
import { runSeed } from './run-seed.ts';
import type { SeedMessage } from './run-seeds.ts';

/* The worker thread for `runSeeds`. It runs each seed it receives and posts the outcome. */

parentPort?.on('message', async (seed: number) => {
  const outcome = await runSeed(seed);
  const message: SeedMessage =
    outcome.type === 'failed'
      ? { seed, outcome }
      : { seed, report: { ...outcome.report, coverage: outcome.report.coverage.sorted() } };
  parentPort?.postMessage(message);
});
