import { DeadlineHeap } from '../../common/collections/deadline-heap.ts';
import type { PersistentMap } from '../../common/collections/persistent-map.ts';
import type { LogIndex } from '../../consensus/state/types.ts';
import { getState } from '../../machines/contract/draft.ts';
import {
  type Lease,
  type LeasesState,
  leaseKey,
  leasesSlot,
  parseLeaseKey,
  readDeadlineMs,
} from '../../machines/leases/lease-table.ts';
import { encodeCommand } from '../../machines/runtime/command.ts';
import type { HostContext } from '../core/host-context.ts';
import { type Stall, StallMonitor } from '../time/stall-monitor.ts';
import { adjustExpiryBatchSize, leasesPerExpiryMin } from './expiry-batch-size.ts';
import { LeaseCheckpointer } from './lease-checkpointer.ts';
import { type LeaseDeadline, StallExtensions } from './stall-extensions.ts';
import { UnappliedEnds } from './unapplied-ends.ts';

/** Delay before retrying a rejected proposal. */
const retryDelayMs = 100;
/** Node.js timers overflow after about 24 days, so longer waits are split into days. */
const timerDelayMaxMs = 24 * 60 * 60 * 1000;
/**
 * Stalls are measured to within this fraction of the time until the next deadline, so that distant
 * deadlines need few wake-ups.
 */
const stallResolution = 0.1;
const stallResolutionMinMs = 50;
/** After a leader change, holders have at least this long (at most their TTL) to renew. */
const electionGraceMs = 1000;

/** The heap is rebuilt when its stale deadlines outnumber the live ones by more than this. */
const staleDeadlinesMax = 1000;

/** Maximum number of deadlines, including stale ones, that one update takes from the heap. */
export const deadlinesPerUpdateMax = 5000;

/** Maximum number of inherited leases that a new leader starts to track in one step. */
export const leasesPerTakeoverStepMax = 2000;

/** The leases at the start of a term, while some of them are not tracked yet. */
type Takeover = {
  readonly state: LeasesState;
  readonly logTimeMs: number;
  /** The monotonic time from which their deadlines count, however late they are tracked. */
  readonly startedAtMs: number;
  readonly remaining: Iterator<readonly [string, Lease]>;
  cancelStep: (() => void) | undefined;
};

type TrackedLease = LeaseDeadline & {
  readonly lease: Lease;
  /** The deadline under which the lease is in the heap, or undefined if it is not in the heap. */
  queuedAtMs: number | undefined;
};
/** `ttlMs` is 0 if the lease has ended or its expiry has been proposed. */
export type KeepAliveResult = { readonly lease: number; readonly ttlMs: number };

/**
 * On the leader, tracks lease deadlines on the monotonic clock and proposes expiries. A lease ends
 * only when that entry is applied.
 *
 * A lease never expires early. It has its full TTL when a grant or renewal is applied. After an
 * election it continues from its replicated deadline (see LeaseCheckpointer), or restarts if it has
 * none. A stall may extend it (see StallExtensions). A keep-alive counts from its arrival, and is
 * confirmed only if this server was still the leader after that, so any later leader starts
 * counting later.
 */
export class LeaseManager {
  readonly unappliedEnds = new UnappliedEnds();
  readonly #context: HostContext;
  readonly #trackedLeases = new Map<number, TrackedLease>();
  readonly #deadlines = new DeadlineHeap();
  readonly #checkpointer: LeaseCheckpointer;
  readonly #stalls: StallMonitor;
  readonly #extensions = new StallExtensions();
  #grantedLeases: PersistentMap<Lease> | undefined;
  #takeover: Takeover | undefined;
  /** The term in which this server is tracking deadlines, or undefined if it is not the leader. */
  #leaderTerm: number | undefined;
  #timer: { readonly atMs: number; readonly cancel: () => void } | undefined;
  /** Log index of the proposed expiry, by lease. Keep-alives for these leases are too late. */
  readonly #expiringLeases = new Map<number, LogIndex | undefined>();
  #expiryBatchSize = leasesPerExpiryMin;
  #unsubscribe = (): void => undefined;

