import { serveRequests } from '../common/platform/thread.ts';
import { runSeed } from './run-seed.ts';
import type { SeedMessage } from './run-seeds.ts';

/* The worker thread for `runSeeds`. It runs each seed it receives and posts the outcome. */

serveRequests(async (seed: number): Promise<SeedMessage> => {
  const outcome = await runSeed(seed);
  return outcome.type === 'failed'
    ? { seed, outcome }
    : { seed, report: { ...outcome.report, coverage: outcome.report.coverage.sorted() } };
});
