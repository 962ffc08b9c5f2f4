import { writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { StoreHistory } from '../../src/simulation/linearizability/store-history.ts';
import { linearizableRun, type Misfortune } from '../fixtures/linearizable-run.ts';
import { Owner } from '../fixtures/owner.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';

/*
 * `npm run linearize -- 30`: injects faults into 30 real clusters and checks each client history.
 */

const runs = Number(process.argv[2] ?? 30);
const misfortunes: readonly Misfortune[] = ['kill -9', 'SIGSTOP', 'cut links'];
const harmsPerRun = 4;
let operations = 0;
let failures = 0;

/** Saves a history for later analysis, because a run cannot be replayed. Returns the path. */
function keep(history: StoreHistory): string {
  const path = join(tmpdir(), `linearize-${process.pid}-${failures}.json`);
  writeFileSync(path, JSON.stringify(history.operations()));
  return path;
}

/** Runs one test and returns a summary line. */
async function harmed(
  owner: Parameters<typeof TestCluster.start>[0],
  misfortune: Misfortune,
  count: number,
): Promise<string> {
  const hasProxies = misfortune === 'cut links';
  const cluster = await TestCluster.start(owner, { count, hasProxies });
  const startedAt = performance.now();
  const { verdict, history } = await linearizableRun(cluster, misfortune, harmsPerRun);
  const seconds = Math.round((performance.now() - startedAt) / 1000);
  const told =
    `${count} servers, ${misfortune} of the leader ${harmsPerRun} times in ${seconds} s: ` +
    `${history}; ${verdict.type} (${verdict.steps} steps)`;
  if (verdict.type === 'linearizable') {
    operations += history.size;
    return told;
  }
  failures += 1;
  return `${told}: ${verdict.detail}; its history is in ${keep(history)}`;
}

for (let run = 0; run < runs; run += 1) {
  const owner = new Owner();
  const misfortune = misfortunes[run % misfortunes.length] ?? 'kill -9';
  const count = run % 2 === 0 ? 3 : 5;
  try {
    process.stdout.write(`run ${run + 1}: ${await harmed(owner, misfortune, count)}\n`);
  } catch (error) {
    // An aborted run proves nothing, so it counts as a failure.
    failures += 1;
    process.stdout.write(`run ${run + 1}: aborted: ${(error as Error).message}\n`);
  } finally {
    await owner.end();
  }
}
process.stdout.write(
  `${runs} runs, ${operations} operations, ${failures} not linearizable or aborted\n`,
);
process.exitCode = failures === 0 ? 0 : 1;
