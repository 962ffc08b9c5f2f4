import { setMaxListeners } from 'node:events';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { AbortScope, sleep, unlessAborted } from '../../common/platform/abort.ts';
import { system } from '../../common/platform/system.ts';
import { timerMaxMs } from '../../common/types.ts';
import type { Endpoints } from './attempt.ts';
import type { CallOptions } from './call-options.ts';
import { CallSlots } from './call-slots.ts';
import { ClientClosedError } from './client-closed-error.ts';
import { ReconnectPolicy } from './reconnect-policy.ts';
import {
  type Call,
  isEndpointFault,
  isTransient,
  type RetryOptions,
  sendWithRetries,
} from './retry.ts';
import { Semaphore } from './semaphore.ts';
import { StartPacer } from './start-pacer.ts';

export type SessionOptions = {
  readonly timeoutMs: number;
  readonly onRetry: ((error: ClusterError) => void) | undefined;
};

export type RequestOptions = CallOptions &
  RetryOptions & {
    readonly idempotencyKey?: string | undefined;
    /**
     * Sends a write without an idempotency key. If true, applying it twice does no harm. If false, it
     * is not sent again after an attempt with an unknown outcome.
     */
    readonly isRepeatable?: boolean;
    /** Lets the request run while the client is closing. */
    readonly outlivesClose?: boolean;
    /** Limits the whole call in milliseconds, including a long poll, which `timeoutMs` does not. */
    readonly limitMs?: number;
    /** Like the session's `onRetry`, for this request only. */
    readonly onRetry?: SessionOptions['onRetry'];
  };

/** A write that is sent with less of its time left would probably end with an unknown outcome. */
export const queueShare = 0.9;
/** How long `close` waits for the cluster to revoke leases. Otherwise they expire. */
const cleanUpMaxMs = 2000;
/** Leaves `close` the time to try another endpoint if the first is hung. */
const cleanUpAttemptMs = 800;

/** Runs the calls of one client on its transport, with deadlines, retries and cancellation. */
export class Session<Transport extends Endpoints = Endpoints> {
  readonly #transport: Transport;
  readonly #options: SessionOptions;
  readonly #permits: Semaphore;
  readonly #slots = new CallSlots();
  readonly #firstReads = new StartPacer();
  readonly #closing = new AbortController();
  readonly #closed = new AbortController();
  readonly #cleanUps = new Set<Promise<unknown>>();
  #closeResult: Promise<void> | undefined;

