import { RequestProblem } from '../../api/core/problem.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { InvalidArgumentError } from '../../common/errors/invalid-argument.ts';
import { type StreamFilter, toConsumerLock } from '../../common/journal-filter.ts';
import { AbortScope, sleep } from '../../common/platform/abort.ts';
import { type BackoffLimits, computeBackoffMs } from '../../common/platform/backoff.ts';
import { isOutOfRoom, repeatWhile } from '../session/patience.ts';
import { UnrepeatableError } from '../session/retry.ts';
import { callFields } from './call-options.ts';
import { all, callback, integer, object, optional } from './checks.ts';
import { EntryWaiter } from './entry-waiter.ts';
import { hasOneStreamFilter, streamFilterFields } from './journal-checks.ts';
import { type JsonObject, type LogEntry, type LogPage, readPage } from './journal-entries.ts';
import { checkTtl } from './lease-keeper.ts';
import { type HeldLock, runWithLock } from './locks.ts';
import { pageMaxItems, type TxnOperation } from './operations.ts';
import {
  checkTransactionRequest,
  runTransaction,
  sendOperation,
  type TxnRequest,
  type TxnResult,
} from './transaction.ts';
import type { ClientSession } from './transport.ts';

type Operations = readonly TxnOperation[];

type ConsumerContext = {
  /**
   * Runs a transaction whose `success` branch also stores the position after this batch, so that it
   * takes effect exactly once. If no call succeeds, the handler gets the entries again.
   */
  commit<const Success extends Operations = [], const Failure extends Operations = []>(
    request?: TxnRequest<Success, Failure>,
  ): Promise<TxnResult<Success, Failure>>;
  /** Aborts when the consumer stops, or this process is no longer the active one. */
  readonly signal: AbortSignal;
};

/** If it returns without calling `commit`, the position is stored then. If it throws, it is retried. */
export type ConsumerHandler<Data = JsonObject> = (
  entries: LogEntry<Data>[],
  context: ConsumerContext,
) => unknown;

export type ConsumeOptions = StreamFilter & {
  /** Where a new consumer starts. Defaults to the oldest retained entry. */
  readonly from?: number | undefined;
  /** The maximum number of entries per batch, up to 10,000. Defaults to 100. */
  readonly limit?: number | undefined;
  /** Milliseconds until another process takes over from one that has died. Defaults to 10,000. */
  readonly ttlMs?: number | undefined;
  /** Receives each error that is followed by a retry. Defaults to a process warning. */
  readonly onError?: ((error: unknown) => void) | undefined;
  /** Stops the consumer. The call rejects with the signal's reason once the handler has returned. */
  readonly signal?: AbortSignal | undefined;
  /** Time limit of each request in milliseconds. Defaults to the client's. */
  readonly timeoutMs?: number | undefined;
};

export const checkConsumeOptions = all(
  object(
    {
      ...streamFilterFields,
      from: optional(integer(1)),
      limit: optional(integer(1, pageMaxItems)),
      ttlMs: checkTtl,
      onError: optional(callback),
      ...callFields,
    },
    { batchSize: 'use "limit"' },
  ),
  hasOneStreamFilter,
);

/** How often an idle consumer stores its progress past other streams, and notices a move. */
const idleCheckMs = 2000;
const handlerBackoff: BackoffLimits = { firstMs: 100, maxMs: 30_000 };
const outageBackoff: BackoffLimits = { firstMs: 100, maxMs: 2000 };
/** Errors that only an operator can end. */
const finalCodes: readonly unknown[] = [
  'forgotten',
  'consumerNotFound',
  'consumerConflict',
  'unauthenticated',
  'permissionDenied',
];

const getCode = (error: unknown): unknown =>
  error instanceof ClusterError || error instanceof RequestProblem ? error.code : undefined;

/** A page, and the stored position from which it was read. */
type Batch<Data> = LogPage<Data> & { readonly from: number; readonly end: number };

