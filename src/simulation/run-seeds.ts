import { availableParallelism } from 'node:os';
import { Worker } from 'node:worker_threads';
import { Marks } from './core/coverage.ts';
import type { SeedOutcome } from './run-seed.ts';
import type { WorldReport } from './world.ts';

/** A seed's outcome as plain data that a worker thread can post. */
export type SeedMessage =
  | { readonly seed: number; readonly outcome: SeedOutcome }
  | {
      readonly seed: number;
      readonly report: Omit<WorldReport, 'marks'> & {
        readonly marks: readonly (readonly [name: string, count: number])[];
      };
    };

/** Returns `count` consecutive seeds starting at `from`. */
export const seedsFrom = ({ from, count }: { from: number; count: number }): readonly number[] =>
  Array.from({ length: count }, (_, place) => from + place);

/**
 * Runs seeds on all cores and calls `onOutcome` as each finishes. Starts no more seeds once the
 * callback returns false. Rejects if a run throws an unexpected error.
 */
export async function runSeeds(
  seeds: readonly number[],
  onOutcome: (seed: number, outcome: SeedOutcome) => boolean,
): Promise<void> {
  let next = 0;
  let isOver = false;
  const threads = Math.min(seeds.length, availableParallelism());
  const runThread = (): Promise<void> =>
    new Promise((resolve, reject) => {
      const worker = new Worker(new URL('./seed-worker.js', import.meta.url));
      const give = (): void => {
        const seed = seeds[next];
        if (isOver || seed === undefined) {
          worker.terminate().then(() => resolve(), reject);
          return;
        }
        worker.postMessage(seed);
        next += 1;
      };
      worker.on('message', (message: SeedMessage) => {
        if (!onOutcome(message.seed, outcomeOf(message))) isOver = true;
        give();
      });
      worker.on('error', error => {
        isOver = true;
        reject(error);
      });
      give();
    });
  await Promise.all(Array.from({ length: threads }, runThread));
}

function outcomeOf(message: SeedMessage): SeedOutcome {
  if ('outcome' in message) return message.outcome;
  const marks = new Marks();
  for (const [name, count] of message.report.marks) marks.note(name, count);
  return { type: 'passed', report: { ...message.report, marks } };
}
