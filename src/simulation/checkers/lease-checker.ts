import { demand } from '../core/failure.ts';
import { grantedIn, type LeaseData, readDeadlines } from '../models/leases-model.ts';
import type { ModelStep } from '../models/model-log.ts';

/** Tolerance for durations rounded to milliseconds and for consecutive clock readings. */
const roundingMs = 3;

type Counted = { readonly renewals: number; mayEndAtMs: number };
type Ended = { readonly renewals: number; readonly atMs: number };

/**
 * Checks that no lease expires early, even on the fastest clock. The TTL counts from the latest of
 * the grant, the last renewal and the last acknowledged keep-alive.
 */
export class TimeJudge {
  readonly #clockDrift: number;
  readonly #counted = new Map<number, Counted>();
  /** Leases that a leader has expired. */
  readonly #ended = new Map<number, Ended>();

  constructor(clockDrift: number) {
    this.#clockDrift = clockDrift;
  }

  /**
   * Checks the lease changes of a transaction whose entry the leader appended at `appendedAtMs`.
   */
  passed({ isOfLeader, before, after }: ModelStep, appendedAtMs: number): void {
    const was = grantedIn(before);
    const is = grantedIn(after);
    for (const [lease, { renewals, ttlMs }] of is) {
      if (was.get(lease) === is.get(lease)) continue;
      const mayEndAtMs = this.#endOf(appendedAtMs, ttlMs);
      this.#counted.set(lease, { renewals, mayEndAtMs });
    }
    for (const [lease, { renewals }] of was) {
      if (is.has(lease) || !isOfLeader) continue;
      const { mayEndAtMs } = this.#counted.get(lease) ?? { mayEndAtMs: Number.POSITIVE_INFINITY };
      const earlyMs = mayEndAtMs - appendedAtMs;
      demand(earlyMs <= 0, `lease ${lease} expired ${earlyMs} ms too early`);
      this.#ended.set(lease, { renewals, atMs: appendedAtMs });
    }
    this.#checkDeadlines(after, appendedAtMs);
  }

  /** A leader elected right after this entry must not be able to end any lease early. */
  #checkDeadlines(state: ModelStep['after'], appendedAtMs: number): void {
    for (const [lease, deadlineMs] of readDeadlines(state) ?? []) {
      const endMs = this.#endOf(appendedAtMs, Math.max(0, deadlineMs - state.at.nowMs));
      const earlyMs = this.mayEndAtMs(lease) - endMs - roundingMs;
      demand(earlyMs <= 0, `the replicated deadline of lease ${lease} is ${earlyMs} ms too early`);
    }
  }

  /** Records an acknowledged keep-alive, which guarantees a full TTL from `fromMs`. */
  keptAlive(lease: number, { ttlMs, renewals }: LeaseData, fromMs: number): void {
    const mayEndAtMs = this.#endOf(fromMs, ttlMs);
    const ended = this.#ended.get(lease);
    const isPast = ended === undefined || ended.renewals !== renewals || ended.atMs >= mayEndAtMs;
    const earlyMs = mayEndAtMs - (ended?.atMs ?? mayEndAtMs);
    demand(isPast, `lease ${lease} expired ${earlyMs} ms too early after a keep-alive`);
    const counted = this.#counted.get(lease);
    if (counted?.renewals !== renewals) return;
    counted.mayEndAtMs = Math.max(counted.mayEndAtMs, mayEndAtMs);
  }

  /** Returns the earliest time at which the lease may expire, given the keep-alives so far. */
  mayEndAtMs(lease: number): number {
    return this.#counted.get(lease)?.mayEndAtMs ?? 0;
  }

  /** Returns when a TTL that starts at `fromMs` elapses on the fastest allowed clock. */
  #endOf(fromMs: number, ttlMs: number): number {
    return fromMs + ttlMs / (1 + this.#clockDrift) - roundingMs;
  }
}
