import { inspect } from 'node:util';
import { RequestProblem } from '../../api/core/problem.ts';
import { consumerErrorMaxLength } from '../../common/consumer-limits.ts';
import { copyOptions } from '../../common/copy-arguments.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { InvalidArgumentError } from '../../common/errors/invalid-argument.ts';
import { checkSurplus } from '../../common/errors/surplus-arguments.ts';
import { type StreamFilter, toConsumerLock } from '../../common/journal-filter.ts';
import { AbortScope, sleep, unlessAborted } from '../../common/platform/abort.ts';
import { type BackoffLimits, computeBackoffMs } from '../../common/platform/backoff.ts';
import { system } from '../../common/platform/system.ts';
import { timerMaxMs } from '../../common/types.ts';
import { isError } from '../is-error.ts';
import { isOutOfRoom, repeatWhile } from '../session/patience.ts';
import { UnrepeatableError } from '../session/retry.ts';
import { BatchSize } from './batch-size.ts';
import { callFields } from './call-options.ts';
import { all, callback, integer, milliseconds, object, optional } from './checks.ts';
import { getConsumerHub } from './consumer-hub.ts';
import { EntryWaiter } from './entry-waiter.ts';
import { runToCompletion } from './handler-stop.ts';
import { hasOneStreamFilter, streamFilterFields } from './journal-checks.ts';
import { type JsonObject, type LogEntry, type LogPage, readPage } from './journal-entries.ts';
import { checkTtl, defaultTtlMs } from './lease-keeper.ts';
import { type HeldLock, runWithLock } from './locks.ts';
import { pageMaxItems, type TxnOperation } from './operations.ts';
import { type PreparedTransaction, prepareOperation } from './prepared-transaction.ts';
import { ReadAhead } from './read-ahead.ts';
import {
  decodeTransaction,
  prepareTransaction,
  sendOperation,
  sendPrepared,
  type TxnRequest,
  type TxnResult,
} from './transaction.ts';
import type { ClientSession } from './transport.ts';

type Operations = readonly TxnOperation[];

type ConsumerContext = {
  /**
   * Runs a transaction whose `success` branch also stores the position after this batch, so that it
   * takes effect exactly once. If no call succeeds, the handler gets the entries again, so the
   * `failure` branch may only read.
   */
  commit<const Success extends Operations = [], const Failure extends Operations = []>(
    request?: TxnRequest<Success, Failure>,
  ): Promise<TxnResult<Success, Failure>>;
  /** Aborts when the consumer stops, this process is no longer the active one, or time runs out. */
  readonly signal: AbortSignal;
};

/**
 * If it returns without calling `commit`, the position is stored then, unless its `signal` has
 * aborted meanwhile. If it throws, it is retried with half as many entries.
 */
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
  /**
   * Milliseconds after which a call of the handler counts as failed and can no longer commit. A
   * standby then takes over, or else this process retries. Defaults to no limit.
   */
  readonly handlerTimeoutMs?: number | undefined;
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
      handlerTimeoutMs: optional(milliseconds(1, timerMaxMs)),
      onError: optional(callback),
      ...callFields,
    },
    { batchSize: 'use "limit"' },
  ),
  hasOneStreamFilter,
);

const noEffects: PreparedTransaction = { compare: [], success: [], failure: [] };
const defaultLimit = 100;
/** A failed consumer should not wait long to store its error. */
const errorTimeoutMs = 3000;
/** How often an idle consumer checks its position in a cluster up to 0.7.0. */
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

/** The stored position, and the first unread entry. No entry between them passes the filter. */
type Position = {
  readonly next: number;
  readonly from: number;
  readonly history?: string | undefined;
};

class HandlerTimeoutError extends Error {
  override readonly name = 'TimeoutError';
}

/** Runs one call of `client.log.consume`. */
export class Consumer<Data> {
  readonly #session: ClientSession;
  readonly #name: string;
  readonly #handler: ConsumerHandler<Data>;
  readonly #options: ConsumeOptions;
  readonly #scope: AbortScope;
  readonly #size: BatchSize;
  readonly #reader: ReadAhead<Data>;
  #failures = 0;
  #storedError: string | undefined;

  constructor(
    session: ClientSession,
    name: string,
    handler: ConsumerHandler<Data>,
    options: ConsumeOptions,
  ) {
    this.#session = session;
    this.#name = name;
    this.#handler = handler;
    this.#options = copyOptions(options);
    this.#size = new BatchSize(options.limit ?? defaultLimit);
    const { stream, prefix, timeoutMs } = options;
    this.#reader = new ReadAhead((range, signal) =>
      readPage(session, { stream, prefix, timeoutMs, signal, ...range }),
    );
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

