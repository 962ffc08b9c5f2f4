import { availableParallelism } from 'node:os';
import { Thread } from '../common/platform/thread.ts';
import { Coverage } from './core/coverage.ts';
import type { SeedOutcome } from './run-seed.ts';
import type { WorldReport } from './world.ts';

/** The slowest seed takes about a minute, and much longer at idle priority. */
const seedTimeoutMs = 60 * 60_000;

/** A seed's outcome as plain data that a worker thread can post. */
export type SeedMessage =
  | { readonly seed: number; readonly outcome: SeedOutcome }
  | {
      readonly seed: number;
      readonly report: Omit<WorldReport, 'coverage'> & {
        readonly coverage: readonly (readonly [name: string, count: number])[];
      };
    };

/** Returns `count` consecutive seeds starting at `from`. */
export const seedRange = ({ from, count }: { from: number; count: number }): readonly number[] =>
  Array.from({ length: count }, (_, index) => from + index);

/**
 * Runs seeds on all cores and calls `onOutcome` as each finishes. Starts no more seeds once the
 * callback returns false. Rejects if a run throws an unexpected error.
 */
export async function runSeeds(
  seeds: readonly number[],
  onOutcome: (seed: number, outcome: SeedOutcome) => boolean,
): Promise<void> {
  let nextSeedIndex = 0;
  let isStopped = false;
  const threadCount = Math.min(seeds.length, availableParallelism());
  const runThread = async (): Promise<void> => {
    const file = new URL('./seed-worker.js', import.meta.url);
    const thread = new Thread<number, SeedMessage>(file, { timeoutMs: seedTimeoutMs });
    try {
      while (!isStopped && nextSeedIndex < seeds.length) {
        const message = await thread.request(seeds[nextSeedIndex++] as number);
        if (!onOutcome(message.seed, toOutcome(message))) isStopped = true;
      }
    } finally {
      isStopped = true;
      await thread.stop();
    }
  };
  await Promise.all(Array.from({ length: threadCount }, runThread));
}

function toOutcome(message: SeedMessage): SeedOutcome {
  if ('outcome' in message) return message.outcome;
  const coverage = new Coverage();
  for (const [name, count] of message.report.coverage) coverage.increment(name, count);
  return { type: 'passed', report: { ...message.report, coverage } };
}
