import { Presets, SingleBar } from 'cli-progress';
import { type Bench, runLoads } from './bursts.ts';
import { runCounted } from './counted.ts';
import { runEndurance } from './endurance.ts';
import type { Result } from './figures.ts';
import { runRestarts } from './restarts.ts';
import { runStarts } from './starts.ts';
import { type Suite, type SuiteName, suites } from './suites.ts';
import { runWatches } from './watches.ts';

/** Runs the suites sequentially. The machine should be otherwise idle. */
export async function runSuites(
  names: readonly SuiteName[],
  options: Omit<Bench, 'done'>,
): Promise<readonly Result[]> {
  const format = '{bar} {value}/{total} rows, {duration_formatted} {row}';
  const bar = new SingleBar({ format }, Presets.shades_classic);
  const rowCount = names.reduce((sum, name) => sum + suites[name].rows.length, 0);
  bar.start(rowCount, 0, { row: '' });
  const results: Result[] = [];
  const done = (...some: readonly Result[]): void => {
    results.push(...some);
    bar.increment(1, { row: `${some[0]?.suite}: ${some[0]?.row}` });
  };
  for (const name of names) {
    await runSuite(name, suites[name], { ...options, done }).catch((error: Error) => {
      // Record the failure without discarding the results of the other suites.
      const nothing = { row: 'remaining rows', side: 'all', command: '', runs: [] };
      results.push({ suite: name, ...nothing, problem: error.message });
    });
  }
  bar.stop();
  return results;
}

function runSuite(name: string, suite: Suite, bench: Bench): Promise<void> {
  switch (suite.type) {
    case 'load':
      return runLoads(name, suite.rows, bench);
    case 'counted':
      return runCounted(name, suite.rows, bench);
    case 'watch':
      return runWatches(name, suite.rows, bench);
    case 'start':
      return runStarts(name, suite.rows, bench);
    case 'restart':
      return runRestarts(name, suite.rows, bench);
    case 'endurance':
      return runEndurance(name, suite.rows, bench);
  }
}
