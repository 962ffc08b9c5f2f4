import type { QuotaUsage } from '../../machines/contract/draft.ts';
import type { Transaction } from '../../machines/runtime/transaction.ts';
import { mixSeed, Random } from './random.ts';

const quotaBytes = 64_000;
const roomyBytes = 1000;
/** Claims stop at twice this quota, and outcomes at three times. The usages lie around those limits. */
const usagesBytes = [roomyBytes, roomyBytes, 70_000, 124_000, 140_000, 180_000, 191_000] as const;
const entriesPerPhase = 12;

const touchesJobs = ({ success, failure }: Transaction): boolean =>
  [...success, ...failure].some(({ op }) => /^(?:jobs|bullmq|schedules)\./.test(op));

/**
 * Fills and frees the memory quota, as a function of the log index. Only transactions on jobs see
 * it filled, because the checkers of the other workloads expect no refusals.
 */
export class QuotaScript {
  readonly #seed: number;
  #endIndex = Number.POSITIVE_INFINITY;

  constructor(seed: number) {
    this.#seed = seed;
  }

  readonly getUsage = (index: number, transaction?: Transaction): QuotaUsage => {
    const isRoomy = index >= this.#endIndex || (transaction && !touchesJobs(transaction));
    if (isRoomy) return { usedBytes: roomyBytes, quotaBytes };
    const phase = Math.floor(index / entriesPerPhase);
    return { usedBytes: new Random(mixSeed(this.#seed, 59, phase)).pick(usagesBytes), quotaBytes };
  };

  /** Frees the quota from an index on. No server may have applied that entry yet. */
  endAt(index: number): void {
    this.#endIndex = index;
  }
}
