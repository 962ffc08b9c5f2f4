import { DeadlineHeap } from '../../common/collections/deadline-heap.ts';
import type { PersistentMap } from '../../common/collections/persistent-map.ts';
import type { LogIndex } from '../../consensus/state/types.ts';
import {
  type Lease,
  type LeasesState,
  leaseKey,
  leaseOfKey,
  leasesSlot,
  readDeadlineMs,
} from '../../machines/leases/lease-table.ts';
import { leasesPerOperationMax } from '../../machines/leases/machine.ts';
import { encodeCommand } from '../../machines/runtime/command.ts';
import type { HostContext } from '../core/host-context.ts';
import { LeaseCheckpointer } from './lease-checkpointer.ts';

/** Delay before retrying a rejected proposal. */
const retryMs = 100;
/** Node.js timers overflow after about 24 days, so longer waits are split into days. */
const sleepMaxMs = 24 * 60 * 60 * 1000;
/** A timer that fires this late indicates an event-loop stall: keep-alives may be unread. */
const standstillMs = 100;
/** After a leader change, holders have at least this long (at most their TTL) to renew. */
const electionGraceMs = 1000;
/** The same after an event-loop stall. Log time includes stalls, but not elections. */
const stallGraceMs = 60_000;

/** The heap is rebuilt when its stale deadlines outnumber the live ones by more than this. */
const heapSlack = 1000;

type Kept = {
  readonly lease: Lease;
  deadlineMs: number;
  /** The deadline under which the lease is in the heap, or undefined if it is not in the heap. */
  queuedAtMs: number | undefined;
};
/** `ttlMs` is 0 if the lease has ended or its expiry has been proposed. */
export type KeptAlive = { readonly lease: number; readonly ttlMs: number };

/**
 * On the leader, tracks lease deadlines on the monotonic clock and proposes expiries. A lease ends
 * only when that entry is applied.
 *
 * A lease never expires early. It has its full TTL when a grant or renewal is applied. After an
 * election or a stall it continues from its replicated deadline (see LeaseCheckpointer), or
 * restarts if it has none. A keep-alive counts from its arrival, and is confirmed only if this
 * server was still the leader after that, so any later leader starts counting later.
 */
export class LeaseKeeper {
  readonly #context: HostContext;
  readonly #kept = new Map<number, Kept>();
  readonly #deadlines = new DeadlineHeap();
  readonly #checkpointer: LeaseCheckpointer;
  #graceMs = electionGraceMs;
  #granted: PersistentMap<Lease> | undefined;
  /** The term in which this server is tracking deadlines, or undefined if it is not the leader. */
  #term: number | undefined;
  #timer:
    | { readonly atMs: number; readonly wakesAtMs: number; readonly callOff: () => void }
    | undefined;
  /** Log index of the proposed expiry, by lease. Keep-alives for these leases are too late. */
  readonly #ending = new Map<number, LogIndex | undefined>();
  #unsubscribe = (): void => undefined;

  constructor(context: HostContext) {
    this.#context = context;
    this.#checkpointer = new LeaseCheckpointer(context);
  }

  start(): void {
    // This also covers elections, because a new leader first applies an entry of its own term.
    this.#unsubscribe = this.#context.requests.onAdvance(() => this.#look());
  }

  stop(): void {
    this.#unsubscribe();
    this.#checkpointer.reset();
    this.#callOff();
  }

