import type { TokenUse } from '../../host/auth/propose-record.ts';
import { authLimits } from '../../machines/auth/state.ts';

/** A server reports each token at most once in this period, which is thus the precision. */
export const tokenUsePeriodMs = 5 * 60_000;
/** Minimum time between two reports of a server, each of which is a log entry. */
const reportIntervalMs = 10_000;

/** Collects the tokens that one server has verified, and reports them in batches. */
export class TokenUseTracker {
  readonly #now: () => number;
  readonly #report: (uses: readonly TokenUse[]) => Promise<boolean>;
  readonly #seenInPeriod = new Set<string>();
  /** The unreported uses, with their monotonic time. The token table bounds the size. */
  readonly #pending = new Map<string, number>();
  #periodStartMs = Number.NEGATIVE_INFINITY;
  #reportedAtMs = Number.NEGATIVE_INFINITY;
  #isReporting = false;

  /** `report` resolves with whether the uses were stored. It must not reject. */
  constructor(now: () => number, report: (uses: readonly TokenUse[]) => Promise<boolean>) {
    this.#now = now;
    this.#report = report;
  }

  record(id: string): void {
    if (this.#seenInPeriod.has(id)) return;
    this.#seenInPeriod.add(id);
    if (this.#pending.size < authLimits.tokens || this.#pending.has(id))
      this.#pending.set(id, this.#now());
  }

  /** Call it about once a second. Uses that could not be stored are reported again. */
  async poll(): Promise<void> {
    const nowMs = this.#now();
    if (nowMs - this.#periodStartMs >= tokenUsePeriodMs) {
      this.#periodStartMs = nowMs;
      this.#seenInPeriod.clear();
    }
    const isDue = nowMs - this.#reportedAtMs >= reportIntervalMs;
    if (this.#pending.size === 0 || this.#isReporting || !isDue) return;
    const batch = [...this.#pending].slice(0, authLimits.tokenUsesPerEntry);
    this.#isReporting = true;
    const uses = batch.map(([id, atMs]) => ({ id, ageMs: Math.round(nowMs - atMs) }));
    const isStored = await this.#report(uses);
    this.#isReporting = false;
    if (!isStored) return;
    this.#reportedAtMs = nowMs;
    for (const [id, atMs] of batch) if (this.#pending.get(id) === atMs) this.#pending.delete(id);
  }
}
