import { system } from '../../common/platform/system.ts';

export type Lock = { readonly id: string; readonly token: string };

/**
 * Renews the locks of jobs whose outcome is being reported. BullMQ stops renewing a lock when the
 * handler returns, but a report can wait for other calls or for storage.
 */
export class LockKeeper {
  readonly #periodMs: number;
  readonly #renew: (locks: readonly Lock[]) => Promise<unknown>;
  /** Maps each pending report to whether it began before the last renewal timer fired. */
  readonly #reports = new Map<Lock, boolean>();
  /** For each renewal in flight, the jobs that were reported meanwhile. */
  readonly #renewals = new Set<Set<string>>();
  #isScheduled = false;

  constructor(periodMs: number, renew: (locks: readonly Lock[]) => Promise<unknown>) {
    this.#periodMs = periodMs;
    this.#renew = renew;
  }

  async keepDuring<Result>(lock: Lock, report: Promise<Result>): Promise<Result> {
    this.#reports.set(lock, false);
    for (const reportedIds of this.#renewals) reportedIds.add(lock.id);
    this.#schedule();
    try {
      return await report;
    } finally {
      this.#reports.delete(lock);
    }
  }

  /** Returns the locks that a renewal has lost, except those whose report has overtaken it. */
  async listLost(renewal: Promise<readonly string[]>): Promise<string[]> {
    const reportedIds = new Set<string>();
    this.#renewals.add(reportedIds);
    try {
      return (await renewal).filter(id => !reportedIds.has(id));
    } finally {
      this.#renewals.delete(reportedIds);
    }
  }

  #schedule(): void {
    if (this.#isScheduled || this.#reports.size === 0) return;
    this.#isScheduled = true;
    system
      .setTimeout(async () => {
        const locks = [...this.#reports].flatMap(([lock, isOld]) => (isOld ? lock : []));
        for (const lock of this.#reports.keys()) this.#reports.set(lock, true);
        // The report's own outcome tells BullMQ about a lost lock.
        if (locks.length > 0) await this.#renew(locks).catch(() => undefined);
        this.#isScheduled = false;
        this.#schedule();
      }, this.#periodMs)
      .unref();
  }
}
