import type { Cluster, Health, Histogram, Member } from './cluster-types.ts';

/** The cluster's activity between two polls. Null means that nothing was measured. */
export type Sample = {
  readonly atMs: number;
  readonly health: Health;
  /** The current term, or null if it has no leader. */
  readonly leaderTerm: number | null;
  readonly writesPerSecond: number | null;
  readonly readsPerSecond: number | null;
  readonly commitMedianMs: number | null;
  readonly commitP99Ms: number | null;
  readonly diskSyncP99Ms: number | null;
};

export type Observation = { readonly atMs: number; readonly cluster: Cluster };

/** The period that the charts cover. */
export const historyMs = 300_000;
/** Samples further apart than this are not joined, because the console was not polling. */
export const sampleGapMaxMs = 5000;

type MemberChange = readonly [before: Member, after: Member];

/** Derives rates and latencies from the servers' cumulative counters. */
export function createSample(previous: Observation | undefined, current: Observation): Sample {
  const elapsedMs = current.atMs - (previous?.atMs ?? 0);
  const changes = current.cluster.members.flatMap((after): MemberChange[] => {
    const before = previous?.cluster.members.find(({ id }) => id === after.id);
    return before === undefined || elapsedMs > sampleGapMaxMs ? [] : [[before, after]];
  });
  const listRates = (counter: 'writes' | 'reads', members: readonly MemberChange[]): number[] =>
    members.flatMap(([before, after]) => {
      if (before.totals === null || after.totals === null) return [];
      const increase = after.totals[counter] - before.totals[counter];
      // A counter decreases when its server restarts.
      return increase < 0 ? [] : [(1000 * increase) / elapsedMs];
    });
  // Every server applies every write, and one that catches up applies old ones in a burst.
  const leaderChanges = changes.filter(([, { id }]) => id === current.cluster.leader);
  const readRates = listRates('reads', changes);
  const commits = sumIncreases(changes, 'commit');
  return {
    atMs: current.atMs,
    health: current.cluster.health,
    leaderTerm: current.cluster.leader === null ? null : current.cluster.term,
    writesPerSecond: listRates('writes', leaderChanges)[0] ?? null,
    readsPerSecond: readRates.length === 0 ? null : readRates.reduce((a, b) => a + b),
    commitMedianMs: estimateQuantile(commits, 0.5),
    commitP99Ms: estimateQuantile(commits, 0.99),
    diskSyncP99Ms: estimateQuantile(sumIncreases(changes, 'disk_sync'), 0.99),
  };
}

/** Returns a histogram of the samples that all servers added between two polls. */
function sumIncreases(changes: readonly MemberChange[], name: 'commit' | 'disk_sync'): Histogram {
  let sum: Histogram = { bounds_ms: [], counts: [] };
  for (const [before, after] of changes) {
    const [earlier, later] = [before.latency?.[name], after.latency?.[name]];
    if (earlier === undefined || later === undefined) continue;
    const increases = later.counts.map((count, index) => count - (earlier.counts[index] ?? 0));
    if (increases.some(increase => increase < 0)) continue;
    const { counts } = sum;
    sum = { ...later, counts: increases.map((count, index) => count + (counts[index] ?? 0)) };
  }
  return sum;
}

/** Interpolates linearly within a bucket, like Prometheus. Returns null without samples. */
export function estimateQuantile(histogram: Histogram, quantile: number): number | null {
  const { bounds_ms: bounds, counts } = histogram;
  let rank = quantile * counts.reduce((a, b) => a + b, 0);
  for (const [index, count] of counts.entries()) {
    const lowerMs = bounds[index - 1] ?? 0;
    if (count > 0 && rank <= count) {
      return lowerMs + ((bounds[index] ?? lowerMs) - lowerMs) * (rank / count);
    }
    rank -= count;
  }
  return null;
}
