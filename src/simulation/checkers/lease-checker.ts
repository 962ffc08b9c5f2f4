import { assertInvariant } from '../core/failure.ts';
import { getLeases, type LeaseData, readDeadlines } from '../models/keys/leases-model.ts';
import type { ModelStep } from '../models/model-log.ts';

/** Tolerance for durations rounded to milliseconds and for consecutive clock readings. */
const roundingToleranceMs = 3;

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
      const tooEarlyByMs = earliestExpiryMs - appendedAtMs;
      assertInvariant(tooEarlyByMs <= 0, `lease ${lease} expired ${tooEarlyByMs} ms too early`);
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
      const replicatedExpiryMs = this.#earliestExpiry(
        appendedAtMs,
        Math.max(0, deadlineMs - state.at.nowMs),
      );
      const tooEarlyByMs = this.earliestExpiryMs(lease) - replicatedExpiryMs - roundingToleranceMs;
      assertInvariant(
        tooEarlyByMs <= 0,
        `the replicated deadline of lease ${lease} is ${tooEarlyByMs} ms too early`,
      );
    }
  }

  /** Records an acknowledged keep-alive, which guarantees a full TTL from `fromMs`. */
  checkKeepAlive(lease: number, { ttlMs, renewals }: LeaseData, fromMs: number): void {
    const earliestExpiryMs = this.#earliestExpiry(fromMs, ttlMs);
    const expiredLease = this.#expiredLeases.get(lease);
    const isValid =
      expiredLease === undefined ||
      expiredLease.renewals !== renewals ||
      expiredLease.atMs >= earliestExpiryMs;
    const tooEarlyByMs = earliestExpiryMs - (expiredLease?.atMs ?? earliestExpiryMs);
    assertInvariant(
      isValid,
      `lease ${lease} expired ${tooEarlyByMs} ms too early after a keep-alive`,
    );
    const trackedLease = this.#trackedLeases.get(lease);
    if (trackedLease?.renewals !== renewals) return;
    trackedLease.earliestExpiryMs = Math.max(trackedLease.earliestExpiryMs, earliestExpiryMs);
  }

  /** Whether a leader has let the lease expire. */
  hasExpired(lease: number): boolean {
    return this.#expiredLeases.has(lease);
  }

  /** Returns the earliest time at which the lease may expire, given the keep-alives so far. */
  earliestExpiryMs(lease: number): number {
    return this.#trackedLeases.get(lease)?.earliestExpiryMs ?? 0;
  }

  /** Returns when a TTL that starts at `fromMs` elapses on the fastest allowed clock. */
  #earliestExpiry(fromMs: number, ttlMs: number): number {
    return fromMs + ttlMs / (1 + this.#clockDrift) - roundingToleranceMs;
  }
}
