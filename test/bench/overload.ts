import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import type { LoadStats } from '../soak/load-generator.ts';
import { generateLoad, quantile } from '../soak/load-thread.ts';
import { type BenchOptions, singlePut, warmUp } from './bursts.ts';
import { buildRequests } from './gossip-raft-target.ts';
import type { Metrics } from './metrics.ts';
import type { OverloadRow } from './suites.ts';
import { valueBytes } from './target.ts';

const normalClients = 64;
const [normalSeconds, overloadSeconds] = [3, 12];

/** Measures throughput and refusal latency when far more clients write than the cluster can serve. */
export async function runOverloads(
  suite: string,
  rows: readonly OverloadRow[],
  bench: BenchOptions,
): Promise<void> {
  for (const row of rows) {
    const scope = new TeardownScope();
    try {
      const limits = row.connectionsMax ? { httpConnectionsMax: row.connectionsMax } : {};
      const cluster = await TestCluster.start(scope, { timing: 'default', limits });
      await warmUp(buildRequests(singlePut, cluster.url), bench);
      const runs: Metrics[] = [];
      for (let run = 0; run < bench.runs; run += 1) {
        runs.push(await overloadOnce(cluster.gatewayPort, row, bench.scale));
      }
      const command = `test/soak/load-generator.ts with ${row.clients} connections`;
      bench.onResults({ suite, row: row.name, side: 'gossip-raft', command, runs });
    } finally {
      await scope.end();
    }
  }
}

async function overloadOnce(port: number, row: OverloadRow, scale: number): Promise<Metrics> {
  const load = { port, bodyBytes: valueBytes, rate: undefined };
  const normal = await generateLoad({
    ...load,
    clientsMax: normalClients,
    seconds: normalSeconds * scale,
  });
  const overload = await generateLoad({
    ...load,
    clientsMax: row.clients,
    seconds: overloadSeconds * scale,
    deadlineMs: row.deadlineMs,
    retryDelayMs: row.retryDelayMs,
  });
  const { accepted, failed } = overload.latenciesMs;
  const unknown = overload.responses['504 outcomeUnknown'] ?? 0;
  return {
    rate: getGoodput(overload),
    normalShare: getGoodput(overload) / getGoodput(normal),
    p50: quantile(accepted, 0.5),
    p99: quantile(accepted, 0.99),
    refused: overload.sent - (overload.responses['200'] ?? 0) - unknown,
    unknown,
    refusalP50: quantile(failed, 0.5),
    refusalP99: quantile(failed, 0.99),
    firstResponseP99: quantile(overload.latenciesMs['new connection'], 0.99),
  };
}

const getGoodput = ({ acceptedInTime, seconds }: LoadStats): number => acceptedInTime / seconds;
