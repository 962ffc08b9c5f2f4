import { availableParallelism } from 'node:os';
import { Worker } from 'node:worker_threads';
import { Coverage } from './core/coverage.ts';
import type { SeedOutcome } from './run-seed.ts';
import type { WorldReport } from './world.ts';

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
  const runThread = (): Promise<void> =>
    new Promise((resolve, reject) => {
      const worker = new Worker(new URL('./seed-worker.js', import.meta.url));
      const sendNextSeed = (): void => {
        const seed = seeds[nextSeedIndex];
        if (isStopped || seed === undefined) {
          worker.terminate().then(() => resolve(), reject);
          return;
        }
        worker.postMessage(seed);
        nextSeedIndex += 1;
      };
      worker.on('message', (message: SeedMessage) => {
        if (!onOutcome(message.seed, toOutcome(message))) isStopped = true;
        sendNextSeed();
      });
      worker.on('error', error => {
        isStopped = true;
        reject(error);
      });
      sendNextSeed();
    });
  await Promise.all(Array.from({ length: threadCount }, runThread));
}

function toOutcome(message: SeedMessage): SeedOutcome {
  if ('outcome' in message) return message.outcome;
  const coverage = new Coverage();
  for (const [name, count] of message.report.coverage) coverage.increment(name, count);
  return { type: 'passed', report: { ...message.report, coverage } };
}
