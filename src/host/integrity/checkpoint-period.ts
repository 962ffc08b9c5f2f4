import { periodExponentMax } from './hash-report.ts';

/*
 * Servers hash their state at common log indexes without writing to the log. Time is divided into
 * periods, and the first entry whose timestamp falls into a new period is a checkpoint. The last
 * entry of a log that has not grown for a period is one too. Periods are powers of two, so servers
 * that briefly use different periods still share the checkpoints of the longer one.
 */

/** The period is at least this many times the cost of a hash, which limits it to 0.5% of a core. */
const periodPerCost = 200;
/** The same factor while a server waits for its first comparison. */
const hurriedPeriodPerCost = 4;
/** Gossip takes longer in a large cluster, so the period grows in proportion beyond this size. */
const membersPerMinPeriod = 16;

/** Returns the exponent of the shortest period, in milliseconds, that the cluster can afford. */
export function choosePeriodExponent({
  periodMinMs,
  costMs,
  memberCount,
  isHurried,
}: {
  readonly periodMinMs: number;
  /** The time that one hash takes. */
  readonly costMs: number;
  readonly memberCount: number;
  readonly isHurried: boolean;
}): number {
  const periodMs = Math.max(
    periodMinMs * Math.max(1, memberCount / membersPerMinPeriod),
    costMs * (isHurried ? hurriedPeriodPerCost : periodPerCost),
  );
  return Math.min(periodExponentMax, Math.ceil(Math.log2(periodMs)));
}

/** Whether the timestamps of two consecutive commands fall into different periods. */
export const startsPeriod = (previousWallMs: number, wallMs: number, periodMs: number): boolean =>
  Math.floor(wallMs / periodMs) !== Math.floor(previousWallMs / periodMs);
