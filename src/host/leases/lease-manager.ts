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

/** A leader that takes no proposals now is asked again then. */
const retryMs = 100;
/** Timers cannot sleep for longer than 24 days; this one looks again after one. */
const sleepMaxMs = 24 * 60 * 60 * 1000;
/** A timer that fires so late: the process has stood still, and what was sent to it may wait. */
const standstillMs = 100;
/** After a leader change, holders have at least this long (at most their TTL) to renew. */
const electionGraceMs = 1000;
/** The same after an event-loop stall. Log time includes stalls, but not elections. */
const stallGraceMs = 60_000;

/** Deadlines of leases that are gone are swept out when they are the more part, beyond so many. */
const heapSlack = 1000;

type Kept = {
  readonly lease: Lease;
  deadlineMs: number;
  /** Its deadline in the heap, which is looked at again when it has come; undefined: it has. */
  queuedAtMs: number | undefined;
};
/** `ttlMs` is 0 for a lease that is over, or proposed to be. */
export type KeptAlive = { readonly lease: number; readonly ttlMs: number };

/**
 * Counts how long leases have left, at the leader and by its own clock. It proposes the end of
 * those whose time is over; only the log ends them.
 *
 * Never early: a lease has its full TTL when the log grants or renews it. After an election or a
 * stall it continues from its replicated deadline (see LeaseCheckpointer), or restarts if it has
 * none. What keeps a lease alive counts from the moment at which the request came in, and is
 * answered only by a leader that was none the less leader after it: the next one has begun later.
 */
export class LeaseKeeper {
  readonly #context: HostContext;
  readonly #kept = new Map<number, Kept>();
  readonly #deadlines = new DeadlineHeap();
  readonly #checkpointer: LeaseCheckpointer;
  #graceMs = electionGraceMs;
  #granted: PersistentMap<Lease> | undefined;
  /** The term in which this server counts; undefined while it does not lead. */
  #term: number | undefined;
  #timer:
    | { readonly atMs: number; readonly wakesAtMs: number; readonly callOff: () => void }
    | undefined;
  /** They are proposed to end, by these entries; whoever keeps them alive now comes too late. */
  readonly #ending = new Map<number, LogIndex | undefined>();
  #unsubscribe = (): void => undefined;

  constructor(context: HostContext) {
    this.#context = context;
    this.#checkpointer = new LeaseCheckpointer(context);
  }

  start(): void {
    // A leader applies an entry of its own before it does anything else: it is looked at then.
    this.#unsubscribe = this.#context.requests.onAdvance(() => this.#look());
  }

  stop(): void {
    this.#unsubscribe();
    this.#checkpointer.reset();
    this.#callOff();
  }

  /** What a lease has left; undefined where this server does not count, or there is none. */
  remainingMs(lease: number): number | undefined {
    this.#follow();
    const kept = this.#kept.get(lease);
    return kept && Math.max(0, Math.floor(kept.deadlineMs - this.#context.host.now()));
  }

  /** The entry that is to end the lease. If it is lost, the lease goes on. */
  endingAt(lease: number): LogIndex | undefined {
    return this.#ending.get(lease);
  }

  /** The log knows no such lease: it has ended for good. */
  isOver(lease: number): boolean {
    const { granted } = this.#context.applyLoop.state.states[leasesSlot.name] as LeasesState;
    return !granted.has(leaseKey(lease));
  }

  /** Each lease that is alive has its full time from a moment on. */
  keepAlive(leases: readonly number[], fromMs: number): readonly KeptAlive[] {
    this.#follow();
    return leases.map(lease => {
      const kept = this.#ending.has(lease) ? undefined : this.#kept.get(lease);
      if (kept === undefined) return { lease, ttlMs: 0 };
      const { ttlMs } = kept.lease;
      // It stands in the heap with its old deadline, and is put back when that has come.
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

  /** The timer should have woken us long ago: whatever comes first now, comes after a gap. */
  #hasStoodStill(): boolean {
    const { wakesAtMs = Number.POSITIVE_INFINITY } = this.#timer ?? {};
    return this.#context.host.now() - wakesAtMs > standstillMs;
  }

  /**
   * Counts what the log has granted by now, from now on. What was counted in an older term is
   * forgotten before anything else: whoever led in between may have promised more.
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
      // Its own first entry stands behind all that others may have granted, renewed or ended.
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

  /** One that stands in the heap with an earlier deadline is put back when that has come. */
  #begin(lease: number, value: Lease, now: number): void {
    const deadlineMs = now + value.ttlMs;
    const { queuedAtMs } = this.#kept.get(lease) ?? {};
    const kept = { lease: value, deadlineMs, queuedAtMs };
    this.#kept.set(lease, kept);
    if (queuedAtMs === undefined || queuedAtMs > deadlineMs) this.#queue(lease, kept);
  }

  #queue(lease: number, kept: Kept): void {
    // Most of what is revoked, or released, had long to live: it must not wait here for its end.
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
        // Applied or not, what is there then is looked at again.
        requests.appliedAt(answer.position, () => this.#settle(leases));
      } else {
        this.#settle(leases);
        this.#sleepUntil(this.#context.host.now() + retryMs);
      }
    });
  }

  /** Those that were renewed meanwhile go on; the others are gone, or wait for the next attempt. */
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

  /** Holders may have spoken while nobody listened here. */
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
