import { assertInvariant } from '../core/failure.ts';
import { getLeases, type LeaseData, readDeadlines } from '../models/leases-model.ts';
import type { ModelStep } from '../models/model-log.ts';

/** Tolerance for durations rounded to milliseconds and for consecutive clock readings. */
const roundingMs = 3;

type TrackedLease = { readonly renewals: number; earliestExpiryMs: number };
type ExpiredLease = { readonly renewals: number; readonly atMs: number };

/**
 * Checks that no lease expires early, even on the fastest clock. The TTL counts from the latest of
 * the grant, the last renewal and the last acknowledged keep-alive.
 */
export class LeaseChecker {
  readonly #clockDrift: number;
  readonly #trackedLeases = new Map<number, TrackedLease>();
  /** Leases that a leader has expired. */
  readonly #expiredLeases = new Map<number, ExpiredLease>();

  constructor(clockDrift: number) {
    this.#clockDrift = clockDrift;
  }

  /**
   * Checks the lease changes of a transaction whose entry the leader appended at `appendedAtMs`.
   */
  checkTransaction({ isLeaderTick, before, after }: ModelStep, appendedAtMs: number): void {
    const leasesBefore = getLeases(before);
    const leasesAfter = getLeases(after);
    for (const [lease, { renewals, ttlMs }] of leasesAfter) {
      if (leasesBefore.get(lease) === leasesAfter.get(lease)) continue;
      const earliestExpiryMs = this.#earliestExpiry(appendedAtMs, ttlMs);
      this.#trackedLeases.set(lease, { renewals, earliestExpiryMs });
    }
    for (const [lease, { renewals }] of leasesBefore) {
      if (leasesAfter.has(lease) || !isLeaderTick) continue;
      const { earliestExpiryMs } = this.#trackedLeases.get(lease) ?? {
        earliestExpiryMs: Number.POSITIVE_INFINITY,
      };
      const earlyMs = earliestExpiryMs - appendedAtMs;
      assertInvariant(earlyMs <= 0, `lease ${lease} expired ${earlyMs} ms too early`);
      this.#expiredLeases.set(lease, { renewals, atMs: appendedAtMs });
    }
    this.#checkDeadlines(after, appendedAtMs);
  }

  /**
   * Checks that no replicated lease deadline is earlier than the expiry promised to its holder.
   * Otherwise a newly elected leader could expire the lease too soon.
   */
  #checkDeadlines(state: ModelStep['after'], appendedAtMs: number): void {
    for (const [lease, deadlineMs] of readDeadlines(state) ?? []) {
      const endMs = this.#earliestExpiry(appendedAtMs, Math.max(0, deadlineMs - state.at.nowMs));
      const earlyMs = this.earliestExpiryMs(lease) - endMs - roundingMs;
      assertInvariant(
        earlyMs <= 0,
        `the replicated deadline of lease ${lease} is ${earlyMs} ms too early`,
      );
    }
  }

  /** Records an acknowledged keep-alive, which guarantees a full TTL from `fromMs`. */
  checkKeepAlive(lease: number, { ttlMs, renewals }: LeaseData, fromMs: number): void {
    const earliestExpiryMs = this.#earliestExpiry(fromMs, ttlMs);
    const expired = this.#expiredLeases.get(lease);
    const isValid =
      expired === undefined || expired.renewals !== renewals || expired.atMs >= earliestExpiryMs;
    const earlyMs = earliestExpiryMs - (expired?.atMs ?? earliestExpiryMs);
    assertInvariant(isValid, `lease ${lease} expired ${earlyMs} ms too early after a keep-alive`);
    const tracked = this.#trackedLeases.get(lease);
    if (tracked?.renewals !== renewals) return;
    tracked.earliestExpiryMs = Math.max(tracked.earliestExpiryMs, earliestExpiryMs);
  }

  /** Returns the earliest time at which the lease may expire, given the keep-alives so far. */
  earliestExpiryMs(lease: number): number {
    return this.#trackedLeases.get(lease)?.earliestExpiryMs ?? 0;
  }

  /** Returns when a TTL that starts at `fromMs` elapses on the fastest allowed clock. */
  #earliestExpiry(fromMs: number, ttlMs: number): number {
    return fromMs + ttlMs / (1 + this.#clockDrift) - roundingMs;
  }
}
