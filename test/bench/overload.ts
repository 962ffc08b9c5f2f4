import type { LoadStats } from '../soak/load-generator.ts';
import { generateLoad, quantile } from '../soak/load-thread.ts';
import { type BenchOptions, type OwnSystem, startWarmCluster } from './bursts.ts';
import { type Group, onceSchedule } from './comparison/row.ts';
import { type Metrics, toSample } from './metrics.ts';
import type { OverloadRow } from './suites.ts';
import { valueBytes } from './target.ts';

const normalClients = 64;
const [normalSeconds, overloadSeconds] = [3, 12];

/** Measures throughput and refusal latency when far more clients write than the cluster can serve. */
export function createOverloadGroup(row: OverloadRow, bench: BenchOptions): Group<OwnSystem> {
  const limits = row.connectionsMax ? { httpConnectionsMax: row.connectionsMax } : {};
  return {
    start: async scope => [await startWarmCluster(scope, bench, limits)],
    rows: [
      {
        name: row.name,
        unit: 'per second',
        schedule: onceSchedule,
        prepare:
          ({ cluster }) =>
          async () =>
            toSample(await overloadOnce(cluster.gatewayPort, row, bench.scale), 'rate'),
      },
    ],
  };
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
