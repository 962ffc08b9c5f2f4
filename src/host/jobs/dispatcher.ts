import type { NodeId, RequestResult } from '../../consensus/state/types.ts';
import { getState } from '../../machines/contract/draft.ts';
import { getJobId } from '../../machines/jobs/job.ts';
import { jobsPerClaimMax } from '../../machines/jobs/limits.ts';
import type { ClaimRequest } from '../../machines/jobs/operations/worker-operations.ts';
import { type JobsState, jobsSlot } from '../../machines/jobs/state.ts';
import type { Command } from '../../machines/runtime/command.ts';
import type { HostContext } from '../core/host-context.ts';
import { isCurrentLeader } from '../core/leadership.ts';
import { logTimeNow } from '../core/log-time.ts';
import { isServed } from '../core/upgrading.ts';
import { whenWhole } from '../core/whole-state.ts';
import { ClaimCapacity } from './claim-capacity.ts';
import type { CancellableConnection, ClaimHints, ClaimListener } from './claim-connection.ts';
import { encodeClaim, encodeTick, estimateNewlyClaimable } from './commands.ts';
import { type WaitingClaim, WaitingWorkers } from './waiting-workers.ts';

/** Delay before retrying a rejected proposal. */
const retryDelayMs = 100;
/** Maximum number of waiting claim requests. Further ones get an empty response. */
export const waitingClaimsMax = 100_000;
/** Longest time that a claim waits for the write that its worker announced. */
const settleWaitMs = 5;

type ConnectionState = { readonly listener: ClaimListener; isClosed: boolean };
type Waiter = WaitingClaim<ConnectionState>;

/**
 * Assigns jobs to workers, on the leader. Waiting claim requests live only in the leader's memory
 * and cost no log entries. Claims join the client entry that adds their jobs or carries their
 * worker's results. Otherwise one entry claims jobs for many requests, in arrival order; requests
 * that arrive while it is in flight are batched into the next.
 *
 * Claims are stored in the replicated state under the request ID. A request resent after a
 * reconnect or a leader change therefore gets the same jobs and never claims twice.
 */
export class JobDispatcher {
  readonly #context: HostContext;
  readonly #capacity: ClaimCapacity;
  readonly #waitingClaims = new WaitingWorkers<ConnectionState>();
  /** Requests whose claim is proposed but not applied yet. */
  readonly #inFlightClaims = new Map<string, Waiter>();
  /** Requests that will stop waiting as soon as the claims in flight are applied. */
  readonly #finishingIds = new Set<string>();
  /** Requests whose jobs are being released by an entry in flight. */
  readonly #releasingIds = new Set<string>();
  readonly #connections = new Set<ConnectionState>();
  #arrivalCount = 0;
  /** The term in which this server is dispatching, or undefined if it is not. */
  #dispatchTerm: number | undefined;
  #cancelRetry: (() => void) | undefined;
  /** Set while claims wait to be proposed with the next client commands. */
  #cancelSettleWait: (() => void) | undefined;
  /** Whether an entry that holds only claims is in flight. */
  #hasEntryInFlight = false;
  /** Set during `batch`: the requests that stop waiting at its end. */
  #deferredStops: string[] | undefined;
  #unsubscribers: (() => void)[] = [];

