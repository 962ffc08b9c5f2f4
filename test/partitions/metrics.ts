import type { StatusSample } from './observation.ts';
import type { ServerStatus } from './systems.ts';

/**
 * The effect of a partition on one system. Timestamps are relative to the start of the partition.
 */
export type PartitionMetrics = {
  /** Periods without an acknowledged write during the partition. */
  readonly gaps: readonly Gap[];
  /** Pairs of a second and its acknowledged writes, from shortly before the partition until after it. */
  readonly writesBySecond: readonly (readonly [number, number])[];
  /** For each server's client, from the first leader's on: its longest gap, and the fate of its lock. */
  readonly clients: readonly { readonly gapMs: number; readonly hasLostLock: boolean }[];
  readonly newLeaders: readonly LeaderChange[];
  readonly terms: number;
  /** Time from healing until all servers follow a stable leader, or undefined on timeout. */
  readonly recoveryMs: number | undefined;
};
export type Gap = { readonly atMs: number; readonly lengthMs: number };
type LeaderChange = { readonly atMs: number; readonly id: string; readonly term: number };
/** The start and end of a partition. */
export type PartitionWindow = { readonly partitionedAtMs: number; readonly healedAtMs: number };

/** Shorter gaps are ignored, because they also occur on a busy machine without a partition. */
const gapMinMs = 500;

export function findWriteGaps(
  acknowledgedAtMs: readonly number[],
  { partitionedAtMs, healedAtMs }: PartitionWindow,
): Gap[] {
  const within = acknowledgedAtMs.filter(atMs => atMs > partitionedAtMs && atMs < healedAtMs);
  const gapStarts = [partitionedAtMs, ...within];
  return gapStarts
    .map((beginMs, index) => ({
      ...{ atMs: beginMs - partitionedAtMs, lengthMs: (within[index] ?? healedAtMs) - beginMs },
    }))
    .filter(({ lengthMs }) => lengthMs >= gapMinMs);
}

/** A scenario observes the cluster for at least this long before and after its partition. */
const marginSeconds = 3;

export function countWritesBySecond(
  acknowledgedAtMs: readonly number[],
  { partitionedAtMs, healedAtMs }: PartitionWindow,
): [number, number][] {
  const toSecond = (atMs: number): number => Math.floor((atMs - partitionedAtMs) / 1000);
  const seconds = acknowledgedAtMs.map(toSecond);
  return Array.from({ length: toSecond(healedAtMs) + 2 * marginSeconds }, (_, index) => {
    const second = index - marginSeconds;
    return [second, seconds.filter(other => other === second).length];
  });
}

export function findLeaderChanges(
  samples: readonly StatusSample[],
  { partitionedAtMs }: PartitionWindow,
): Pick<PartitionMetrics, 'newLeaders' | 'terms'> {
  const statuses = samples.flatMap(sample =>
    sample.statuses.map(status => ({ ...status, ...sample })),
  );
  const termBefore = highest(
    statuses.filter(({ atMs }) => atMs <= partitionedAtMs).map(({ term }) => term),
  );
  const leaders = statuses.filter(({ isLeader, term }) => isLeader && term > termBefore);
  return {
    newLeaders: leaders
      .filter(({ term }, index) => leaders.findIndex(status => status.term === term) === index)
      .map(({ atMs, id, term }) => ({ atMs: atMs - partitionedAtMs, id, term })),
    terms: highest(statuses.map(({ term }) => term)) - termBefore,
  };
}

/**
 * Returns the time since which all servers have followed one leader and have had every entry
 * applied before the partition healed. Returns undefined if they have not recovered.
 */
export function recoveredSince(
  samples: readonly StatusSample[],
  count: number,
  healedAtMs: number,
): number | undefined {
  const samplesBeforeHeal = samples.filter(({ atMs }) => atMs <= healedAtMs);
  const appliedIndex = highest(
    samplesBeforeHeal.flatMap(({ statuses }) => statuses.map(status => status.appliedIndex)),
  );
  const isRecovered = ({ statuses }: StatusSample): boolean =>
    agreedLeader(statuses, count) !== undefined &&
    statuses.every(status => status.appliedIndex >= appliedIndex);
  // Ignore samples in which a server did not respond in time.
  const samplesAfterHeal = samples
    .slice(samplesBeforeHeal.length)
    .filter(({ statuses }) => statuses.length === count);
  const lastUnhealthy = samplesAfterHeal.findLastIndex(sample => !isRecovered(sample));
  return lastUnhealthy === -1
    ? samplesAfterHeal[0] && healedAtMs
    : samplesAfterHeal[lastUnhealthy + 1]?.atMs;
}

/** Returns the leader if all servers agree on it. */
export function agreedLeader(statuses: readonly ServerStatus[], count: number): string | undefined {
  const [first] = statuses;
  const isAgreed = statuses.every(
    ({ term, leader }) => leader !== undefined && leader === first?.leader && term === first.term,
  );
  return isAgreed && statuses.length === count
    ? statuses.find(({ isLeader }) => isLeader)?.id
    : undefined;
}

const highest = (numbers: readonly number[]): number =>
  numbers.reduce((max, number) => Math.max(max, number), 0);
