import { setTimeout as wait } from 'node:timers/promises';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { type BenchOptions, singlePut, warmUp } from './bursts.ts';
import { type Group, onceSchedule } from './comparison/row.ts';
import { buildRequests } from './gossip-raft-target.ts';
import { type HttpLoad, sendAll } from './http-load.ts';
import { type Metrics, toSample } from './metrics.ts';
import { readCpuTimeUs } from './queue-targets.ts';
import type { StartRow } from './suites.ts';

const firstPuts = 10_000;
/** Time for JIT compilation and garbage collection to finish after a load. */
const settleMs = 2000;
const idleMs = 10_000;

/** Measures throughput before and after JIT warm-up, and idle CPU use. */
export function createStartGroup({ name, clients }: StartRow, bench: BenchOptions): Group {
  const load = { clients, count: Math.max(clients, Math.round(firstPuts * bench.scale)) };
  const turn = async () => toSample(await startOnce(load, bench), 'firstRate');
  return {
    start: async () => [{ name: 'Gossip-Raft' }],
    rows: [{ name, unit: 'per second', schedule: onceSchedule, prepare: () => turn }],
  };
}

async function startOnce(load: HttpLoad, bench: BenchOptions): Promise<Metrics> {
  const scope = new TeardownScope();
  try {
    const cluster = await TestCluster.start(scope, { timing: 'default' });
    const puts = buildRequests(singlePut, cluster.url);
    const firstRate = load.count / (await sendAll(puts, load)).seconds;
    await warmUp(puts, bench);
    const rate = load.count / (await sendAll(puts, load)).seconds;
    return {
      firstRate,
      rate,
      firstShare: firstRate / rate,
      idleCpu: await idlePercent(cluster, bench),
    };
  } finally {
    await scope.end();
  }
}

/** Returns the mean idle CPU use per server, as a percentage of one core. */
async function idlePercent(cluster: TestCluster, { scale }: BenchOptions): Promise<number> {
  const servers = cluster.ids.map(id => cluster.process(id));
  await wait(settleMs * scale);
  const beforeUs = readCpuTimeUs(servers);
  await wait(idleMs * scale);
  const usedMs = (readCpuTimeUs(servers) - beforeUs) / 1000 / servers.length;
  return (100 * usedMs) / (idleMs * scale);
}
