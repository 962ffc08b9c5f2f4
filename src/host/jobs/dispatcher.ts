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

/** A leader that takes no proposals now is asked again then. */
const retryMs = 100;
/** When this many wait, the next one is sent away. */
const waitingMax = 100_000;

/** Whoever asks for workers: a client server, say, at the other end of a stream. */
export type DeskListener = {
  /** The request has got jobs: those that the state holds under its id. */
  handed(id: string): void;
  /** The request has got none, and waits no longer. */
  empty(id: string): void;
  /** This server leads no more: whoever waits asks the next leader under the same id. */
  ended(leader: NodeId | undefined): void;
};

export type Desk = {
  /** Somebody wants to work, and waits until there is something. */
  want(taker: TakerWanting): void;
  /** It waits no longer: it is told what it has got by now, or that it is nothing. */
  settle(id: string): void;
  /**
   * Nobody is there any more. Jobs that were sent stay with their workers until their leases end:
   * a worker that never got them looks the same as one that is cut off and works on them.
   */
  close(): void;
};

type Opened = { readonly listener: DeskListener; isClosed: boolean };
type Waiter = Want<Opened>;

/**
 * Hands out jobs, at the leader. Who waits is known to it alone, and costs no entries; one entry
 * gives to as many workers as there are jobs for, in the order in which they have come. While it is
 * on its way, others gather for the next.
 *
 * What a worker has got stands in the state under the id of its request. So whatever happens to a
 * connection or a leader, who asks again under the same id gets the same, and nothing twice.
 */
export class JobDispatcher {
  readonly #context: HostContext;
  readonly #waiting = new WaitingWorkers<Opened>();
  /** Handed out by entries that are on their way. */
  readonly #promised = new Map<string, Waiter>();
  /** Requests that wait no longer than for what is on its way. */
  readonly #settling = new Set<string>();
  /** What they have got is on its way back. */
  readonly #returning = new Set<string>();
  readonly #desks = new Set<Opened>();
  #order = 0;
  /** The term in which this server hands out jobs; undefined while it does not. */
  #term: number | undefined;
  #callOff: (() => void) | undefined;
  /** When the first of the queues that wait for their rate may hand out more. */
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

  /** Requests that wait for jobs here. */
  get waitingCount(): number {
    return this.#waiting.size + this.#promised.size;
  }

  /** Those of them that would take jobs of a queue. */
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
   * Proposes commands of clients. Jobs that they bring, and for which somebody waits, are handed
   * out behind them by the same round.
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

  /** Who wait for what the commands bring. */
  #wantsOf(commands: readonly Command[]): readonly Waiter[] {
    if (this.#waiting.size === 0 || !this.#isServing) return [];
    const counts = newlyReady(commands, this.#state);
    return this.#wantsFor(counts.keys(), queue => counts.get(queue) ?? 0);
  }

  #want(taker: TakerWanting, desk: Opened): void {
    // It was on its way when this server was deposed. Kept until it leads again, it would have what
    // another leader has given to the worker taken away, for there is nobody at the desk.
    if (desk.isClosed) return;
    const { id } = taker;
    // Whoever comes again, over another connection, has the place that it had.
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
    // An older leader may have given it something that is not applied here yet.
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

  /** It waits only because others are given theirs first. */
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

  /** It leads, and has applied all that those before it have handed out. */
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

  /** A queue that waits for its rate is looked at again when it may hand out more. */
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

  /** The first who wait, as many as there are jobs for; they wait no more. */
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
        // Of what another leader has made of it, that one tells.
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

  /** There was nothing for them: they keep their places, if they are there still. */
  #waitOn(wants: readonly Waiter[]): void {
    for (const { taker } of wants) {
      const want = this.#promised.get(taker.id);
      this.#promised.delete(taker.id);
      if (want === undefined || want.desk.isClosed) continue;
      if (this.#settling.delete(taker.id)) want.desk.listener.empty(taker.id);
      else this.#waiting.add(want);
    }
  }

  /** Tells a request what it has got; false when that is nothing. */
  #handIfClaimed(id: string): boolean {
    const want = this.#promised.get(id) ?? this.#waiting.get(id);
    if (want === undefined || this.#state.table.claimed(id).length === 0) return false;
    // Who comes back a moment too late would be told of jobs that the next one is about to get.
    if (this.#returning.has(id)) return false;
    this.#promised.delete(id);
    this.#settling.delete(id);
    this.#waiting.remove(want);
    const { desk } = want;
    if (desk.isClosed) this.#giveBack(id);
    else desk.listener.handed(id);
    return true;
  }

  /** The jobs of this request were never sent: the next worker gets them at once. */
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
    // It may be back, and have them still: the leader could propose nothing.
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
 * Jobs that can be handed out as soon as the commands are applied, by queue. What the settings of a
 * queue make of them is known only then.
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
