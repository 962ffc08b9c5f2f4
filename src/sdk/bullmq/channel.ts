import {
  type BullOperation,
  type BullQueryName,
  type BullResult,
  type EventPage,
  type EventPoll,
  type FetchWait,
  operationsPerRequestMax,
  queriesPerRequestMax,
  type WaitedFetch,
} from '../../api/bullmq/requests.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { onAbort, sleep } from '../../common/platform/abort.ts';
import { nextTurn, system } from '../../common/platform/system.ts';
import { mebibyte } from '../../common/types.ts';
import type { QueryFields, QueryResult } from '../../machines/runtime/registry.ts';
import { isTransient } from '../session/retry.ts';
import type { RequestOptions, Session } from '../session/session.ts';
import { isRefusal } from './errors.ts';
import { type BullTransport, retryWaitMs, type WaitingFetch } from './transport.ts';
import { sendWaitingFetch } from './waiting-fetch.ts';

/** Lets a call outlast its time limit during an outage. */
export type Patience = {
  /** Whether the call still waits. */
  holds(): boolean;
  /** Receives the error with which other calls have ended. */
  report(error: ClusterError): void;
};

export type CallOptions = {
  /** Aborts when the outcome no longer matters. The call may still take effect. */
  readonly abandoned?: AbortSignal | undefined;
  readonly patience?: Patience | undefined;
};

/** `subject` is the job of a move, or the token of a fetch. */
type Work = { readonly queue: string; readonly subject: string };

type Call = CallOptions & {
  readonly isWrite: boolean;
  readonly json: string;
  /** How many ordinary calls it counts as. */
  readonly weight: number;
  /** Set for a claim or an outcome, which need not wait for those of other jobs. */
  readonly work: Work | undefined;
  readonly isAdd: boolean;
  resolve(outcome: object): void;
  reject(error: unknown): void;
};

type Traits = Pick<Call, 'isWrite' | 'weight' | 'work' | 'isAdd'>;
const readTraits: Traits = { isWrite: false, weight: 1, work: undefined, isAdd: false };

/** A request takes no further calls beyond this length. */
const requestMaxLength = mebibyte;
/** Every server blocks while it applies a request, so one holds few calls that touch many jobs. */
const bulkWeight = 20;
const isBulk = (operation: BullOperation): boolean =>
  operation.op === 'bullmq.steerMany' ||
  operation.op === 'bullmq.sweep' ||
  (operation.op === 'bullmq.configure' && operation.change.type === 'trimEvents');
const waitingMaxLength = 256 * mebibyte;
const requestsInFlightMax = 4;
/** With this many calls in flight, a queue gains more from one large batch than from not waiting. */
const busyQueueCalls = 4;
/** How long a claimed job waits for the response to an add, which may be its own. */
const addGraceMs = 10;

/** The claims and outcomes of different jobs have no order that a program could rely on. */
function findWork(operation: BullOperation): Work | undefined {
  if (operation.op === 'bullmq.move')
    return { queue: operation.queue, subject: `job ${operation.id}` };
  if (operation.op !== 'bullmq.fetch') return undefined;
  return { queue: operation.queue, subject: `token ${operation.request.token}` };
}

/**
 * Runs calls in the order they were made, as a Redis connection does. One request is in flight at a
 * time, and the calls that arrive meanwhile share the next. Only the claims and outcomes of
 * different jobs may overtake each other, so that workers do not wait for each other's requests.
 *
 * All backends of a factory share one channel. Lock renewals and long listings have their own.
 */
export class Channel {
  readonly #session: Session<BullTransport>;
  /** For a listing's channel, the channel whose earlier writes its reads must see. */
  readonly #main: Channel | undefined;
  /** Whether its requests may use the socket, where they can wait behind others. */
  readonly #isShareable: boolean;
  #waiting: Call[] = [];
  #waitingLength = 0;
  /** The calls of each request in flight, with the promise of its end. */
  readonly #inFlight = new Map<readonly Call[], Promise<void>>();
  #isScheduled = false;
  /** Whether a write may be waiting or in flight. */
  #hasWrites = false;
  #renewals: Channel | undefined;

  constructor(session: Session<BullTransport>, main?: Channel, isShareable = true) {
    this.#isShareable = isShareable;
    this.#session = session;
    this.#main = main;
  }

  /** A channel for lock renewals, which wait for no other call. */
  get renewals(): Channel {
    this.#renewals ??= new Channel(this.#session, undefined, false);
    return this.#renewals;
  }

