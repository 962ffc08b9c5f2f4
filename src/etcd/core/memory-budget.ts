import { mebibyte } from '../../common/types.ts';
import { etcdError } from '../wire/errors.ts';

/** Limit on the requests and responses that one member holds for all its etcd clients. */
export const bufferedMaxBytes = 512 * mebibyte;

/** A call this small, such as a deletion or a keep-alive, may exceed the budget by `spareFraction`. */
const smallCallMaxBytes = 4096;
const spareFraction = 1 / 16;

export type MemoryBudget = { usedBytes: number; readonly maxBytes: number; onRefused?(): void };

/** One call's share of the member's memory budget. */
export class Reservation {
  readonly #budget: MemoryBudget;
  #bytes = 0;
  #isClosed = false;

  constructor(budget: MemoryBudget) {
    this.#budget = budget;
  }

  /** Throws if the budget is used up or the call has ended, which stops the work for it. */
  reserve(bytes: number): void {
    const budget = this.#budget;
    if (this.#isClosed) throw etcdError('timedOut', 'the call has ended');
    const spareBytes =
      this.#bytes + bytes > smallCallMaxBytes ? 0 : spareFraction * budget.maxBytes;
    if (budget.usedBytes + bytes > budget.maxBytes + spareBytes) {
      budget.onRefused?.();
      const limit = `${budget.maxBytes / mebibyte} MiB`;
      throw etcdError('tooManyRequests', `requests and responses exceed ${limit}; read in pages`);
    }
    budget.usedBytes += bytes;
    this.#bytes += bytes;
  }

  release(bytes: number): void {
    if (this.#isClosed) return;
    this.#budget.usedBytes -= bytes;
    this.#bytes -= bytes;
  }

  close(): void {
    this.release(this.#bytes);
    this.#isClosed = true;
  }
}