  /** Waits for the lock, and works until the lock is lost, the handler hangs or the cluster fails. */
  async #takeTurn(signal: AbortSignal): Promise<void> {
    const { ttlMs = defaultTtlMs, timeoutMs } = this.#options;
    const options = { ttlMs, timeoutMs, signal, waitMs: Number.POSITIVE_INFINITY };
    try {
      await runWithLock(
        this.#session,
        toConsumerLock(this.#name),
        lock => this.#work(lock),
        options,
        getConsumerHub(this.#session).getRenewals(ttlMs),
      );
    } catch (error) {
      if (finalCodes.includes(getCode(error))) throw error;
      signal.throwIfAborted();
      this.#report(error);
      await sleep(computeBackoffMs(this.#failures++, outageBackoff), signal);
    }
  }

  async #work(lock: HeldLock): Promise<never> {
    const { signal } = lock;
    const waiter = new EntryWaiter(this.#session, this.#options, signal);
    try {
      for (let position: Position | undefined; ; ) {
        const batch = await this.#readBatch(position ?? (await this.#readPosition(signal)), signal);
        const { end, history } = batch;
        position = (await this.#process(batch, lock)) ? { next: end, from: end } : undefined;
        if (position === undefined || batch.next !== undefined) waiter.stop();
        else position = await this.#waitForWork({ ...position, history }, waiter, signal);
      }
    } finally {
      waiter.stop();
      this.#reader.stop();
    }
  }

  async #readBatch({ next, from, history }: Position, signal: AbortSignal): Promise<Batch<Data>> {
    const range = { from: from || undefined, history, limit: this.#size.value };
    try {
      const page = await this.#reader.read(range, signal);
      return { ...page, from: next, end: page.next ?? page.last + 1 };
    } catch (error) {
      const isOvertaken = error instanceof ClusterError && error.code === 'forgotten';
      throw isOvertaken ? this.#createOvertakenError(from, error.oldest) : error;
    }
  }

  /** Returns where to read, or undefined if the position must be read from the cluster again. */
  async #waitForWork(
    position: Position,
    waiter: EntryWaiter,
    signal: AbortSignal,
  ): Promise<Position | undefined> {
    const outcome = await this.#waitInCluster(position, signal);
    if (outcome !== undefined) waiter.stop();
    else await waiter.wait({ from: position.from, history: position.history }, idleCheckMs);
    return outcome?.ready ? { ...position, from: outcome.from } : undefined;
  }

  #waitInCluster(position: Position, signal: AbortSignal) {
    const { stream, prefix } = this.#options;
    return getConsumerHub(this.#session).wait(
      { name: this.#name, stream, prefix, ...position },
      signal,
    );
  }

  async #readPosition(signal: AbortSignal): Promise<Position> {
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
    this.#storedError = stored.error;
    return { next: stored.next, from: stored.next };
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

  /** Returns false if the batch has failed. */
  async #process(page: Batch<Data>, lock: HeldLock): Promise<boolean> {
    let batch = page;
    try {
      if (batch.entries.length > 0) {
        // At the position "oldest", a trim could remove a failed batch unnoticed.
        if (batch.from === 0) batch = await this.#moveToFirstEntry(batch, lock);
        await this.#runWithDeadline(batch, lock);
      } else if (batch.end > batch.from) await this.#commit(batch, noEffects, lock);
    } catch (error) {
      await this.#recover(error, batch, lock);
      return false;
    }
    this.#size.recordSuccess(batch.entries.length);
    this.#failures = 0;
    this.#storedError = undefined;
    return true;
  }

  async #moveToFirstEntry(batch: Batch<Data>, lock: HeldLock): Promise<Batch<Data>> {
    const from = batch.entries[0]?.seq ?? batch.from;
    if (from !== batch.from) await this.#commit({ ...batch, end: from }, noEffects, lock);
    return { ...batch, from };
  }

  /** Prepares the retry of a failed batch. Throws if this process must give up the lock. */
  async #recover(error: unknown, batch: Batch<Data>, lock: HeldLock): Promise<void> {
    this.#scope.signal.throwIfAborted();
    const { length } = batch.entries;
    if (length > 0 && getCode(error) !== 'consumerConflict') this.#size.recordFailure(length);
    const { from: next } = await this.#moveToFirstEntry(batch, lock).catch(() => batch);
    await this.#storeError(lock.signal.aborted ? lock.signal.reason : error, next);
    lock.signal.throwIfAborted();
    if (error instanceof HandlerTimeoutError) throw error;
    this.#report(error);
    // The delay grows only once the batch cannot shrink, so that a bad entry is found quickly.
    const delayMs = computeBackoffMs(length > 1 ? 0 : this.#failures++, handlerBackoff);
    await this.#sleepUnlessMoved(delayMs, next, lock.signal);
  }

  async #storeError(failure: unknown, next: number): Promise<void> {
    const text = isError(failure) ? String(failure) : inspect(failure);
    const error = text.slice(0, consumerErrorMaxLength).toWellFormed();
    if (error === this.#storedError) return;
    const operation = { op: 'fail_consumer', name: this.#name, next, error };
    const options = { signal: this.#scope.signal, timeoutMs: errorTimeoutMs, isRepeatable: true };
    // This fails after a move, and below feature level 16. `onError` gets the error in any case.
    await sendOperation(this.#session, operation, options, () => undefined).catch(() => undefined);
  }

  async #sleepUnlessMoved(delayMs: number, next: number, signal: AbortSignal): Promise<void> {
    const scope = new AbortScope(signal);
    if (delayMs > idleCheckMs)
      this.#waitInCluster({ next, from: Number.MAX_SAFE_INTEGER }, scope.signal).then(
        outcome => outcome && scope.abort(),
        () => undefined,
      );
    await sleep(delayMs, scope.signal);
    scope.abort();
  }

  async #runWithDeadline(batch: Batch<Data>, lock: HeldLock): Promise<void> {
    const { handlerTimeoutMs } = this.#options;
    if (handlerTimeoutMs === undefined) return await this.#runHandler(batch, lock);
    const deadline = new AbortController();
    const scope = new AbortScope(lock.signal, deadline.signal);
    const timer = system.setTimeout(() => {
      const message = `the handler did not finish ${describeEntries(batch)} within ${handlerTimeoutMs} ms`;
      deadline.abort(new HandlerTimeoutError(message));
    }, handlerTimeoutMs);
    try {
      const run = this.#runHandler(batch, { ...lock, signal: scope.signal }, deadline.signal);
      await unlessAborted(run, deadline.signal);
    } finally {
      system.clearTimeout(timer);
      scope.detach();
    }
  }

  async #runHandler(batch: Batch<Data>, lock: HeldLock, deadline?: AbortSignal): Promise<void> {
    const commits: Promise<TxnResult<Operations, Operations>>[] = [];
    const commit = (...args: CommitArguments) => {
      const prepared = prepareCommit(args);
      prepared.catch(() => undefined);
      const call = Promise.allSettled(commits).then(async earlier => {
        deadline?.throwIfAborted();
        if (!earlier.some(hasSucceeded)) return this.#commit(batch, await prepared, lock);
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
    const { signal } = lock;
    signal.throwIfAborted();
    // The handler may empty its array, which a retry needs.
    const run = () => this.#handler([...batch.entries], { commit, signal });
    try {
      const hasFinished = await runToCompletion(run, signal, this.#options.signal);
      if (!hasFinished && commits.length === 0) throw signal.reason;
    } finally {
      await Promise.allSettled(commits);
    }
    const { succeeded } = await (commits.at(-1) ?? (commit() as (typeof commits)[number]));
    if (!succeeded)
      throw new Error('a comparison of commit failed, so the position was not stored');
  }

  async #commit(
    { from, end, history }: Batch<Data>,
    request: PreparedTransaction,
    fence: HeldLock,
  ): Promise<TxnResult<Operations, Operations>> {
    // It comes last, so that the handler's operations keep their positions.
    const move = { op: 'moveConsumer', name: this.#name, from, next: end, history } as const;
    const success = [...request.success, prepareOperation(move)];
    const { timeoutMs } = this.#options;
    // That branch does not store the position, so each retry would apply its writes again.
    const write = request.failure.find(({ op }) => op !== 'get' && op !== 'list');
    const transaction = { ...request, success, failure: write ? [] : request.failure };
    const response = await sendPrepared(this.#session, transaction, { fence, timeoutMs });
    this.#reader.confirm(response.journal_epoch);
    const result = decodeTransaction<Operations, Operations>(transaction, response);
    if (result.succeeded) return { ...result, results: result.results.slice(0, -1) };
    if (write === undefined) return result;
    throw new InvalidArgumentError(
      `commit: a comparison failed, and "failure" has the write "${write.op}", which each retry would repeat. Nothing was changed. If "succeeded" is false, call commit again with that write in "success"`,
    );
  }

  #report(error: unknown): void {
    const { onError } = this.#options;
    if (onError !== undefined) onError(error);
    else
      process.emitWarning(`the consumer "${this.#name}" failed and will retry: ${String(error)}`);
  }
}

type CommitArguments = [request?: TxnRequest<Operations, Operations>];

/** Reads the arguments at once. It rejects instead of throwing, so that a mistake fails the batch. */
const prepareCommit = (args: CommitArguments): Promise<PreparedTransaction> =>
  new Promise(resolve => {
    checkSurplus('commit', 1, args);
    const [request = {}] = args;
    resolve(prepareTransaction('commit', request));
  });

const hasSucceeded = (outcome: PromiseSettledResult<{ readonly succeeded: boolean }>): boolean =>
  outcome.status === 'fulfilled' && outcome.value.succeeded;

const describeEntries = ({ entries }: LogPage<unknown>): string =>
  entries.length === 1
    ? `entry ${entries[0]?.seq}`
    : `the entries ${entries[0]?.seq} to ${entries.at(-1)?.seq}`;
