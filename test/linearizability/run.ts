import { writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { StoreHistory } from '../../src/simulation/linearizability/store-history.ts';
import { linearizableRun, type Misfortune } from '../fixtures/linearizable-run.ts';
import { Owner } from '../fixtures/owner.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';

/* `npm run linearize -- 30`: real servers, real harm, and a verdict each time. */

const runs = Number(process.argv[2] ?? 30);
const misfortunes: readonly Misfortune[] = ['kill -9', 'SIGSTOP', 'cut links'];
const harmsPerRun = 4;
let operations = 0;
let failures = 0;

/** No run comes again: what its clients saw is kept, to be searched at leisure. */
function keep(history: StoreHistory): string {
  const path = join(tmpdir(), `linearize-${process.pid}-${failures}.json`);
  writeFileSync(path, JSON.stringify(history.operations()));
  return path;
}

/** What came of one run, in words. */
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
    // It proves nothing: to be looked at, and not to be counted among those that passed.
    failures += 1;
    process.stdout.write(`run ${run + 1}: broken off: ${(error as Error).message}\n`);
  } finally {
    await owner.end();
  }
}
process.stdout.write(
  `${runs} runs, ${operations} operations, ${failures} not linearizable or broken off\n`,
);
process.exitCode = failures === 0 ? 0 : 1;
