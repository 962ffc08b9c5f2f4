import type { LogIndex, NodeId, RequestAnswer } from '../../consensus/state/types.ts';
import { roomIn } from '../../machines/jobs/configure.ts';
import { idOf } from '../../machines/jobs/job.ts';
import { jobs } from '../../machines/jobs/machine.ts';
import { type JobsState, jobsSlot } from '../../machines/jobs/state.ts';
import { jobsPerClaimMax, type TakerWanting } from '../../machines/jobs/worker-operations.ts';
import { type Command, encodeCommand } from '../../machines/runtime/command.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import type { HostContext } from '../core/host-context.ts';
import { logTimeNow } from '../core/log-time.ts';
import { WaitingWorkers, type Want } from './waiting-workers.ts';

/** Delay before retrying a rejected proposal. */
const retryMs = 100;
/** Maximum number of waiting claim requests. Further ones get an empty response. */
const waitingMax = 100_000;

/** Receives the results of the claim requests of one connection, such as a gateway's stream. */
export type DeskListener = {
  /** The request has claimed jobs. They are stored in the replicated state under its `id`. */
  handed(id: string): void;
  /** The request has ended without claiming any jobs. */
  empty(id: string): void;
  /**
   * This server lost leadership. The client resends its requests, with the same IDs, to the next.
   */
  ended(leader: NodeId | undefined): void;
};

export type Desk = {
  /** Submits a claim request, which waits until jobs are available. */
  want(taker: TakerWanting): void;
  /** Ends the wait of a request. The listener receives the jobs claimed so far, or `empty`. */
  settle(id: string): void;
  /**
   * Closes the connection. Jobs already sent stay claimed until their leases expire, because a
   * worker that never received them is indistinguishable from a partitioned one that is running
   * them.
   */
  close(): void;
};

type Opened = { readonly listener: DeskListener; isClosed: boolean };
type Waiter = Want<Opened>;

/**
 * Assigns jobs to workers, on the leader. Waiting claim requests live only in the leader's memory
 * and cost no log entries. One entry claims jobs for many requests, in arrival order; requests that
 * arrive while it is in flight are batched into the next.
 *
 * Claims are stored in the replicated state under the request ID. A request resent after a
 * reconnect or a leader change therefore gets the same jobs and never claims twice.
 */
export class JobDispatcher {
  readonly #context: HostContext;
  readonly #waiting = new WaitingWorkers<Opened>();
  /** Requests whose claim is proposed but not applied yet. */
  readonly #promised = new Map<string, Waiter>();
  /** Requests that will stop waiting as soon as the claims in flight are applied. */
  readonly #settling = new Set<string>();
  /** Requests whose jobs are being released by an entry in flight. */
  readonly #returning = new Set<string>();
  readonly #desks = new Set<Opened>();
  #order = 0;
  /** The term in which this server is dispatching, or undefined if it is not. */
  #term: number | undefined;
  #callOff: (() => void) | undefined;
  /** Fires when the first rate-limited queue allows claims again. */
  #opening: { readonly atMs: number; readonly callOff: () => void } | undefined;
  #endings: (() => void)[] = [];

  constructor(context: HostContext) {
    this.#context = context;
  }

