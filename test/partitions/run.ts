import { readFileSync } from 'node:fs';
import { cpus } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { drawCharts } from '../../src/cli/tools/evaluation/plots.ts';
import { commit, recordRun } from '../bench/record-run.ts';
import { missingEtcd, readEtcdVersion } from '../fixtures/installed-programs.ts';
import { checkIsolation, runIsolated } from '../fixtures/namespaces.ts';
import { buildChart } from './chart.ts';
import type { PartitionMetrics } from './metrics.ts';
import { formatRow, type Result, renderReport } from './report.ts';
import { type Scenario, scenarios } from './scenarios.ts';

/*
 * `npm run --silent cuts > cuts.md`: applies the same network partitions to real
 * Gossip-Raft and etcd clusters and prints a Markdown report. `-- --servers 3`, `-- --seconds 10`
 * and `-- --only chain` shorten the run. `-- --at-once 2` runs scenarios in parallel, which needs
 * an idle machine. Server logs and a plot of each scenario are kept in `results/cuts`.
 */

const { values } = parseArgs({
  options: {
    servers: { type: 'string' },
    seconds: { type: 'string', default: '30' },
    only: { type: 'string', default: '' },
    'at-once': { type: 'string', default: '1' },
  },
});
const { servers, seconds, only, 'at-once': concurrency } = values;

/** Runs one scenario in isolated namespaces. Returns undefined if it could not be measured. */
async function measureScenario(scenario: Scenario, count: number): Promise<Result | undefined> {
  const folder = join('results', 'cuts', `${count} ${scenario.name}`.replaceAll(/\W+/g, '-'));
  const program = [process.execPath, join('dist', 'test', 'partitions', 'machine.js')];
  const code = await runIsolated([...program, scenario.name, String(count), seconds, folder]);
  if (code !== 0) return undefined;
  const metricsJson = readFileSync(join(folder, 'figures.json'), 'utf8');
  const [ours, etcd] = JSON.parse(metricsJson) as [PartitionMetrics, PartitionMetrics];
  const result = { scenario, count, ours, etcd };
  await drawCharts(folder, { 'writes.svg': buildChart(result, Number(seconds)) });
  return result;
}

const plans = [3, 5]
  .filter(count => servers === undefined || count === Number(servers))
  .flatMap(count =>
    scenarios
      .filter(scenario => scenario.clusterSizes.includes(count))
      .map(scenario => ({ cut: scenario, count })),
  )
  .filter(({ cut: scenario }) => only.split('|').some(text => scenario.name.includes(text)));

async function measureAll(): Promise<readonly Result[]> {
  const results: (Result | undefined)[] = [];
  const remainingPlans = [...plans.entries()];
  const runQueue = async (): Promise<void> => {
    for (let next = remainingPlans.shift(); next !== undefined; next = remainingPlans.shift()) {
      const [index, { cut: scenario, count }] = next;
      const result = await measureScenario(scenario, count);
      results[index] = result;
      const row = result && formatRow(result).join(' | ');
      const name = `${index + 1} of ${plans.length}, ${count} servers`;
      console.error(`${name}: ${row ?? `${scenario.name}: NOT MEASURED, see results/cuts`}`);
    }
  };
  await Promise.all(Array.from({ length: Number(concurrency) }, runQueue));
  return results.filter(result => result !== undefined);
}

/** Returns an error message if an option is invalid or a prerequisite is missing. */
async function findProblem(): Promise<string | undefined> {
  if (plans.length === 0) return `no scenario for ${servers ?? '3 or 5'} servers matches "${only}"`;
  if (!(Number(seconds) > 0)) return `--seconds ${seconds}: expected a number above 0`;
  if (!(Number(concurrency) >= 1))
    return `--at-once ${concurrency}: expected a number of at least 1`;
  const missing = missingEtcd();
  if (missing !== undefined) return missing;
  const problem = await checkIsolation(['ip', 'nft', 'nsenter']);
  return problem && `cannot create the test network (requires root on Linux): ${problem}`;
}

const problem = await findProblem();
if (problem === undefined) {
  recordRun('cuts');
  const results = await measureAll();
  const machine = `commit ${commit}, etcd ${readEtcdVersion()}, Node.js ${process.version}, ${cpus().length} cores`;
  const today = new Date().toISOString().slice(0, 10);
  process.stdout.write(renderReport(results, `\`npm run cuts\`, ${machine}, ${today}`, seconds));
} else {
  console.error(problem);
  process.exitCode = 1;
}
