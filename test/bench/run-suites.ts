import { Presets, SingleBar } from 'cli-progress';
import { type BenchOptions, runLoads } from './bursts.ts';
import { runEndurance } from './endurance.ts';
import { runExpiry } from './expiry.ts';
import { runIntegrity } from './integrity.ts';
import type { Result } from './metrics.ts';
import { runOverloads } from './overload.ts';
import { runRestarts } from './restarts.ts';
import { runScale } from './scale.ts';
import { runStarts } from './starts.ts';
import { formatClusterSize, type Suite, type SuiteName, suites } from './suites.ts';
import { runWatches } from './watches.ts';

/** Runs the suites sequentially. The machine should be otherwise idle. */
export async function runSuites(
  names: readonly SuiteName[],
  options: Omit<BenchOptions, 'onResults'>,
): Promise<readonly Result[]> {
  const format = '{bar} {value}/{total} rows, {duration_formatted} {row}';
  const bar = new SingleBar({ format }, Presets.shades_classic);
  const select = (name: SuiteName): Suite => selectSizes(suites[name], options.sizes);
  const rowCount = names.reduce((sum, name) => sum + select(name).rows.length, 0);
  bar.start(rowCount, 0, { row: '' });
  const results: Result[] = [];
  const onResults = (...rowResults: readonly Result[]): void => {
    results.push(...rowResults);
    bar.increment(1, { row: `${rowResults[0]?.suite}: ${rowResults[0]?.row}` });
  };
  for (const name of names) {
    await runSuite(name, select(name), { ...options, onResults }).catch((error: Error) => {
      // Record the failure without discarding the results of the other suites.
      const placeholder = { row: 'remaining rows', side: 'all', command: '', runs: [] };
      results.push({ suite: name, ...placeholder, problem: error.message });
    });
  }
  bar.stop();
  return results;
}

const selectSizes = (suite: Suite, sizes: BenchOptions['sizes']): Suite =>
  suite.type === 'scale' && sizes !== undefined
    ? { ...suite, rows: suite.rows.filter(row => sizes.includes(formatClusterSize(row))) }
    : suite;

function runSuite(name: string, suite: Suite, bench: BenchOptions): Promise<void> {
  switch (suite.type) {
    case 'load':
      return runLoads(name, suite.rows, bench);
    case 'counted':
      return runIntegrity(name, suite.rows, bench);
    case 'watch':
      return runWatches(name, suite.rows, bench);
    case 'start':
      return runStarts(name, suite.rows, bench);
    case 'scale':
      return runScale(name, suite.rows, bench);
    case 'overload':
      return runOverloads(name, suite.rows, bench);
    case 'restart':
      return runRestarts(name, suite.rows, bench);
    case 'expiry':
      return runExpiry(name, suite.rows, bench);
    case 'endurance':
      return runEndurance(name, suite.rows, bench);
  }
}