  /** Returns the time left on a lease, or undefined on a follower or for an unknown lease. */
  remainingMs(lease: number): number | undefined {
    this.#follow();
    const kept = this.#kept.get(lease);
    return kept && Math.max(0, Math.floor(kept.deadlineMs - this.#context.host.now()));
  }

  /**
   * Returns the log index of the lease's proposed expiry. If that entry is lost, the lease lives.
   */
  endingAt(lease: number): LogIndex | undefined {
    return this.#ending.get(lease);
  }

  /** True if the lease is not in the replicated state, so it has ended permanently. */
  isOver(lease: number): boolean {
    const { granted } = this.#context.applyLoop.state.states[leasesSlot.name] as LeasesState;
    return !granted.has(leaseKey(lease));
  }

  /** Extends each live lease to its full TTL, counted from `fromMs`. */
  keepAlive(leases: readonly number[], fromMs: number): readonly KeptAlive[] {
    this.#follow();
    return leases.map(lease => {
      const kept = this.#ending.has(lease) ? undefined : this.#kept.get(lease);
      if (kept === undefined) return { lease, ttlMs: 0 };
      const { ttlMs } = kept.lease;
      // The heap keeps the old deadline. The lease is requeued when that deadline is popped.
      kept.deadlineMs = Math.max(kept.deadlineMs, fromMs + ttlMs);
      return { lease, ttlMs };
    });
  }

  /** Makes keep-alives survive a leader change; see `LeaseCheckpointer.cover`. */
  replicate(kept: readonly KeptAlive[]): Promise<boolean> | undefined {
    return this.#checkpointer.cover(kept.filter(({ ttlMs }) => ttlMs > 0));
  }

  #look(): void {
    if (this.#hasStoodStill()) this.#beginAnew();
    this.#follow();
    if (this.#term === undefined) return;
    this.#endWhatIsOver();
    this.#checkpointer.schedule(this.#deadlines.first?.atMs);
  }

  /** True if the timer is overdue, which means that the event loop has stalled. */
  #hasStoodStill(): boolean {
    const { wakesAtMs = Number.POSITIVE_INFINITY } = this.#timer ?? {};
    return this.#context.host.now() - wakesAtMs > standstillMs;
  }

  /**
   * Brings the tracked leases in line with the replicated state. Deadlines from an earlier term are
   * discarded first, because another leader may have extended the leases since.
   */
  #follow(): void {
    const { host, applyLoop } = this.#context;
    const { role, term } = host.view();
    if (role !== 'leader' || (this.#term !== undefined && this.#term !== term)) {
      this.#reset();
    }
    if (role !== 'leader') return;
    const { appliedIndex, states } = applyLoop.state;
    if (this.#term === undefined) {
      // Wait for an entry of this term: it follows all lease changes made by previous leaders.
      if (host.view().positionAt(appliedIndex as LogIndex).term !== term) return;
      this.#term = term;
    }
    const { granted } = states[leasesSlot.name] as LeasesState;
    if (granted !== this.#granted) this.#count(granted);
  }

  #count(granted: PersistentMap<Lease>): void {
    const now = this.#context.host.now();
    const before = this.#granted;
    const changes =
      before === undefined
        ? Array.from(granted.entries(), ([key, after]) => ({ key, after }))
        : granted.differences(before);
    for (const { key, after } of changes) {
      const lease = leaseOfKey(key);
      if (after === undefined) {
        this.#kept.delete(lease);
        this.#ending.delete(lease);
      } else {
        const elapsedMs = before === undefined ? this.#elapsedMs(lease, after) : 0;
        this.#begin(lease, after, now - elapsedMs);
      }
    }
    this.#granted = granted;
  }

  /** The part of the TTL that has certainly passed, according to the log. */
  #elapsedMs(lease: number, { ttlMs }: Lease): number {
    const { states, clock } = this.#context.applyLoop.state;
    const deadlineMs = readDeadlineMs(states[leasesSlot.name] as LeasesState, lease);
    if (deadlineMs === undefined) return 0;
    return Math.max(0, ttlMs - Math.max(this.#graceMs, deadlineMs - clock.nowMs));
  }

  /** Starts a lease's TTL at `now`. An earlier heap deadline stays, and is requeued when popped. */
  #begin(lease: number, value: Lease, now: number): void {
    const deadlineMs = now + value.ttlMs;
    const { queuedAtMs } = this.#kept.get(lease) ?? {};
    const kept = { lease: value, deadlineMs, queuedAtMs };
    this.#kept.set(lease, kept);
    if (queuedAtMs === undefined || queuedAtMs > deadlineMs) this.#queue(lease, kept);
  }

  #queue(lease: number, kept: Kept): void {
    // Revoked leases often have distant deadlines, which would otherwise pile up in the heap.
    if (this.#deadlines.size > 2 * this.#kept.size + heapSlack) this.#sweep();
    kept.queuedAtMs = kept.deadlineMs;
    this.#deadlines.add({ atMs: kept.deadlineMs, lease });
  }

  #sweep(): void {
    this.#deadlines.clear();
    for (const [lease, { queuedAtMs }] of this.#kept) {
      if (queuedAtMs !== undefined) this.#deadlines.add({ atMs: queuedAtMs, lease });
    }
  }

  #reset(): void {
    this.#checkpointer.reset();
    this.#graceMs = electionGraceMs;
    this.#term = undefined;
    this.#granted = undefined;
    this.#kept.clear();
    this.#ending.clear();
    this.#deadlines.clear();
    this.#callOff();
  }

