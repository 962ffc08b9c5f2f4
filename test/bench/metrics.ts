import { percentile } from '../../src/cli/tools/evaluation/trial-result.ts';

/** The metrics that a report can show, with their column titles and decimal places. */
export const metricFormats = {
  rate: { title: 'requests/s', digits: 0 },
  p50: { title: 'median, ms', digits: 2 },
  p90: { title: 'p90, ms', digits: 2 },
  p99: { title: 'p99, ms', digits: 2 },
  p999: { title: 'p99.9, ms', digits: 2 },
  max: { title: 'max, ms', digits: 1 },
  leaderCpu: { title: 'leader CPU, µs', digits: 0 },
  followerCpu: { title: 'CPU per follower, µs', digits: 0 },
  clientServerCpu: { title: 'gateway CPU, µs', digits: 0 },
  cpu: { title: 'total CPU, µs', digits: 0 },
  memory: { title: 'max server memory, MiB', digits: 0 },
  clientServerMemory: { title: 'gateway memory, MiB', digits: 0 },
  syncs: { title: 'log fsyncs per server', digits: 3 },
  entriesPerSync: { title: 'entries per fsync', digits: 1 },
  commandsPerMessage: { title: 'writes per message to the leader', digits: 1 },
  messages: { title: 'peer messages', digits: 2 },
  leaderBytes: { title: 'leader to peers, KiB', digits: 2 },
  ceiling: { title: 'generator limit, requests/s', digits: 0 },
  floor: { title: 'generator median, ms', digits: 2 },
  acknowledged: { title: 'acknowledged', digits: 0 },
  refused: { title: 'refused', digits: 0 },
  unknown: { title: 'unknown outcome', digits: 0 },
  lost: { title: 'lost', digits: 0 },
  doubled: { title: 'duplicated', digits: 0 },
  phantoms: { title: 'phantoms', digits: 0 },
  normalShare: { title: 'fraction of the rate with 64 clients', digits: 2 },
  refusalP50: { title: 'refusal median, ms', digits: 0 },
  refusalP99: { title: 'refusal p99, ms', digits: 0 },
  firstResponseP99: { title: 'connect and first response p99, ms', digits: 0 },
  restart: { title: 'restart to first read, s', digits: 2 },
  restartCpu: { title: 'restart CPU per server, s', digits: 2 },
  expiry: { title: 'deadline to last expiry, s', digits: 2 },
  expiryCpu: { title: 'expiry CPU per server, s', digits: 2 },
  elections: { title: 'elections', digits: 0 },
  pause: { title: 'max event-loop stall, ms', digits: 0 },
  usualPause: { title: 'p99 event-loop stall, ms', digits: 1 },
  firstRate: { title: 'first 10,000 puts, requests/s', digits: 0 },
  firstShare: { title: 'fraction of warm rate', digits: 2 },
  idleCpu: { title: 'idle CPU per server, % of a core', digits: 1 },
  leaderIdleCpu: { title: 'idle CPU of the leader, % of a core', digits: 1 },
  servers: { title: 'servers', digits: 0 },
  firstWrite: { title: 'start to first write, s', digits: 1 },
  converged: { title: 'start to convergence, s', digits: 1 },
  startCpu: { title: 'CPU per server until convergence, s', digits: 2 },
  idleSeconds: { title: 'idle period, s', digits: 0 },
  followerHeartbeats: { title: 'heartbeats per follower per s', digits: 1 },
  followerMessages: { title: 'other messages per follower per s', digits: 1 },
  copies: { title: 'copies of an entry sent by the leader', digits: 1 },
  eventRate: { title: 'events/s', digits: 0 },
  catchUp: { title: 'catch-up of a wiped server, s', digits: 2 },
} as const satisfies Readonly<Record<string, { readonly title: string; readonly digits: number }>>;

export type MetricName = keyof typeof metricFormats;
export type Metrics = Readonly<Partial<Record<MetricName, number>>>;

/** Makes the metrics the details of a sample, and one of them its value. */
export const toSample = (metrics: Metrics, main: MetricName) => ({
  value: metrics[main] ?? Number.NaN,
  cpuUs: metrics.cpu ?? Number.NaN,
  details: metrics,
});

/** The metrics of one system in one row. */
export type Series = {
  readonly row: string;
  readonly side: string;
  readonly turns: readonly Metrics[];
};

/** Returns a metric's value from each turn that measured it. */
export const metricValues = ({ turns }: Series, name: MetricName): readonly number[] =>
  turns.flatMap(turn => {
    const value = turn[name];
    return value === undefined || !Number.isFinite(value) ? [] : [value];
  });

/** Returns a percentile in milliseconds, or NaN if there are too few samples for it. */
const percentileMs = (sorted: Float64Array, percent: number): number =>
  sorted.length * (1 - percent / 100) >= 1 ? percentile(sorted, percent) / 1000 : Number.NaN;

/** Converts latencies in microseconds, sorted ascending, to percentiles in milliseconds. */
export const summarizeLatencies = (sorted: Float64Array): Metrics => ({
  p50: percentileMs(sorted, 50),
  p90: percentileMs(sorted, 90),
  p99: percentileMs(sorted, 99),
  p999: percentileMs(sorted, 99.9),
  max: (sorted.at(-1) ?? Number.NaN) / 1000,
});