  /** Creates a channel for reads that later calls of this one do not wait for. */
  createListingChannel(): Channel {
    return new Channel(this.#session, this);
  }

  write<Op extends BullOperation['op']>(
    operation: BullOperation & { readonly op: Op },
    options: CallOptions = {},
  ): Promise<Extract<BullResult, { readonly op: Op }>> {
    const weight = isBulk(operation) ? bulkWeight : 1;
    const traits = { work: findWork(operation), isAdd: operation.op === 'bullmq.add' };
    return this.#enqueue(operation, { isWrite: true, weight, ...traits }, options);
  }

  read<Name extends BullQueryName>(
    query: Name,
    input: QueryFields<Name>,
    options: CallOptions = {},
  ): Promise<QueryResult<Name>> {
    return this.#enqueue(Object.assign({ query }, input), readTraits, options);
  }

  /** A long poll waits for no other call. */
  poll(poll: EventPoll, signal: AbortSignal): Promise<EventPage> {
    return this.#session.read(
      { signal, isUrgent: true, longPollMs: poll.waitMs },
      (transport, attempt) =>
        transport.poll(
          { ...poll, waitMs: Math.ceil(attempt.waitMs || Math.min(poll.waitMs, retryWaitMs)) },
          attempt,
        ),
    );
  }

