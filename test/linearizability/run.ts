import { writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { StoreHistory } from '../../src/simulation/linearizability/store-history.ts';
import { recordRun } from '../bench/record-run.ts';
import { type LeaderFault, runLinearizabilityTest } from '../fixtures/linearizable-run.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';

/*
 * `npm run linearize -- 30`: injects faults into 30 real clusters and checks each client history.
 */

recordRun('linearize');
const runs = Number(process.argv[2] ?? 30);
const faults: readonly LeaderFault[] = ['kill -9', 'SIGSTOP', 'cut links'];
const faultsPerRun = 4;
let operations = 0;
let failures = 0;

/** Saves a history for later analysis, because a run cannot be replayed. Returns the path. */
function saveHistory(history: StoreHistory): string {
  const path = join(tmpdir(), `linearize-${process.pid}-${failures}.json`);
  writeFileSync(path, JSON.stringify(history.operations()));
  return path;
}

/** Runs one test and returns a summary line. */
async function runOnce(
  scope: Parameters<typeof TestCluster.start>[0],
  fault: LeaderFault,
  count: number,
): Promise<string> {
  const hasProxies = fault === 'cut links';
  const cluster = await TestCluster.start(scope, { timing: 'fast', count, hasProxies });
  const startedAt = performance.now();
  const { verdict, history } = await runLinearizabilityTest(cluster, fault, faultsPerRun);
  const seconds = Math.round((performance.now() - startedAt) / 1000);
  const summary =
    `${count} servers, ${fault} of the leader ${faultsPerRun} times in ${seconds} s: ` +
    `${history}; ${verdict.type} (${verdict.steps} steps)`;
  if (verdict.type === 'linearizable') {
    operations += history.size;
    return summary;
  }
  failures += 1;
  return `${summary}: ${verdict.detail}; its history is in ${saveHistory(history)}`;
}

for (let run = 0; run < runs; run += 1) {
  const scope = new TeardownScope();
  const fault = faults[run % faults.length] ?? 'kill -9';
  const count = run % 2 === 0 ? 3 : 5;
  try {
    process.stdout.write(`run ${run + 1}: ${await runOnce(scope, fault, count)}\n`);
  } catch (error) {
    // An aborted run proves nothing, so it counts as a failure.
    failures += 1;
    process.stdout.write(`run ${run + 1}: aborted: ${(error as Error).message}\n`);
  } finally {
    await scope.end();
  }
}
process.stdout.write(
  `${runs} runs, ${operations} operations, ${failures} not linearizable or aborted\n`,
);
process.exitCode = failures === 0 ? 0 : 1;
