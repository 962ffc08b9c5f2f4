import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { type BenchOptions, singlePut, warmUp } from './bursts.ts';
import { buildRequests } from './gossip-raft-target.ts';
import { sendAll } from './http-load.ts';
import { summarizeLatencies } from './metrics.ts';
import { processMemoryMiB } from './processes.ts';
import { parseStalls, startWithStallLogging } from './stalls.ts';
import type { EnduranceRow } from './suites.ts';

const clients = 64;
const perBurst = 20_000;

/** Runs the intervals of a sustained put load back to back against the same cluster. */
export async function runEndurance(
  suite: string,
  rows: readonly EnduranceRow[],
  bench: BenchOptions,
): Promise<void> {
  const scope = new TeardownScope();
  try {
    const cluster = await TestCluster.create(scope, { timing: 'default' });
    startWithStallLogging(cluster);
    cluster.startGateway();
    await cluster.leader();
    const puts = buildRequests(singlePut, cluster.url);
    await warmUp(puts, bench);
    const load = { clients, count: Math.max(clients, perBurst * bench.scale) };
    for (const { name, seconds } of rows) {
      const { term } = await cluster.view();
      const outputOffsets = new Map(cluster.ids.map(id => [id, cluster.output(id).length]));
      const startedAt = performance.now();
      const latencyBatches: Float64Array[] = [];
      let command = '';
      while (
        performance.now() - startedAt < 1000 * seconds * bench.scale ||
        latencyBatches.length === 0
      ) {
        const loadResult = await sendAll(puts, load);
        latencyBatches.push(loadResult.microseconds);
        command = loadResult.command;
      }
      const sortedLatencies = Float64Array.from(latencyBatches.flatMap(batch => [...batch])).sort();
      const metrics = {
        rate: (1000 * sortedLatencies.length) / (performance.now() - startedAt),
        ...{
          ...summarizeLatencies(sortedLatencies),
          elections: (await cluster.view()).term - term,
        },
        ...parseStalls(cluster.ids.map(id => cluster.output(id).slice(outputOffsets.get(id)))),
        memory: Math.max(...cluster.ids.map(id => processMemoryMiB(cluster, id))),
        clientServerMemory: processMemoryMiB(cluster, 'client'),
      };
      bench.onResults({ suite, row: name, side: 'gossip-raft', command, runs: [metrics] });
    }
  } finally {
    await scope.end();
  }
}