/** Runs one call of `client.log.consume`. */
export class Consumer<Data> {
  readonly #session: ClientSession;
  readonly #name: string;
  readonly #handler: ConsumerHandler<Data>;
  readonly #options: ConsumeOptions;
  readonly #scope: AbortScope;
  #failures = 0;

  constructor(
    session: ClientSession,
    name: string,
    handler: ConsumerHandler<Data>,
    options: ConsumeOptions,
  ) {
    this.#session = session;
    this.#name = name;
    this.#handler = handler;
    this.#options = options;
    this.#scope = new AbortScope(options.signal, session.closing);
  }

  async run(): Promise<void> {
    const { signal } = this.#scope;
    try {
      // This happens only once, so that a standby does not recreate a consumer that was removed.
      await this.#open(signal);
      for (;;) await this.#takeTurn(signal);
    } catch (error) {
      if (!signal.aborted) throw error;
      if (signal.reason !== this.#session.closing.reason) throw signal.reason;
    } finally {
      this.#scope.abort();
    }
  }

  /** Creates the consumer if it is new. Waits for storage to be freed, as a running consumer does. */
  async #open(signal: AbortSignal): Promise<void> {
    const { stream, prefix, from: next, timeoutMs } = this.#options;
    const open = { op: 'open_consumer', name: this.#name, stream, prefix, next };
    await repeatWhile(
      () => sendOperation(this.#session, open, { signal, timeoutMs }, () => undefined),
      error => {
        // Opening twice is harmless, so it does not matter that the cluster has lost the result.
        const shouldRepeat = isOutOfRoom(error) || error instanceof UnrepeatableError;
        if (shouldRepeat) this.#report(error);
        return shouldRepeat;
      },
      signal,
    );
  }

  /** Waits for the lock, and works until the lock is lost or the cluster is unavailable. */
  async #takeTurn(signal: AbortSignal): Promise<void> {
    const { ttlMs, timeoutMs } = this.#options;
    const options = { ttlMs, timeoutMs, signal, waitMs: Number.POSITIVE_INFINITY };
    try {
      await runWithLock(
        this.#session,
        toConsumerLock(this.#name),
        lock => this.#work(lock),
        options,
      );
    } catch (error) {
      if (finalCodes.includes(getCode(error))) throw error;
      await this.#reportAndWait(error, outageBackoff, signal);
    }
  }

  async #work(lock: HeldLock): Promise<never> {
    const { stream, prefix, limit, timeoutMs } = this.#options;
    const { signal } = lock;
    const waiter = new EntryWaiter(this.#session, this.#options, signal);
    try {
      for (let position: number | undefined; ; ) {
        const from: number = position ?? (await this.#readPosition(signal));
        const page = await readPage<Data>(this.#session, {
          stream,
          prefix,
          limit,
          timeoutMs,
          signal,
          from: from || undefined,
        }).catch((error: unknown) => {
          const isOvertaken = error instanceof ClusterError && error.code === 'forgotten';
          throw isOvertaken ? this.#createOvertakenError(from, error.oldest) : error;
        });
        const end: number = page.next ?? page.last + 1;
        position = await this.#process({ ...page, from, end }, lock);
        if (position === undefined || page.next !== undefined) waiter.stop();
        else {
          await waiter.wait({ from: end, history: page.history }, idleCheckMs);
          position = undefined;
        }
      }
    } finally {
      waiter.stop();
    }
  }

  async #readPosition(signal: AbortSignal): Promise<number> {
    const { stream, prefix, timeoutMs } = this.#options;
    const name = this.#name;
    const {
      consumers: [stored],
    } = await this.#session.read({ signal, timeoutMs }, (transport, attempt) =>
      transport.listConsumers({ name }, attempt),
    );
    if (stored === undefined || stored.stream !== stream || stored.prefix !== prefix) {
      const detail = `the consumer "${name}" was removed, or is not in the restored backup`;
      throw new RequestProblem('consumerNotFound', detail, 'Call consume again to create it.');
    }
    if (stored.overtaken) throw this.#createOvertakenError(stored.next);
    return stored.next;
  }