  constructor(context: HostContext) {
    this.#context = context;
    this.#checkpointer = new LeaseCheckpointer(context);
    this.#stalls = new StallMonitor(
      context,
      stall => this.#recordStall(stall),
      () => this.#watchForStalls(),
      () => context.applyLoop.isPaused,
    );
  }

  start(): void {
    // Update whenever entries are applied. That covers winning an election too, because a new
    // leader first applies an entry of its own term.
    this.#unsubscribe = this.#context.requests.onAdvance(() => this.#update());
  }

  stop(): void {
    this.#unsubscribe();
    this.#stalls.stop();
    this.#checkpointer.reset();
    this.#endTakeover();
    this.#cancelTimer();
  }

  /** Returns the time left on a lease, or undefined on a follower or for an unknown lease. */
  remainingMs(lease: number): number | undefined {
    this.#syncWithState();
    this.#stalls.check();
    const trackedLease = this.#getExtended(lease);
    return (
      trackedLease && Math.max(0, Math.floor(trackedLease.deadlineMs - this.#context.host.now()))
    );
  }

  /**
   * Returns the log index of the entry that proposes the lease's expiry, if any. If that entry
   * never commits, the lease stays valid.
   */
  expiryIndex(lease: number): LogIndex | undefined {
    return this.#expiringLeases.get(lease);
  }

  /** True if the lease is not in the replicated state, so it has ended permanently. */
  hasEnded(lease: number): boolean {
    return !getState(this.#context.applyLoop.state.states, leasesSlot).granted.has(leaseKey(lease));
  }

  /**
   * Whether a keep-alive may pass the unapplied entries, because none can change its result. A
   * follower may already have applied one that ends the lease, and shown the lock's next holder.
   */
  canRenewEarly(leases: readonly number[]): boolean {
    this.#syncWithState();
    // The entries of earlier leaders were not recorded.
    if (this.#leaderTerm === undefined) return false;
    const { state } = this.#context.applyLoop;
    return leases.every(
      lease => !this.#expiringLeases.has(lease) && this.unappliedEnds.spares(state, lease),
    );
  }

  /** Extends each live lease to its full TTL, counted from `fromMs`. */
  keepAlive(leases: readonly number[], fromMs: number): readonly KeepAliveResult[] {
    this.#syncWithState();
    return leases.map(lease => {
      const trackedLease = this.#expiringLeases.has(lease) ? undefined : this.#find(lease);
      if (trackedLease === undefined) return { lease, ttlMs: 0 };
      const { ttlMs } = trackedLease.lease;
      // The heap keeps the old deadline. The lease is requeued when that deadline is popped.
      trackedLease.deadlineMs = Math.max(trackedLease.deadlineMs, fromMs + ttlMs);
      trackedLease.countedUntilMs = Math.max(trackedLease.countedUntilMs, fromMs);
      trackedLease.hasUsedGrace = false;
      return { lease, ttlMs };
    });
  }

  /** Makes keep-alives survive a leader change; see `LeaseCheckpointer.cover`. */
  replicate(results: readonly KeepAliveResult[]): Promise<boolean> | undefined {
    return this.#checkpointer.cover(results.filter(({ ttlMs }) => ttlMs > 0));
  }

  #update(): void {
    this.unappliedEnds.dropThrough(this.#context.applyLoop.state.appliedIndex);
    this.#stalls.check();
    this.#syncWithState();
    if (this.#leaderTerm === undefined) return;
    // Some keep-alives wait for a paused apply loop, so a live holder could lose its lease.
    if (!this.#context.applyLoop.isPaused) this.#expireDueLeases();
    this.#watchForStalls();
    this.#checkpointer.schedule(this.#firstDeadlineMs);
  }

  /** No deadline is earlier than this, including those of leases that are not tracked yet. */
  get #firstDeadlineMs(): number | undefined {
    return this.#takeover?.startedAtMs ?? this.#deadlines.first?.atMs;
  }

  #watchForStalls(): void {
    const firstDeadlineMs = this.#firstDeadlineMs;
    if (firstDeadlineMs === undefined) return;
    const intervalMs = stallResolution * (firstDeadlineMs - this.#context.host.now());
    this.#stalls.watch(Math.min(timerDelayMaxMs, Math.max(stallResolutionMinMs, intervalMs)));
  }

  /** Returns a lease whose deadline includes all stalls so far. */
  #getExtended(lease: number): TrackedLease | undefined {
    const trackedLease = this.#find(lease);
    if (trackedLease !== undefined) this.#extensions.extend(trackedLease, trackedLease.lease.ttlMs);
    return trackedLease;
  }

  #recordStall(stall: Stall): void {
    this.#extensions.record(stall, this.#firstDeadlineMs);
  }

  /**
   * Brings the tracked leases in line with the replicated state. Deadlines from an earlier term are
   * discarded first, because another leader may have extended the leases since.
   */
  #syncWithState(): void {
    const { host, applyLoop } = this.#context;
    const { role, term } = host.view();
    if (role !== 'leader' || (this.#leaderTerm !== undefined && this.#leaderTerm !== term)) {
      this.#reset();
    }
    if (role !== 'leader') return;
    const { appliedIndex, states } = applyLoop.state;
    if (this.#leaderTerm === undefined) {
      // Wait for an entry of this term: it follows all lease changes made by previous leaders.
      if (host.view().positionAt(appliedIndex as LogIndex).term !== term) return;
      this.#leaderTerm = term;
      this.#startTakeover();
    }
    const { granted: grantedLeases } = getState(states, leasesSlot);
    if (grantedLeases !== this.#grantedLeases) this.#trackChanges(grantedLeases);
  }

  #trackChanges(grantedLeases: PersistentMap<Lease>): void {
    const now = this.#context.host.now();
    for (const { key, after } of grantedLeases.differences(this.#grantedLeases ?? grantedLeases)) {
      const lease = parseLeaseKey(key);
      if (after === undefined) {
        this.#trackedLeases.delete(lease);
        this.#expiringLeases.delete(lease);
      } else this.#trackLease(lease, after, now);
    }
    this.#grantedLeases = grantedLeases;
  }

  #startTakeover(): void {
    const { host, applyLoop } = this.#context;
    const state = getState(applyLoop.state.states, leasesSlot);
    this.#grantedLeases = state.granted;
    this.#takeover = {
      state,
      logTimeMs: applyLoop.state.clock.nowMs,
      startedAtMs: host.now(),
      remaining: state.granted.entries(),
      cancelStep: undefined,
    };
    this.#continueTakeover(this.#takeover);
  }

  #continueTakeover(takeover: Takeover): void {
    for (let count = 0; count < leasesPerTakeoverStepMax; count += 1) {
      const next = takeover.remaining.next();
      if (next.done === true) {
        this.#endTakeover();
        return;
      }
      this.#find(parseLeaseKey(next.value[0]));
    }
    takeover.cancelStep = this.#context.timers.after(0, () => {
      this.#syncWithState();
      if (this.#takeover !== takeover) return;
      this.#continueTakeover(takeover);
      this.#update();
    });
  }

  #endTakeover(): void {
    this.#takeover?.cancelStep?.();
    this.#takeover = undefined;
  }

  /** Returns a live lease. If the takeover has not reached it yet, starts to track it. */
  #find(lease: number): TrackedLease | undefined {
    const trackedLease = this.#trackedLeases.get(lease);
    const takeover = this.#takeover;
    if (trackedLease !== undefined || takeover === undefined) return trackedLease;
    // A lease that was granted or renewed in this term is tracked already.
    const leaseRecord = this.#grantedLeases?.get(leaseKey(lease));
    if (leaseRecord === undefined) return undefined;
    const elapsedMs = this.#elapsedMs(takeover, lease, leaseRecord);
    return this.#trackLease(
      lease,
      leaseRecord,
      takeover.startedAtMs - elapsedMs,
      takeover.startedAtMs,
    );
  }

  /** The part of the TTL that had certainly passed at the takeover, according to the log. */
  #elapsedMs({ state, logTimeMs }: Takeover, lease: number, { ttlMs }: Lease): number {
    const deadlineMs = readDeadlineMs(state, lease);
    if (deadlineMs === undefined) return 0;
    return Math.max(0, ttlMs - Math.max(electionGraceMs, deadlineMs - logTimeMs));
  }

  /** Starts a lease's TTL at `now`. An earlier heap deadline stays, and is requeued when popped. */
  #trackLease(lease: number, leaseRecord: Lease, now: number, countedUntilMs = now): TrackedLease {
    const deadlineMs = now + leaseRecord.ttlMs;
    const { queuedAtMs } = this.#trackedLeases.get(lease) ?? {};
    const trackedLease = {
      lease: leaseRecord,
      deadlineMs,
      queuedAtMs,
      countedUntilMs,
      hasUsedGrace: false,
    };
    this.#trackedLeases.set(lease, trackedLease);
    if (queuedAtMs === undefined || queuedAtMs > deadlineMs)
      this.#queueDeadline(lease, trackedLease);
    return trackedLease;
  }

  #queueDeadline(lease: number, trackedLease: TrackedLease): void {
    // Revoked leases often have distant deadlines, which would otherwise pile up in the heap.
    if (this.#deadlines.size > 2 * this.#trackedLeases.size + staleDeadlinesMax)
      this.#rebuildHeap();
    trackedLease.queuedAtMs = trackedLease.deadlineMs;
    this.#deadlines.add({ atMs: trackedLease.deadlineMs, lease });
  }

  #rebuildHeap(): void {
    this.#deadlines.clear();
    for (const [lease, { queuedAtMs }] of this.#trackedLeases) {
      if (queuedAtMs !== undefined) this.#deadlines.add({ atMs: queuedAtMs, lease });
    }
  }

  #reset(): void {
    this.#checkpointer.reset();
    this.#stalls.stop();
    this.#leaderTerm = undefined;
    this.#grantedLeases = undefined;
    this.#endTakeover();
    this.#trackedLeases.clear();
    this.#expiringLeases.clear();
    this.#deadlines.clear();
    this.#cancelTimer();
  }

  #expireDueLeases(): void {
    // A client's write waits for the entries before it, so a mass expiry must not fill the log.
    // Applying a pending expiry triggers the next update.
    if (this.#expiringLeases.size >= leasesPerExpiryMin) return;
    const expiredLeases = this.#takeDueLeases();
    if (expiredLeases.length > 0) this.#proposeExpiry(expiredLeases);
    else this.#sleepUntil(this.#deadlines.first?.atMs);
  }

  /** Takes the leases for one expiry entry from the heap, and requeues those kept alive. */
  #takeDueLeases(): readonly { readonly lease: number; readonly renewals: number }[] {
    const now = this.#context.host.now();
    const expiredLeases: { lease: number; renewals: number }[] = [];
    for (let count = 0; count < deadlinesPerUpdateMax; count += 1) {
      const nextDeadline = this.#deadlines.first;
      if (nextDeadline === undefined) break;
      const { lease, atMs } = nextDeadline;
      const trackedLease = this.#getExtended(lease);
      const isCurrentDeadline = trackedLease?.queuedAtMs === atMs;
      const isExpired = isCurrentDeadline && trackedLease.deadlineMs <= atMs;
      if (isExpired && (atMs > now || expiredLeases.length >= this.#expiryBatchSize)) break;
      this.#deadlines.removeFirst();
      if (!isCurrentDeadline) continue;
      trackedLease.queuedAtMs = undefined;
      if (!isExpired) this.#queueDeadline(lease, trackedLease);
      else if (!this.#expiringLeases.has(lease))
        expiredLeases.push({ lease, renewals: trackedLease.lease.renewals });
    }
    return expiredLeases;
  }

  #proposeExpiry(leases: readonly { readonly lease: number; readonly renewals: number }[]): void {
    const { requests, applyLoop } = this.#context;
    const operations = [{ op: 'leases.expire', leases } as const];
    const command = { type: 'tick', idempotencyMaxBytes: undefined, operations } as const;
    for (const { lease } of leases) this.#expiringLeases.set(lease, undefined);
    requests.propose([encodeCommand(command)], result => {
      if (result.type === 'appended') {
        for (const { lease } of leases) this.#expiringLeases.set(lease, result.position.index);
        requests.appliedAt(result.position, () => {
          const entry = { leaseCount: leases.length, isSliceOver: () => applyLoop.isSliceOver() };
          this.#expiryBatchSize = adjustExpiryBatchSize(this.#expiryBatchSize, entry);
          // Recheck the leases whether or not the entry was applied.
          this.#finishExpiry(leases);
        });
      } else {
        this.#finishExpiry(leases);
        this.#sleepUntil(this.#context.host.now() + retryDelayMs);
      }
    });
  }

  /** Requeues the leases that still exist: they were renewed, or their expiry must be retried. */
  #finishExpiry(leases: readonly { readonly lease: number }[]): void {
    // Forget the ended leases first. Requeueing them could trigger a rebuild of the whole heap.
    this.#syncWithState();
    for (const { lease } of leases) {
      if (!this.#expiringLeases.delete(lease)) continue;
      const trackedLease = this.#trackedLeases.get(lease);
      if (trackedLease !== undefined && trackedLease.queuedAtMs === undefined)
        this.#queueDeadline(lease, trackedLease);
    }
  }

  #sleepUntil(atMs: number | undefined): void {
    if (this.#timer !== undefined && this.#timer.atMs === atMs) return;
    this.#cancelTimer();
    if (atMs === undefined) return;
    const { timers, host } = this.#context;
    const delayMs = Math.min(timerDelayMaxMs, Math.max(0, atMs - host.now()));
    const cancel = timers.after(delayMs, () => {
      // The monotonic clock stops during a suspend, which thus looks like a stall of no length.
      if (!host.checkClock()) this.#recordStall({ startMs: host.now(), endMs: host.now() });
      this.#timer = undefined;
      this.#update();
    });
    this.#timer = { atMs, cancel };
  }

  #cancelTimer(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }
}
