import {
  type BullOperation,
  type BullQueryName,
  type BullResult,
  type EventPage,
  type EventPoll,
  operationsPerRequestMax,
  queriesPerRequestMax,
} from '../../api/bullmq/requests.ts';
import { RequestProblem } from '../../api/core/problem.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { realTimers } from '../../common/platform/real-timers.ts';
import { mebibyte } from '../../common/types.ts';
import type { QueryFields, QueryResult } from '../../machines/runtime/registry.ts';
import { isTransient } from '../session/retry.ts';
import type { Session } from '../session/session.ts';
import { onAbort } from '../session/signals.ts';
import type { BullTransport } from './transport.ts';

type Call = {
  readonly isWrite: boolean;
  readonly json: string;
  /** How many ordinary calls it counts as. */
  readonly weight: number;
  /** Aborts when the outcome no longer matters. The call may still take effect. */
  readonly abandoned: AbortSignal | undefined;
  resolve(outcome: object): void;
  reject(error: unknown): void;
};

/** A request takes no further calls beyond this length. */
const requestMaxLength = mebibyte;
/** Every server blocks while it applies a request, so one holds few calls that touch many jobs. */
const bulkWeight = 20;
const isBulk = (operation: BullOperation): boolean =>
  operation.op === 'bullmq.steerMany' ||
  (operation.op === 'bullmq.configure' && operation.change.type === 'trimEvents');
const waitingMaxLength = 256 * mebibyte;

/**
 * Runs the calls of all backends of one factory in the order they were made, as a Redis connection
 * does. One request is in flight at a time, and the calls that arrive meanwhile share the next.
 */
export class Channel {
  readonly #session: Session<BullTransport>;
  readonly #waiting: Call[] = [];
  #waitingLength = 0;
  #isRunning = false;

  constructor(session: Session<BullTransport>) {
    this.#session = session;
  }

  write<Op extends BullOperation['op']>(
    operation: BullOperation & { readonly op: Op },
    abandoned?: AbortSignal,
  ): Promise<Extract<BullResult, { readonly op: Op }>> {
    return this.#enqueue(true, operation, isBulk(operation) ? bulkWeight : 1, abandoned);
  }

  read<Name extends BullQueryName>(
    query: Name,
    input: QueryFields<Name>,
  ): Promise<QueryResult<Name>> {
    return this.#enqueue(false, Object.assign({ query }, input));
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

  #enqueue<Outcome>(
    isWrite: boolean,
    call: object,
    weight = 1,
    abandoned?: AbortSignal,
  ): Promise<Outcome> {
    return new Promise<object>((resolve, reject) => {
      const json = JSON.stringify(call);
      if (this.#waitingLength > waitingMaxLength) {
        const message = `over ${waitingMaxLength / mebibyte} MiB of BullMQ calls wait to be sent; await them`;
        throw new ClusterError('overloaded', message);
      }
      this.#waitingLength += json.length;
      this.#waiting.push({ isWrite, json, weight, abandoned, resolve, reject });
      if (this.#isRunning) return;
      this.#isRunning = true;
      this.#sendSoon();
    }) as Promise<Outcome>;
  }

  /** The wait lets the callers that a response has just resumed join the next request. */
  #sendSoon(): void {
    realTimers.setImmediate(async () => {
      await this.#send(this.#takeBatch());
      this.#isRunning = this.#waiting.length > 0;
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
      if (isFull || call.isWrite !== isWrite) break;
      count += 1;
      weight += call.weight;
      length += call.json.length;
    }
    this.#waitingLength -= length;
    return this.#waiting.splice(0, count);
  }

  async #send(calls: readonly Call[]): Promise<void> {
    const texts = calls.map(({ json }) => json);
    const { options, detach } = abortOnceAbandoned(calls);
    try {
      const outcomes = calls[0]?.isWrite
        ? await this.#session.write(options, (transport, attempt) =>
            transport.write(texts, attempt),
          )
        : await this.#session.read(options, (transport, attempt) => transport.read(texts, attempt));
      await resolveInOrder(calls, outcomes);
    } catch (error) {
      if (options.signal?.aborted) {
        for (const call of calls) call.reject(call.abandoned?.reason);
        return;
      }
      if (calls.length > 1 && isRefusal(error)) {
        // One call may have caused it, and the others must not fail with it.
        await this.#send(calls.slice(0, calls.length >> 1));
        await this.#send(calls.slice(calls.length >> 1));
        return;
      }
      // In an outage, each waiting request would take its whole time limit in turn.
      const failedCalls = isTransient(error) ? this.#takeAll() : [];
      for (const call of [...calls, ...failedCalls]) call.reject(error);
    } finally {
      detach();
    }
  }

  #takeAll(): readonly Call[] {
    this.#waitingLength = 0;
    return this.#waiting.splice(0);
  }
}

/** Aborts a request once all its calls are abandoned, so that a process can exit during an outage. */
function abortOnceAbandoned(calls: readonly Call[]) {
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

const isRefusal = (error: unknown): boolean =>
  error instanceof RequestProblem ||
  (error instanceof ClusterError && error.outcome === 'rejected' && !isTransient(error));
