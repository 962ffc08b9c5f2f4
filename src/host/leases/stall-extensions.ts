import { recoveredAtMs, renewalGraceMs, type Stall } from '../time/stall-monitor.ts';

/** Maximum number of stalls that are remembered. The oldest is dropped first. */
const stallsMax = 100;

/** A lease's deadline on the leader's monotonic clock. */
export type LeaseDeadline = {
  deadlineMs: number;
  /** Stalls that ended by this time are included in the deadline, or precede the last renewal. */
  countedUntilMs: number;
  /** Whether the lease has received `renewalGraceMs` since the last renewal. */
  hasUsedGrace: boolean;
};

/**
 * Extends the leases whose renewals may have waited behind a stall, by at most the length of that
 * stall. A lease is extended only when it comes due, so a stall costs no scan of all leases.
 */
export class StallExtensions {
  #stalls: readonly Stall[] = [];

  /** `firstDeadlineMs` is the earliest deadline of any lease. */
  record(stall: Stall, firstDeadlineMs = Number.POSITIVE_INFINITY): void {
    const relevantStalls = this.#stalls.filter(older => recoveredAtMs(older) > firstDeadlineMs);
    this.#stalls = [...relevantStalls, stall].slice(-stallsMax);
  }

  /** Moves the deadline past the stalls that it does not include yet. */
  extend(lease: LeaseDeadline, ttlMs: number): void {
    if ((this.#stalls.at(-1)?.endMs ?? lease.countedUntilMs) <= lease.countedUntilMs) return;
    for (const stall of this.#stalls) {
      if (stall.endMs <= lease.countedUntilMs) continue;
      lease.countedUntilMs = stall.endMs;
      // A lease that was already overdue has lost no renewal. Extending it would let a mass expiry
      // that stalls the leader postpone itself.
      if (lease.deadlineMs < stall.startMs - renewalGraceMs) continue;
      // The grace is given once per renewal, or frequent stalls would keep a dead holder's lease.
      const graceEndsAtMs = lease.hasUsedGrace ? 0 : stall.endMs + renewalGraceMs;
      const shiftedMs = Math.max(lease.deadlineMs + stall.endMs - stall.startMs, graceEndsAtMs);
      const deadlineMs = Math.min(shiftedMs, recoveredAtMs(stall), stall.endMs + ttlMs);
      if (deadlineMs <= lease.deadlineMs) continue;
      lease.hasUsedGrace ||= deadlineMs === graceEndsAtMs;
      lease.deadlineMs = deadlineMs;
    }
  }
}
