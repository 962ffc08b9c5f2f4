import {
  type BullOperation,
  type BullQueryName,
  type BullResult,
  type EventPage,
  type EventPoll,
  operationsPerRequestMax,
  queriesPerRequestMax,
} from '../../api/bullmq/requests.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { realTimers } from '../../common/platform/real-timers.ts';
import { mebibyte } from '../../common/types.ts';
import type { QueryFields, QueryResult } from '../../machines/runtime/registry.ts';
import { isTransient } from '../session/retry.ts';
import type { RequestOptions, Session } from '../session/session.ts';
import { onAbort } from '../session/signals.ts';
import { isRefusal } from './errors.ts';
import type { BullTransport } from './transport.ts';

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

type Call = CallOptions & {
  readonly isWrite: boolean;
  readonly json: string;
  /** How many ordinary calls it counts as. */
  readonly weight: number;
  resolve(outcome: object): void;
  reject(error: unknown): void;
};

/** A request takes no further calls beyond this length. */
const requestMaxLength = mebibyte;
/** Every server blocks while it applies a request, so one holds few calls that touch many jobs. */
const bulkWeight = 20;
const isBulk = (operation: BullOperation): boolean =>
  operation.op === 'bullmq.steerMany' ||
  operation.op === 'bullmq.sweep' ||
  (operation.op === 'bullmq.configure' && operation.change.type === 'trimEvents');
const waitingMaxLength = 256 * mebibyte;

/**
 * Runs calls in the order they were made, as a Redis connection does. One request is in flight at a
 * time, and the calls that arrive meanwhile share the next.
 *
 * All backends of a factory share one channel. Lock renewals and long listings have their own.
 */
export class Channel {
  readonly #session: Session<BullTransport>;
  /** For a listing's channel, the channel whose earlier writes its reads must see. */
  readonly #main: Channel | undefined;
  #waiting: Call[] = [];
  #waitingLength = 0;
  #isRunning = false;
  /** Whether a write may be waiting or in flight. */
  #hasWrites = false;
  #renewals: Channel | undefined;

  constructor(session: Session<BullTransport>, main?: Channel) {
    this.#session = session;
    this.#main = main;
  }

  /** A channel for lock renewals, which wait for no other call. */
  get renewals(): Channel {
    this.#renewals ??= new Channel(this.#session);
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
    return this.#enqueue(true, operation, weight, options);
  }

  read<Name extends BullQueryName>(
    query: Name,
    input: QueryFields<Name>,
    options: CallOptions = {},
  ): Promise<QueryResult<Name>> {
    return this.#enqueue(false, Object.assign({ query }, input), 1, options);
  }

  /** A long poll waits for no other call. */
  poll(poll: EventPoll, signal: AbortSignal): Promise<EventPage> {
    return this.#session.read(
      { signal, isUrgent: true, longPollMs: poll.waitMs },
      (transport, attempt) =>
        transport.poll(
          { ...poll, waitMs: Math.ceil(attempt.waitMs || Math.min(poll.waitMs, 100)) },
          attempt,
        ),
    );
  }

  /** Without a `call`, it resolves once the earlier calls have ended. */
  #enqueue<Outcome>(
    isWrite: boolean,
    call: object | undefined,
    weight: number,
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
      this.#waiting.push({ isWrite, json, weight, abandoned, patience, resolve, reject });
      if (this.#isRunning) return;
      this.#isRunning = true;
      this.#sendSoon();
    }) as Promise<Outcome>;
  }

  /** The wait lets the callers that a response has just resumed join the next request. */
  #sendSoon(): void {
    realTimers.setImmediate(async () => {
      while (this.#waiting[0]?.json === '') this.#waiting.shift()?.resolve({});
      if (this.#waiting.length > 0) await this.#send(this.#takeBatch());
      this.#isRunning = this.#waiting.length > 0;
      this.#hasWrites &&= this.#isRunning;
      if (this.#isRunning) this.#sendSoon();
    });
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
      if (isFull || call.isWrite !== isWrite || call.json === '') break;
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
    const settings = { ...options, isUrgent: main === undefined };
    return calls[0]?.isWrite
      ? await this.#session.write(settings, (transport, attempt) => transport.write(texts, attempt))
      : await this.#session.read(settings, (transport, attempt) => transport.read(texts, attempt));
  }

  async #finishWrites(): Promise<void> {
    if (this.#hasWrites) await this.#enqueue(false, undefined, 0, {});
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
    if (outcomes[index - 1]?.op === 'bullmq.add' && outcome.op === 'bullmq.fetch')
      await new Promise(resolve => realTimers.setImmediate(resolve));
    call.resolve(outcome);
  }
}