  constructor(context: HostContext) {
    this.#context = context;
    this.#capacity = new ClaimCapacity(context, {
      onRateLimitEnded: () => this.#dispatch(),
      onDiskLow: () => this.#retryLater(),
    });
  }

  start(): void {
    const { requests } = this.#context;
    this.#unsubscribers = [
      requests.onAdvance(() => this.#dispatch()),
      requests.onDeposed(leader => this.#onDeposed(leader)),
    ];
  }

  stop(): void {
    for (const unsubscribe of this.#unsubscribers) unsubscribe();
    this.#cancelRetry?.();
    this.#endSettleWait();
    this.#capacity.stop();
  }

  /** Number of claim requests waiting on this server. */
  get waitingCount(): number {
    return this.#waitingClaims.size + this.#inFlightClaims.size;
  }

  /** Returns the number of claim requests waiting for `queue`. */
  waitingFor(queue: string): number {
    return this.#waitingClaims.countFor(queue);
  }

  /** Names of the queues that have waiting claim requests. */
  awaitedQueues(): Iterable<string> {
    return this.#waitingClaims.queues();
  }

  /** Lists the claim requests that have no response yet. */
  openRequests(): ClaimRequest[] {
    return [...this.#waitingClaims.all(), ...this.#inFlightClaims.values()].map(w => w.request);
  }

  open(listener: ClaimListener): CancellableConnection {
    const connection: ConnectionState = { listener, isClosed: false };
    this.#connections.add(connection);
    // A half-applied entry may hold claims that it will undo, or lack some that it will restore.
    const inOrder = (run: () => void): void => whenWhole(this.#context.applyLoop, run);
    return {
      claim: (request, hints = {}) => inOrder(() => this.#enqueue(request, connection, hints)),
      stopWaiting: id => inOrder(() => this.#stopWaiting(id)),
      cancel: id => inOrder(() => this.#cancel(id, connection)),
      close: () => this.#close(connection),
    };
  }

  /**
   * Handles a message with both claim requests and client commands. `run` submits the requests and
   * then proposes the commands, so that they share an entry.
   */
  batch(run: () => void): void {
    const deferredStops: string[] = [];
    this.#deferredStops = deferredStops;
    try {
      run();
    } finally {
      this.#deferredStops = undefined;
      this.#dispatch();
      for (const id of deferredStops) this.#stopWaiting(id);
    }
  }

  /**
   * Takes the requests that can get jobs once these client commands are applied. The caller proposes
   * their claims with the commands, and then calls `onProposed`.
   */
  takeClaims(commands: readonly Command[]): readonly ClaimRequest[] {
    if (this.#waitingClaims.size === 0 || !this.#isReadyLeader) return [];
    if (commands.at(-1)?.type !== 'transact') return [];
    const estimates = estimateNewlyClaimable(commands, this.#context.applyLoop.state);
    const hasHeldClaims = this.#deferredStops !== undefined || this.#cancelSettleWait !== undefined;
    if ((estimates.size === 0 && !hasHeldClaims) || this.#capacity.isPausedForDiskSpace())
      return [];
    this.#endSettleWait();
    return this.#dequeue(
      hasHeldClaims ? this.#waitingClaims.queues() : estimates.keys(),
      queue => (estimates.get(queue) ?? 0) + this.#countUnassigned(queue),
    );
  }

  #startSettleWait(): void {
    this.#cancelSettleWait ??= this.#context.timers.after(settleWaitMs, () => {
      this.#cancelSettleWait = undefined;
      this.#dispatch();
    });
  }

  #endSettleWait(): void {
    this.#cancelSettleWait?.();
    this.#cancelSettleWait = undefined;
  }

  #enqueue(request: ClaimRequest, connection: ConnectionState, hints: ClaimHints): void {
    // Drop a request that was in transit when this server lost leadership. If it were kept and this
    // server were re-elected, the closed connection would cause the release of jobs that another
    // leader had given to the worker.
    if (connection.isClosed) return;
    const { id } = request;
    // A request resent over another connection keeps its position in the queue.
    const existingWaiter = this.#inFlightClaims.get(id) ?? this.#waitingClaims.get(id);
    this.#arrivalCount += 1;
    const waiter = { order: existingWaiter?.order ?? this.#arrivalCount, request, connection };
    if (this.#inFlightClaims.has(id)) {
      this.#inFlightClaims.set(id, waiter);
      return;
    }
    if (existingWaiter !== undefined) this.#waitingClaims.remove(existingWaiter);
    if (this.#waitingClaims.size >= waitingClaimsMax) {
      connection.listener.empty(id);
      return;
    }
    this.#waitingClaims.add(waiter);
    if (this.#isReadyLeader && this.#deliverIfClaimed(id)) return;
    if (hints.settleFollows) this.#startSettleWait();
    else this.#dispatch();
  }

  #stopWaiting(id: string): void {
    if (this.#deferredStops !== undefined) {
      this.#deferredStops.push(id);
      return;
    }
    const waiter = this.#waitingClaims.get(id);
    // A previous leader may have claimed jobs for the request in an entry not yet applied here.
    const mayHaveClaimed =
      this.#inFlightClaims.has(id) || (waiter !== undefined && !this.#isReadyLeader);
    if (mayHaveClaimed || (waiter !== undefined && this.#mayHaveJobsFor(waiter)))
      this.#finishingIds.add(id);
    else this.#finishEmpty(id);
  }

  #finishEmpty(id: string): void {
    this.#finishingIds.delete(id);
    const waiter = this.#waitingClaims.get(id);
    if (waiter === undefined) return;
    this.#waitingClaims.remove(waiter);
    waiter.connection.listener.empty(id);
  }

  /** True if the request has jobs to get, or may have them once a due timer has fired. */
  #mayHaveJobsFor(waiter: Waiter): boolean {
    const { request } = waiter;
    if (this.#releasingIds.has(request.id)) return true;
    if (request.queues.some(queue => this.#capacity.count(queue) > 0)) return true;
    waiter.stoppedAtMs ??= logTimeNow(this.#context);
    return this.#capacity.mayGrowBy(waiter.stoppedAtMs);
  }

  #cancel(id: string, connection: ConnectionState): void {
    const waiter = this.#inFlightClaims.get(id) ?? this.#waitingClaims.get(id);
    if (waiter?.connection !== connection) return;
    if (!this.#inFlightClaims.has(id)) this.#waitingClaims.remove(waiter);
    else this.#inFlightClaims.set(id, { ...waiter, connection: { ...connection, isClosed: true } });
  }

  #close(connection: ConnectionState): void {
    if (connection.isClosed) return;
    connection.isClosed = true;
    this.#connections.delete(connection);
    for (const waiter of this.#waitingClaims.all())
      if (waiter.connection === connection) this.#waitingClaims.remove(waiter);
  }

  get #jobsState(): JobsState {
    return getState(this.#context.applyLoop.state.states, jobsSlot);
  }

  /** True if this server is the leader and has applied all claims of previous leaders. */
  get #isReadyLeader(): boolean {
    const { host, applyLoop } = this.#context;
    const view = host.view();
    if (view.role !== 'leader' || !isServed(applyLoop.state)) return false;
    return this.#dispatchTerm === view.term || isCurrentLeader(this.#context);
  }

  #dispatch(): void {
    if (this.#deferredStops !== undefined || this.#context.applyLoop.state.isMidEntry) return;
    if (this.#waitingClaims.size === 0 || !this.#isReadyLeader) return;
    const { term } = this.#context.host.view();
    if (this.#dispatchTerm !== term) {
      this.#dispatchTerm = term;
      for (const { request } of this.#waitingClaims.all()) this.#deliverIfClaimed(request.id);
    }
    this.#proposeClaims();
    for (const id of [...this.#finishingIds]) this.#stopWaiting(id);
  }

  #proposeClaims(): void {
    if (this.#hasEntryInFlight || this.#cancelRetry !== undefined) return;
    const queues = this.#waitingClaims.queues();
    const claims = this.#dequeue(queues, queue => this.#countUnassigned(queue));
    if (claims.length === 0) return;
    this.#hasEntryInFlight = true;
    this.#context.requests.propose([encodeClaim(claims)], result =>
      this.onProposed(claims, result, () => {
        this.#hasEntryInFlight = false;
      }),
    );
  }

  /** Counts the claimable jobs of a queue that the claims in flight will leave. */
  #countUnassigned(queue: string): number {
    let count = this.#capacity.count(queue);
    for (const { request } of this.#inFlightClaims.values()) {
      if (count <= 0) break;
      if (request.queues.includes(queue)) count -= request.max;
    }
    return Math.max(0, count);
  }

  /** Marks the oldest waiting requests as in flight, as many as the available jobs can serve. */
  #dequeue(queues: Iterable<string>, countJobs: (queue: string) => number): ClaimRequest[] {
    const waiters: Waiter[] = [];
    for (const queue of [...queues]) {
      const remainingSlots = jobsPerClaimMax - waiters.length;
      waiters.push(...this.#waitingClaims.take(queue, Math.min(countJobs(queue), remainingSlots)));
    }
    for (const waiter of waiters) this.#inFlightClaims.set(waiter.request.id, waiter);
    return waiters.map(({ request }) => request);
  }

  /** Delivers the jobs of proposed claims once they are applied, or requeues refused claims. */
  onProposed(claims: readonly ClaimRequest[], result: RequestResult, onEnded?: () => void): void {
    if (result.type === 'appended') {
      this.#context.requests.appliedAt(result.position, isApplied => {
        // After a leader change, the new leader reports the outcome instead.
        if (!isApplied) return;
        onEnded?.();
        this.#onApplied(claims);
      });
      return;
    }
    onEnded?.();
    this.#requeue(claims);
    this.#retryLater();
  }

  #retryLater(): void {
    this.#cancelRetry ??= this.#context.timers.after(retryDelayMs, () => {
      this.#cancelRetry = undefined;
      this.#dispatch();
    });
  }

  #onApplied(claims: readonly ClaimRequest[]): void {
    const unserved = claims.filter(({ id }) => !this.#deliverIfClaimed(id));
    this.#requeue(unserved);
    for (const { id } of unserved) if (this.#finishingIds.has(id)) this.#finishEmpty(id);
    this.#dispatch();
  }

  /** Requeues requests that got no jobs at their original positions, unless they have ended. */
  #requeue(claims: readonly ClaimRequest[]): void {
    for (const { id } of claims) {
      const waiter = this.#inFlightClaims.get(id);
      this.#inFlightClaims.delete(id);
      if (waiter !== undefined && !waiter.connection.isClosed) this.#waitingClaims.add(waiter);
    }
  }

  /** Delivers the jobs claimed under a request ID. Returns false if there are none. */
  #deliverIfClaimed(id: string): boolean {
    const waiter = this.#inFlightClaims.get(id) ?? this.#waitingClaims.get(id);
    if (waiter === undefined || this.#jobsState.table.claimed(id).length === 0) return false;
    // The request's jobs are being released to other workers, so a reconnecting client must not
    // receive them.
    if (this.#releasingIds.has(id)) return false;
    this.#inFlightClaims.delete(id);
    this.#finishingIds.delete(id);
    this.#waitingClaims.remove(waiter);
    const { connection } = waiter;
    if (connection.isClosed) this.#releaseJobs(id);
    else connection.listener.claimed(id);
    return true;
  }

  /** Releases jobs that were claimed but never sent, so another worker gets them immediately. */
  #releaseJobs(id: string): void {
    const { requests, host } = this.#context;
    if (host.view().role !== 'leader') return;
    const releases = this.#jobsState.table
      .claimed(id)
      .map(job => ({ type: 'release', id: getJobId(job), token: job.run.token }) as const);
    this.#releasingIds.add(id);
    requests.propose([encodeTick({ op: 'jobs.settle', words: releases })], result => {
      if (result.type !== 'appended') this.#onReleaseEnded(id);
      else requests.appliedAt(result.position, isApplied => isApplied && this.#onReleaseEnded(id));
    });
  }

  #onReleaseEnded(id: string): void {
    this.#releasingIds.delete(id);
    // If the release was rejected, the request still holds its jobs and may have reconnected.
    this.#deliverIfClaimed(id);
  }

  #onDeposed(leader: NodeId | undefined): void {
    this.#dispatchTerm = undefined;
    this.#hasEntryInFlight = false;
    const connections = [...this.#connections];
    this.#connections.clear();
    this.#waitingClaims.clear();
    this.#inFlightClaims.clear();
    this.#finishingIds.clear();
    this.#releasingIds.clear();
    for (const connection of connections) {
      connection.isClosed = true;
      connection.listener.ended(leader);
    }
  }
}