  start(): void {
    const { requests } = this.#context;
    this.#endings = [
      requests.onAdvance(() => this.#look()),
      requests.onDeposed(leader => this.#deposed(leader)),
    ];
  }

  stop(): void {
    for (const end of this.#endings) end();
    this.#callOff?.();
    this.#opening?.callOff();
  }

  /** Number of claim requests waiting on this server. */
  get waitingCount(): number {
    return this.#waiting.size + this.#promised.size;
  }

  /** Returns the number of claim requests waiting for `queue`. */
  waitingFor(queue: string): number {
    return this.#waiting.countFor(queue);
  }

  /** Names of the queues that have waiting claim requests. */
  awaitedQueues(): Iterable<string> {
    return this.#waiting.queues();
  }

  open(listener: DeskListener): Desk {
    const desk: Opened = { listener, isClosed: false };
    this.#desks.add(desk);
    return {
      want: taker => this.#want(taker, desk),
      settle: id => this.#settle(id),
      close: () => this.#close(desk),
    };
  }

  /**
   * Proposes client commands. If they add jobs that workers are waiting for, a claim command is
   * appended to the same batch, which saves a replication round.
   */
  propose(
    payloads: readonly Uint8Array[],
    commands: readonly Command[],
    tell: (answer: RequestAnswer) => void,
  ): void {
    const { requests } = this.#context;
    const wants = this.#wantsOf(commands);
    if (wants.length === 0) {
      requests.propose(payloads, tell);
      return;
    }
    let left = payloads.length;
    this.#promise(wants);
    requests.propose([...payloads, claimCommand(wants)], answer => {
      left -= 1;
      if (left >= 0) tell(answer);
      else this.#proposed(wants, answer);
    });
  }

  /** Dequeues the requests that can claim the jobs these commands add. */
  #wantsOf(commands: readonly Command[]): readonly Waiter[] {
    if (this.#waiting.size === 0 || !this.#isServing) return [];
    const counts = newlyReady(commands, this.#state);
    return this.#wantsFor(counts.keys(), queue => counts.get(queue) ?? 0);
  }

  #want(taker: TakerWanting, desk: Opened): void {
    // The request was in transit when this server lost leadership. If it were kept until a
    // re-election, its closed connection would release jobs that another leader gave to the worker.
    if (desk.isClosed) return;
    const { id } = taker;
    // A request resent over another connection keeps its position in the queue.
    const known = this.#promised.get(id) ?? this.#waiting.get(id);
    this.#order += 1;
    const want = { order: known?.order ?? this.#order, taker, desk };
    if (this.#promised.has(id)) {
      this.#promised.set(id, want);
      return;
    }
    if (known !== undefined) this.#waiting.remove(known);
    if (this.#waiting.size >= waitingMax) {
      desk.listener.empty(id);
      return;
    }
    this.#waiting.add(want);
    if (!this.#isServing || !this.#handIfClaimed(id)) this.#look();
  }

  #settle(id: string): void {
    const want = this.#waiting.get(id);
    // A previous leader may have claimed jobs for the request in an entry not yet applied here.
    const isOpen = this.#promised.has(id) || (want !== undefined && !this.#isServing);
    if (isOpen || (want !== undefined && this.#isThereWorkFor(want))) {
      this.#settling.add(id);
      return;
    }
    this.#settling.delete(id);
    if (want === undefined) return;
    this.#waiting.remove(want);
    want.desk.listener.empty(id);
  }

  /** True if jobs are available and the request is only waiting for earlier claims to finish. */
  #isThereWorkFor({ taker }: Waiter): boolean {
    return taker.queues.some(queue => this.#claimableIn(queue) > 0);
  }

  #close(desk: Opened): void {
    if (desk.isClosed) return;
    desk.isClosed = true;
    this.#desks.delete(desk);
    for (const want of this.#waiting.all()) if (want.desk === desk) this.#waiting.remove(want);
  }

  get #state(): JobsState {
    return this.#context.applyLoop.state.states[jobsSlot.name] as JobsState;
  }

  /** True if this server is the leader and has applied all claims of previous leaders. */
  get #isServing(): boolean {
    const { host, applyLoop } = this.#context;
    const view = host.view();
    const { appliedIndex, level } = applyLoop.state;
    if (view.role !== 'leader' || level < jobs.since) return false;
    return this.#term === view.term || view.positionAt(appliedIndex as LogIndex).term === view.term;
  }

  #look(): void {
    if (this.#waiting.size === 0 || !this.#isServing) return;
    const { term } = this.#context.host.view();
    if (this.#term !== term) {
      this.#term = term;
      for (const { taker } of this.#waiting.all()) this.#handIfClaimed(taker.id);
    }
    this.#handOut();
    for (const id of [...this.#settling]) this.#settle(id);
  }

  #handOut(): void {
    if (this.#promised.size > 0 || this.#callOff !== undefined) return;
    const wants = this.#wantsFor(this.#waiting.queues(), queue => this.#claimableIn(queue));
    if (wants.length === 0) return;
    this.#promise(wants);
    this.#context.requests.propose([claimCommand(wants)], answer => this.#proposed(wants, answer));
  }

  /** Counts the claimable jobs of a queue. If the queue is rate-limited, sets a timer to retry. */
  #claimableIn(queue: string): number {
    const nowMs = logTimeNow(this.#context);
    const { count, opensAtMs } = roomIn(this.#state, queue, nowMs);
    if (count === 0 && opensAtMs !== undefined) {
      this.#opening?.callOff();
      const atMs = Math.min(opensAtMs, this.#opening?.atMs ?? opensAtMs);
      const callOff = this.#context.timers.after(Math.max(1, atMs - nowMs), () => {
        this.#opening = undefined;
        this.#look();
      });
      this.#opening = { atMs, callOff };
    }
    return count;
  }

  /** Dequeues the oldest waiting requests, as many as the available jobs can serve. */
  #wantsFor(queues: Iterable<string>, jobsIn: (queue: string) => number): readonly Waiter[] {
    const wants: Waiter[] = [];
    for (const queue of [...queues]) {
      const left = jobsPerClaimMax - wants.length;
      wants.push(...this.#waiting.take(queue, Math.min(jobsIn(queue), left)));
    }
    return wants;
  }

  #promise(wants: readonly Waiter[]): void {
    for (const want of wants) this.#promised.set(want.taker.id, want);
  }

  #proposed(wants: readonly Waiter[], answer: RequestAnswer): void {
    if (answer.type === 'appended') {
      this.#context.requests.appliedAt(answer.position, isApplied => {
        // After a leader change, the new leader reports the outcome instead.
        if (isApplied) this.#applied(wants);
      });
      return;
    }
    this.#waitOn(wants);
    this.#callOff ??= this.#context.timers.after(retryMs, () => {
      this.#callOff = undefined;
      this.#look();
    });
  }

  #applied(wants: readonly Waiter[]): void {
    const without = wants.filter(({ taker }) => !this.#handIfClaimed(taker.id));
    this.#waitOn(without);
    this.#look();
  }

  /** Requeues requests that got no jobs at their original positions, unless they have ended. */
  #waitOn(wants: readonly Waiter[]): void {
    for (const { taker } of wants) {
      const want = this.#promised.get(taker.id);
      this.#promised.delete(taker.id);
      if (want === undefined || want.desk.isClosed) continue;
      if (this.#settling.delete(taker.id)) want.desk.listener.empty(taker.id);
      else this.#waiting.add(want);
    }
  }

  /** Delivers the jobs claimed under a request ID. Returns false if there are none. */
  #handIfClaimed(id: string): boolean {
    const want = this.#promised.get(id) ?? this.#waiting.get(id);
    if (want === undefined || this.#state.table.claimed(id).length === 0) return false;
    // A request that reconnects during a release must not get jobs bound for another worker.
    if (this.#returning.has(id)) return false;
    this.#promised.delete(id);
    this.#settling.delete(id);
    this.#waiting.remove(want);
    const { desk } = want;
    if (desk.isClosed) this.#giveBack(id);
    else desk.listener.handed(id);
    return true;
  }

  /** Releases jobs that were claimed but never sent, so another worker gets them immediately. */
  #giveBack(id: string): void {
    const { requests, host } = this.#context;
    if (host.view().role !== 'leader') return;
    const words = this.#state.table
      .claimed(id)
      .map(job => ({ type: 'release', id: idOf(job), token: job.run.token }) as const);
    this.#returning.add(id);
    requests.propose([commandOf({ op: 'jobs.settle', words })], answer => {
      if (answer.type !== 'appended') this.#returned(id);
      else requests.appliedAt(answer.position, isApplied => isApplied && this.#returned(id));
    });
  }

  #returned(id: string): void {
    this.#returning.delete(id);
    // If the release was rejected, the request still holds its jobs and may have reconnected.
    this.#handIfClaimed(id);
  }

  #deposed(leader: NodeId | undefined): void {
    this.#term = undefined;
    const desks = [...this.#desks];
    this.#desks.clear();
    this.#waiting.clear();
    this.#promised.clear();
    this.#settling.clear();
    this.#returning.clear();
    for (const desk of desks) {
      desk.isClosed = true;
      desk.listener.ended(leader);
    }
  }
}

const claimCommand = (wants: readonly Waiter[]): Uint8Array =>
  commandOf({ op: 'jobs.claim', takers: wants.map(({ taker }) => taker) });

const commandOf = (operation: Operation): Uint8Array =>
  encodeCommand({ type: 'tick', idempotencyMaxBytes: undefined, operations: [operation] });

/**
 * Counts, by queue, the jobs that will be claimable once the commands are applied. Queues with
 * their own settings are skipped, because the effect of the settings is known only after apply.
 */
function newlyReady(
  commands: readonly Command[],
  { configured }: JobsState,
): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  const items = commands.flatMap(command => (command.type === 'transact' ? command.items : []));
  for (const operation of items.flatMap(({ transaction }) => transaction.success)) {
    for (const job of operation.op === 'jobs.add' ? operation.jobs : []) {
      const { queue, delayMs, startsAtMs, after } = job;
      const isReady = delayMs + startsAtMs === 0 && after === undefined;
      if (isReady && configured.get(queue) === undefined)
        counts.set(queue, (counts.get(queue) ?? 0) + 1);
    }
  }
  return counts;
}
