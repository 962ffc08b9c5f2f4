import type { ConditionReport } from '../../common/conditions/condition.ts';
import { OverloadDetector } from '../../common/resource-usage.ts';
import { FairQueue } from '../../common/scheduling/fair-queue.ts';
import { etcdError } from '../wire/errors.ts';

export type PasswordQueueLimits = { readonly waitingMax: number; readonly waitMaxMs: number };

type Waiter = {
  readonly deadlineMs: number;
  start(): void;
  reject(error: Error): void;
};

/**
 * Runs password hashes one at a time, because scrypt shares Node's thread pool with the log's
 * writes. Senders take turns, so that one sender's flood does not lock out the others.
 */
export class PasswordQueue {
  readonly #limits: PasswordQueueLimits;
  readonly #overload = new OverloadDetector();
  readonly #waiting = new FairQueue(() => new Set<Waiter>());
  #waitingCount = 0;
  #isBusy = false;

  constructor(limits: PasswordQueueLimits) {
    this.#limits = limits;
  }

  /** Rejects with `too many requests`, without calling `work`, if a limit is exceeded. */
  async run<Result>(sender: string, work: () => Promise<Result>): Promise<Result> {
    if (this.#isBusy) await this.#waitForTurn(sender);
    this.#isBusy = true;
    try {
      return await work();
    } finally {
      this.#startNext();
    }
  }

  listConditions(server: string): ConditionReport[] {
    return this.#overload.report(`the password check of ${server}`);
  }

  #waitForTurn(sender: string): Promise<void> {
    return new Promise((start, reject) => {
      const deadlineMs = performance.now() + this.#limits.waitMaxMs;
      const waiters = this.#waiting.open(sender).add({ deadlineMs, start, reject });
      this.#waitingCount += 1;
      if (this.#waitingCount > this.#limits.waitingMax) this.#shed(waiters);
    });
  }

  /** Refuses the newest waiter of the sender that has the most. */
  #shed(waiters: Set<Waiter>): void {
    let longest = waiters;
    for (const other of this.#waiting.queues.values())
      if (other.size > longest.size) longest = other;
    const newest = [...longest].pop() as Waiter;
    longest.delete(newest);
    this.#waitingCount -= 1;
    this.#refuse(newest, `${this.#limits.waitingMax} password checks are waiting`);
  }

  #startNext(): void {
    for (let waiters = this.#waiting.first; waiters; waiters = this.#waiting.first) {
      const waiter = waiters.values().next().value as Waiter;
      waiters.delete(waiter);
      this.#waitingCount -= 1;
      this.#waiting.charge();
      if (performance.now() < waiter.deadlineMs) {
        waiter.start();
        return;
      }
      this.#refuse(waiter, `the password check waited for ${this.#limits.waitMaxMs} ms`);
    }
    this.#isBusy = false;
  }

  #refuse(waiter: Waiter, problem: string): void {
    this.#overload.recordRejection();
    const detail = `${problem}; retry later, or use a token as the password`;
    waiter.reject(etcdError('tooManyRequests', detail));
  }
}
