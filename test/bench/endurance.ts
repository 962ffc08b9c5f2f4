import { TestCluster } from '../fixtures/test-cluster.ts';
import { type BenchOptions, type OwnSystem, singlePut, warmUp } from './bursts.ts';
import { type Group, onceSchedule } from './comparison/row.ts';
import { buildRequests } from './gossip-raft-target.ts';
import { sendAll } from './http-load.ts';
import { type Metrics, summarizeLatencies, toSample } from './metrics.ts';
import { processMemoryMiB } from './processes.ts';
import { parseStalls, startWithStallLogging } from './stalls.ts';
import type { EnduranceRow } from './suites.ts';

const clients = 64;
const perBurst = 20_000;

/** Runs the intervals of a sustained put load back to back against the same cluster. */
export const createEnduranceGroup = (
  rows: readonly EnduranceRow[],
  bench: BenchOptions,
): Group<OwnSystem> => ({
  async start(scope) {
    const cluster = await TestCluster.create(scope, { timing: 'default' });
    startWithStallLogging(cluster);
    cluster.startGateway();
    await cluster.leader();
    await warmUp(buildRequests(singlePut, cluster.url), bench);
    return [{ name: 'Gossip-Raft', cluster }];
  },
  rows: rows.map(({ name, seconds }) => ({
    name,
    unit: 'per second',
    schedule: { ...onceSchedule, turnMs: 1000 * seconds * bench.scale, runsMax: 1 },
    prepare:
      ({ cluster }) =>
      async durationMs =>
        toSample(await sustainLoad(cluster, durationMs, bench), 'rate'),
  })),
});

async function sustainLoad(
  cluster: TestCluster,
  durationMs: number,
  { scale }: BenchOptions,
): Promise<Metrics> {
  const puts = buildRequests(singlePut, cluster.url);
  const load = { clients, count: Math.max(clients, perBurst * scale) };
  const { term } = await cluster.view();
  const outputOffsets = new Map(cluster.ids.map(id => [id, cluster.output(id).length]));
  const startedAt = performance.now();
  const latencyBatches: Float64Array[] = [];
  do latencyBatches.push((await sendAll(puts, load)).microseconds);
  while (performance.now() - startedAt < durationMs);
  const sortedLatencies = Float64Array.from(latencyBatches.flatMap(batch => [...batch])).sort();
  return {
    rate: (1000 * sortedLatencies.length) / (performance.now() - startedAt),
    ...summarizeLatencies(sortedLatencies),
    elections: (await cluster.view()).term - term,
    ...parseStalls(cluster.ids.map(id => cluster.output(id).slice(outputOffsets.get(id)))),
    memory: Math.max(...cluster.ids.map(id => processMemoryMiB(cluster, id))),
    clientServerMemory: processMemoryMiB(cluster, 'client'),
  };
}
