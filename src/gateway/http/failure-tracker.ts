import type { Problem } from '../../api/core/problem.ts';
import type { ConditionReport } from '../../common/conditions/condition.ts';

/** Longer than a leader change, which is not a lasting failure. */
const lastingMs = 10_000;
/** A streak is forgotten this long after its last failure. It exceeds the default request deadline. */
const expiryMs = 15_000;
const failuresMin = 3;

type Streak = { readonly firstAtMs: number; lastAtMs: number; count: number; problem: Problem };

/**
 * Notices that all requests to a route fail, whatever the cause, so that health is not GREEN during
 * a failure for which no specific condition exists.
 */
export class FailureTracker {
  /** The failures since the last success, by method and route. */
  readonly #streaks = new Map<string, Streak>();
  readonly #now: () => number;

  constructor(now: () => number = () => performance.now()) {
    this.#now = now;
  }

  observe(method: string, route: string, problem: Problem | undefined): void {
    if (problem === undefined) {
      if (this.#streaks.size > 0) this.#streaks.delete(`${method} ${route}`);
      return;
    }
    // The caller's mistakes say nothing about the cluster, and /readyz only repeats its health.
    if (problem.status < 500 || route === '/readyz') return;
    const key = `${method} ${route}`;
    const nowMs = this.#now();
    const streak = this.#streaks.get(key);
    if (streak === undefined || nowMs - streak.lastAtMs > expiryMs) {
      this.#streaks.set(key, { firstAtMs: nowMs, lastAtMs: nowMs, count: 1, problem });
    } else {
      Object.assign(streak, { lastAtMs: nowMs, count: streak.count + 1, problem });
    }
  }

  /** Reports one condition per error code. It omits the errors' details, which may name user data. */
  listConditions(): ConditionReport[] {
    const nowMs = this.#now();
    const reports = new Map<string, ConditionReport>();
    for (const [key, { firstAtMs, lastAtMs, count, problem }] of this.#streaks) {
      if (nowMs - lastAtMs > expiryMs) this.#streaks.delete(key);
      else if (count >= failuresMin && lastAtMs - firstAtMs >= lastingMs) {
        const seconds = Math.round((lastAtMs - firstAtMs) / 1000);
        const cause = `${key} has failed for ${seconds} s at this gateway, last with ${problem.code}`;
        reports.set(problem.code, { code: 'requestsFailing', cause });
      }
    }
    return [...reports.values()];
  }
}
