/*
 * `npm run bench -- consumers [CLIENTS]` measures the CPU time that 200 idle consumers add to a
 * server and its gateway, alone and beside ten appends a second to another stream. A second cluster
 * without consumers gets the same appends at the same time.
 */
import assert from 'node:assert/strict';
import { setTimeout as wait } from 'node:timers/promises';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { openClient } from '../sdk/client/conformance.ts';
import { readCpuTimeUs } from './queue-targets.ts';

const clientCount = Number(process.argv[3] ?? 10);
const consumerCount = 200;
const turnMs = 60_000;
const appendIntervalMs = 100;
const scope = new TeardownScope();
const printRow = (...cells: string[]) => process.stdout.write(`| ${cells.join(' | ')} |\n`);

async function runTurn(title: string, clusters: readonly TestCluster[], isWriting: boolean) {
  const read = () =>
    clusters.map(cluster => readCpuTimeUs([cluster.process('n0'), cluster.process('client')]));
  const [before, startMs] = [read(), performance.now()];
  const writes: Promise<unknown>[] = [];
  while (performance.now() < startMs + turnMs) {
    if (isWriting)
      writes.push(...clusters.map(cluster => cluster.put([{}], {}, '/put_all?stream=logs')));
    await wait(appendIntervalMs);
  }
  await Promise.all(writes);
  const [plain = 0, loaded = 0] = read().map(
    (us, index) => (us - (before[index] ?? 0)) / (10 * (performance.now() - startMs)),
  );
  printRow(title, ...[plain, loaded, loaded - plain].map(percent => percent.toFixed(1)));
}

try {
  const start = () => TestCluster.start(scope, { count: 1, timing: 'default' });
  const clusters = await Promise.all([start(), start()]);
  const errors: unknown[] = [];
  const onError = (error: unknown) => errors.push(error);
  for (let index = 0; index < clientCount; index += 1) {
    const client = openClient(clusters[1], 'http');
    scope.teardown(() => client.close());
    for (let tenant = index; tenant < consumerCount; tenant += clientCount)
      client.log
        .consume(`tenant-${tenant}`, () => undefined, { prefix: `tenants/${tenant}/`, onError })
        .catch(onError);
  }
  printRow('Turn', 'Without consumers, % of a core', 'With', 'Added');
  for (const title of ['Start', 'Warm-up', 'Appends', 'No appends', 'Appends', 'No appends'])
    await runTurn(title, clusters, title !== 'No appends');
  assert.deepEqual(errors, []);
} finally {
  await scope.end();
}