  /** Sends a fetch that waits for a job, beside all other calls. See `sendWaitingFetch`. */
  async fetchWhenReady(
    fetch: WaitingFetch & FetchWait,
    report: Patience['report'],
  ): Promise<WaitedFetch | undefined> {
    const waited = await sendWaitingFetch(this.#session, fetch, report);
    await this.#awaitAdd(fetch.interrupted);
    return waited;
  }

  /** The caller of `add` resumes before a worker receives that job. */
  async #awaitAdd(signal: AbortSignal): Promise<void> {
    for (const [calls, ended] of [...this.#inFlight]) {
      if (!calls.some(({ isAdd }) => isAdd)) continue;
      await Promise.race([ended, sleep(addGraceMs, signal)]);
      await nextTurn();
    }
  }

  /** Without a `call`, it resolves once the earlier calls have ended. */
  #enqueue<Outcome>(
    call: object | undefined,
    { isWrite, weight, work, isAdd }: Traits,
    { abandoned, patience }: CallOptions,
  ): Promise<Outcome> {
    return new Promise<object>((resolve, reject) => {
      const json = call === undefined ? '' : JSON.stringify(call);
      // A worker has few calls at a time, and refusing one would fail its job.
      if (this.#waitingLength > waitingMaxLength && patience === undefined) {
        const message = `over ${waitingMaxLength / mebibyte} MiB of BullMQ calls wait to be sent; await them`;
        throw new ClusterError('overloaded', message);
      }
      this.#waitingLength += json.length;
      this.#hasWrites ||= isWrite;
      this.#waiting.push({
        isWrite,
        json,
        weight,
        work,
        isAdd,
        abandoned,
        patience,
        resolve,
        reject,
      });
      this.#sendSoon();
    }) as Promise<Outcome>;
  }

  /** The wait lets the callers that a response has just resumed join the next request. */
  #sendSoon(): void {
    if (this.#isScheduled || !this.#maySend(this.#waiting[0])) return;
    this.#isScheduled = true;
    system.setImmediate(() => {
      this.#isScheduled = false;
      while (this.#waiting[0]?.json === '' && this.#inFlight.size === 0)
        this.#waiting.shift()?.resolve({});
      const calls = this.#takeBatch();
      if (calls.length === 0) return;
      const ended = this.#send(calls).then(() => {
        this.#inFlight.delete(calls);
        this.#hasWrites &&= this.#waiting.length + this.#inFlight.size > 0;
        this.#sendSoon();
      });
      this.#inFlight.set(calls, ended);
    });
  }

  #maySend(call: Call | undefined): boolean {
    if (call === undefined || this.#inFlight.size >= requestsInFlightMax) return false;
    if (this.#inFlight.size === 0) return true;
    if (call.work === undefined) return false;
    const sent = [...this.#inFlight.keys()].flatMap(calls => calls.map(({ work }) => work));
    if (sent.includes(undefined)) return false;
    const { queue, subject } = call.work;
    const own = sent.filter(work => work?.queue === queue);
    return own.length < busyQueueCalls && !own.some(work => work?.subject === subject);
  }

  #takeBatch(): readonly Call[] {
    const isWrite = this.#waiting[0]?.isWrite;
    const weightMax = isWrite ? operationsPerRequestMax : queriesPerRequestMax;
    let count = 0;
    let weight = 0;
    let length = 0;
    for (const call of this.#waiting) {
      const isFull =
        weight >= weightMax || (count > 0 && length + call.json.length > requestMaxLength);
      if (isFull || call.isWrite !== isWrite || call.json === '' || !this.#maySend(call)) break;
      count += 1;
      weight += call.weight;
      length += call.json.length;
    }
    this.#waitingLength -= length;
    return this.#waiting.splice(0, count);
  }

  async #send(calls: readonly Call[]): Promise<void> {
    let openCalls = calls;
    // A write that may have been applied keeps its request, whose idempotency key prevents a repeat.
    const extendDeadline = (error: ClusterError): number => {
      if (error.outcome !== 'unknown' || !openCalls.some(isPatient)) return 0;
      openCalls = this.#endImpatientCalls(openCalls, error);
      return this.#session.timeoutMs;
    };
    const { options, detach } = abortOnceAbandoned(calls);
    try {
      await resolveInOrder(calls, await this.#request(calls, { ...options, extendDeadline }));
    } catch (error) {
      if (options.signal?.aborted) for (const call of calls) call.reject(call.abandoned?.reason);
      else await this.#handleFailure(openCalls, error);
    } finally {
      detach();
    }
  }

  async #request(calls: readonly Call[], options: RequestOptions): Promise<readonly object[]> {
    const texts = calls.map(({ json }) => json);
    const main = this.#main;
    if (main !== undefined) await main.#finishWrites();
    // Only listings can be many enough to need the session's limit on requests in flight.
    const settings = { ...options, isUrgent: main === undefined, isShareable: this.#isShareable };
    return calls[0]?.isWrite
      ? await this.#session.write(settings, (transport, attempt) => transport.write(texts, attempt))
      : await this.#session.read(settings, (transport, attempt) => transport.read(texts, attempt));
  }

  async #finishWrites(): Promise<void> {
    if (this.#hasWrites) await this.#enqueue(undefined, readTraits, {});
  }

  async #handleFailure(calls: readonly Call[], error: unknown): Promise<void> {
    if (isTransient(error)) {
      const patientCalls = this.#endImpatientCalls(calls, error);
      this.#setWaiting([...patientCalls, ...this.#waiting]);
    } else if (calls.length > 1 && isRefusal(error)) {
      // One call may have caused it, and the others must not fail with it.
      await this.#send(calls.slice(0, calls.length >> 1));
      await this.#send(calls.slice(calls.length >> 1));
    } else for (const call of calls) call.reject(error);
  }

  /**
   * Rejects the calls that do not wait out an outage, and returns the other sent ones. It includes
   * the waiting calls, each of which would otherwise take its whole time limit in turn.
   */
  #endImpatientCalls(sentCalls: readonly Call[], error: ClusterError): Call[] {
    const waiters = new Set<Patience | undefined>();
    const keepPatient = (call: Call): boolean => {
      if (isPatient(call)) waiters.add(call.patience);
      else call.reject(error);
      return isPatient(call);
    };
    const patientCalls = sentCalls.filter(keepPatient);
    this.#setWaiting(this.#waiting.filter(keepPatient));
    for (const patience of waiters) queueMicrotask(() => patience?.report(error));
    return patientCalls;
  }

  #setWaiting(calls: Call[]): void {
    this.#waiting = calls;
    this.#waitingLength = calls.reduce((length, { json }) => length + json.length, 0);
  }
}

const isPatient = ({ patience }: Call): boolean => patience?.holds() === true;

/** Aborts a request once all its calls are abandoned, so that a process can exit during an outage. */
function abortOnceAbandoned(calls: readonly Call[]): {
  readonly options: RequestOptions;
  detach(): void;
} {
  const signals = calls.flatMap(({ abandoned }) => abandoned ?? []);
  if (signals.length < calls.length) return { options: {}, detach: () => undefined };
  const controller = new AbortController();
  const unsubscribes = signals.map(signal =>
    onAbort(signal, () => {
      if (signals.every(({ aborted }) => aborted)) controller.abort(signal.reason);
    }),
  );
  const detach = (): void => {
    for (const unsubscribe of unsubscribes) unsubscribe();
  };
  return { options: { signal: controller.signal }, detach };
}

/** The caller of `add` resumes before a worker receives that job from the same request. */
async function resolveInOrder(
  calls: readonly Call[],
  outcomes: readonly { readonly op?: string }[],
): Promise<void> {
  for (const [index, call] of calls.entries()) {
    const outcome = outcomes[index] ?? {};
    if (outcomes[index - 1]?.op === 'bullmq.add' && outcome.op === 'bullmq.fetch') await nextTurn();
    call.resolve(outcome);
  }
}