  #endWhatIsOver(): void {
    const now = this.#context.host.now();
    const over: { lease: number; renewals: number }[] = [];
    for (let next = this.#deadlines.first; next !== undefined; next = this.#deadlines.first) {
      const { lease, atMs } = next;
      const kept = this.#kept.get(lease);
      const isCurrent = kept?.queuedAtMs === atMs;
      const isOver = isCurrent && kept.deadlineMs <= atMs;
      if (isOver && (atMs > now || over.length >= leasesPerOperationMax)) break;
      this.#deadlines.removeFirst();
      if (!isCurrent) continue;
      kept.queuedAtMs = undefined;
      if (!isOver) this.#queue(lease, kept);
      else if (!this.#ending.has(lease)) over.push({ lease, renewals: kept.lease.renewals });
    }
    if (over.length > 0) this.#end(over);
    else this.#sleepUntil(this.#deadlines.first?.atMs);
  }

  #end(leases: readonly { readonly lease: number; readonly renewals: number }[]): void {
    const { requests } = this.#context;
    const operations = [{ op: 'leases.expire', leases } as const];
    const command = { type: 'tick', idempotencyMaxBytes: undefined, operations } as const;
    for (const { lease } of leases) this.#ending.set(lease, undefined);
    requests.propose([encodeCommand(command)], answer => {
      if (answer.type === 'appended') {
        for (const { lease } of leases) this.#ending.set(lease, answer.position.index);
        // Recheck the leases whether or not the entry was applied.
        requests.appliedAt(answer.position, () => this.#settle(leases));
      } else {
        this.#settle(leases);
        this.#sleepUntil(this.#context.host.now() + retryMs);
      }
    });
  }

  /** Requeues the leases that still exist: they were renewed, or their expiry must be retried. */
  #settle(leases: readonly { readonly lease: number }[]): void {
    for (const { lease } of leases) {
      if (!this.#ending.delete(lease)) continue;
      const kept = this.#kept.get(lease);
      if (kept !== undefined && kept.queuedAtMs === undefined) this.#queue(lease, kept);
    }
  }

  #sleepUntil(atMs: number | undefined): void {
    if (this.#timer !== undefined && this.#timer.atMs === atMs) return;
    this.#callOff();
    if (atMs === undefined) return;
    const { timers, host } = this.#context;
    const delayMs = Math.min(sleepMaxMs, Math.max(0, atMs - host.now()));
    const callOff = timers.after(delayMs, () => {
      if (this.#hasStoodStill() || !host.checkClock()) this.#beginAnew();
      this.#timer = undefined;
      this.#look();
    });
    this.#timer = { atMs, wakesAtMs: host.now() + delayMs, callOff };
  }

  /** Discards all deadlines after a stall, during which keep-alives may have gone unread. */
  #beginAnew(): void {
    this.#graceMs = stallGraceMs;
    this.#granted = undefined;
    this.#kept.clear();
    this.#deadlines.clear();
  }

  #callOff(): void {
    this.#timer?.callOff();
    this.#timer = undefined;
  }
}