  constructor(transport: Transport, options: SessionOptions) {
    this.#transport = transport;
    this.#options = options;
    this.#permits = new Semaphore(transport.concurrencyMax);
    // A transport may listen to them once per request.
    setMaxListeners(0, this.#closing.signal, this.#closed.signal);
  }

  /** The default time limit of a call. */
  get timeoutMs(): number {
    return this.#options.timeoutMs;
  }

  /** Aborts when `close` is called. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  /** Whether the transport has an optional method. */
  supports(method: keyof Transport): boolean {
    return this.#transport[method] !== undefined;
  }

  /** Sends a request that is safe to repeat and whose outcome does not matter after a failure. */
  read<Result>(options: RequestOptions, send: Call<Transport, Result>['send']): Promise<Result> {
    return this.#request(options, {
      send,
      isWrite: false,
      isRepeatable: true,
      idempotencyKey: undefined,
    });
  }

  /** Sends a request that takes effect at most once, however often it is retried. */
  write<Result>(options: RequestOptions, send: Call<Transport, Result>['send']): Promise<Result> {
    const { idempotencyKey } = options;
    const needsKey = options.isRepeatable === undefined && !this.#transport.retriesItself;
    const isRepeatable = options.isRepeatable ?? (needsKey || idempotencyKey !== undefined);
    const needsSlot = needsKey && idempotencyKey === undefined;
    return this.#request(options, { send, isWrite: true, isRepeatable, idempotencyKey }, needsSlot);
  }

  async #request<Result>(
    { signal: callerSignal, timeoutMs = this.timeoutMs, ...options }: RequestOptions,
    request: Pick<Call<Transport, Result>, 'send' | 'isWrite' | 'isRepeatable' | 'idempotencyKey'>,
    needsSlot = false,
  ): Promise<Result> {
    const { limitMs = Number.POSITIVE_INFINITY } = options;
    const deadlineMs = system.now() + timeoutMs;
    const latestDeadlineMs = system.now() + limitMs;
    const ownSignal = options.outlivesClose ? this.#closed.signal : this.closing;
    // Creating a signal costs as much as the rest of a call.
    const scope = callerSignal && new AbortScope(callerSignal, ownSignal);
    const signal = scope?.signal ?? ownSignal;
    let hasPermit = false;
    try {
      if (!options.isUrgent) {
        const waitMs = Math.ceil(queueShare * Math.min(timeoutMs, limitMs, timerMaxMs));
        hasPermit = this.#permits.tryAcquire() || (await this.#permits.acquire(waitMs, signal));
        signal.throwIfAborted();
        if (!hasPermit) throw this.#overloadedError(waitMs);
      }
      const onRetry = (error: ClusterError): void => this.#reportRetry(error, options);
      const closing = this.closing.aborted && { firstAttemptMs: cleanUpAttemptMs };
      const call = {
        signal,
        deadlineMs,
        latestDeadlineMs,
        ...options,
        ...closing,
        ...request,
        onRetry,
      };
      if (!needsSlot) return await sendWithRetries(this.#transport, call);
      return await this.#slots.use(call.send, send =>
        sendWithRetries(this.#transport, { ...call, send }),
      );
    } finally {
      if (hasPermit) this.#permits.release();
      scope?.detach();
    }
  }

  #overloadedError(waitMs: number): ClusterError {
    const message =
      `the request was not sent within ${waitMs} ms, because the client's limit of ` +
      `${this.#transport.concurrencyMax} requests in flight was reached; send fewer at once`;
    return new ClusterError('overloaded', message);
  }

  #reportRetry(error: ClusterError, request: Pick<RequestOptions, 'onRetry'>): void {
    // An exception in a callback must not change the outcome of the request.
    for (const { onRetry } of [this.#options, request]) queueMicrotask(() => onRetry?.(error));
  }

  /** Runs the read that fixes the start of a stream, in turn with those of other streams. */
  async readStart<Result>(
    { signal, timeoutMs = this.timeoutMs }: CallOptions & { readonly signal: AbortSignal },
    read: () => Promise<Result>,
  ): Promise<Result> {
    const endTurn = await this.#firstReads.enter(signal, timeoutMs);
    try {
      const result = await read();
      endTurn(false);
      return result;
    } finally {
      endTurn(true);
    }
  }

  /**
   * Yields the items of a stream, and reopens it until `signal` aborts or an error is permanent.
   * `timeoutMs` limits the attempts to connect for the first time, and later the total time that an
   * interrupted stream waits after `overloaded`.
   * `open` receives the share of that time which one attempt may take to connect.
   */
  async *follow<Item>(
    options: RequestOptions & { readonly signal: AbortSignal },
    open: (transport: Transport, connectTimeoutMs: number) => AsyncIterable<Item>,
  ): AsyncGenerator<Item, never> {
    const { signal, timeoutMs = this.timeoutMs } = options;
    const policy = new ReconnectPolicy(this.#transport, timeoutMs);
    for (;;) {
      signal.throwIfAborted();
      try {
        for await (const item of open(this.#transport, policy.connectTimeoutMs)) {
          policy.onItem();
          yield item;
        }
      } catch (error) {
        signal.throwIfAborted();
        if (!this.canReopen(error) || !policy.onFailure(error)) throw error;
        this.#reportRetry(error, options);
      }
      await sleep(policy.nextDelayMs(), signal);
    }
  }

  /** Whether `follow` reopens a stream that fails with this error. */
  canReopen(error: unknown): error is ClusterError {
    return isTransient(error) || (isEndpointFault(error) && this.#transport.endpointCount > 1);
  }

  /** Lets `close` wait for work that frees something in the cluster. A failure is ignored. */
  cleanUp(work: Promise<unknown>): void {
    const settled: Promise<unknown> = work
      .catch(() => undefined)
      .then(() => this.#cleanUps.delete(settled));
    this.#cleanUps.add(settled);
  }

  close(): Promise<void> {
    this.#closeResult ??= Promise.resolve().then(() => this.#finishClosing());
    this.#closing.abort(new ClientClosedError());
    return this.#closeResult;
  }

  async #finishClosing(): Promise<void> {
    const { signal } = this.#closed;
    const abort = (): void => this.#closed.abort(new ClientClosedError());
    const timer = system.setTimeout(abort, cleanUpMaxMs);
    while (this.#cleanUps.size > 0 && !signal.aborted) {
      await unlessAborted(Promise.all(this.#cleanUps), signal).catch(() => undefined);
    }
    system.clearTimeout(timer);
    abort();
    this.#transport.close();
  }
}