  #createOvertakenError(next: number, oldest?: number): ClusterError {
    const name = this.#name;
    const remedy = `to continue without them, run "gossip-raft consumer move ${name} oldest"`;
    return new ClusterError(
      'forgotten',
      `entries from ${next} on were dropped before the consumer "${name}" reached them; ${remedy}`,
      { oldest },
    );
  }

  /** Returns the new position, or undefined if it must be read from the cluster again. */
  async #process(batch: Batch<Data>, lock: HeldLock): Promise<number | undefined> {
    try {
      if (batch.entries.length > 0) await this.#runHandler(await this.#fixStart(batch, lock), lock);
      else if (batch.end > batch.from) await this.#commit(batch, {}, lock);
      this.#failures = 0;
      return batch.end;
    } catch (error) {
      await this.#reportAndWait(error, handlerBackoff, lock.signal);
      return undefined;
    }
  }

  /** Replaces the position "oldest" by a number, so that a trim cannot remove a failed batch unnoticed. */
  async #fixStart(batch: Batch<Data>, lock: HeldLock): Promise<Batch<Data>> {
    const from = batch.from || (batch.entries[0]?.seq ?? 0);
    if (from !== batch.from) await this.#commit({ ...batch, end: from }, {}, lock);
    return { ...batch, from };
  }

  async #runHandler(batch: Batch<Data>, lock: HeldLock): Promise<void> {
    const commits: Promise<TxnResult<Operations, Operations>>[] = [];
    const commit = (request: TxnRequest<Operations, Operations> = {}) => {
      const call = Promise.allSettled(commits).then(earlier => {
        if (!earlier.some(hasSucceeded)) return this.#commit(batch, request, lock);
        const error = new InvalidArgumentError(
          `commit: the entries ${batch.entries[0]?.seq} to ${batch.end - 1} are already committed, so this call had no effect; pass the operations for all entries of a batch to one call`,
        );
        // A retry would get the next batch, and lose the rest of its effects in the same way.
        this.#scope.abort(error);
        throw error;
      });
      // The handler may not await the call. Its failure is reported below.
      call.catch(() => undefined);
      commits.push(call);
      return call as never;
    };
    try {
      await this.#handler(batch.entries, { commit, signal: lock.signal });
    } finally {
      await Promise.allSettled(commits);
    }
    const { succeeded } = await (commits.at(-1) ?? (commit() as (typeof commits)[number]));
    if (!succeeded)
      throw new Error('a comparison of commit failed, so the position was not stored');
  }

  async #commit(
    { from, end, history }: Batch<Data>,
    request: TxnRequest<Operations, Operations>,
    fence: HeldLock,
  ): Promise<TxnResult<Operations, Operations>> {
    checkTransactionRequest(request, 'commit: request');
    // It comes last, so that the handler's operations keep their positions.
    const move = { op: 'moveConsumer', name: this.#name, from, next: end, history } as const;
    const success = [...(request.success ?? []), move];
    const { timeoutMs } = this.#options;
    const result = await runTransaction(
      this.#session,
      { ...request, success },
      { fence, timeoutMs },
    );
    return result.succeeded ? { ...result, results: result.results.slice(0, -1) } : result;
  }

  async #reportAndWait(error: unknown, backoff: BackoffLimits, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    this.#report(error);
    await sleep(computeBackoffMs(this.#failures, backoff), signal);
    this.#failures += 1;
  }

  #report(error: unknown): void {
    const { onError } = this.#options;
    if (onError !== undefined) onError(error);
    else
      process.emitWarning(`the consumer "${this.#name}" failed and will retry: ${String(error)}`);
  }
}

const hasSucceeded = (outcome: PromiseSettledResult<{ readonly succeeded: boolean }>): boolean =>
  outcome.status === 'fulfilled' && outcome.value.succeeded;
