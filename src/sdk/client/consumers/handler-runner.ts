import { InvalidArgumentError } from '../../../common/errors/invalid-argument.ts';
import { checkSurplus } from '../../../common/errors/surplus-arguments.ts';
import { AbortScope, unlessAborted } from '../../../common/platform/abort.ts';
import { system } from '../../../common/platform/system.ts';
import type { LogPage } from '../journal/journal-entries.ts';
import type { HeldLock } from '../leases/locks.ts';
import type { PreparedTransaction } from '../transactions/prepared-transaction.ts';
import {
  prepareTransaction,
  type TxnRequest,
  type TxnResult,
} from '../transactions/transaction.ts';
import {
  type ConsumeOptions,
  type ConsumerHandler,
  HandlerTimeoutError,
  type Operations,
} from './consumer-options.ts';
import { runToCompletion } from './handler-stop.ts';
import type { BatchPage } from './whole-appends.ts';

/** A page, and the stored position from which it was read. */
export type Batch<Data> = BatchPage<Data> & { readonly from: number; readonly end: number };

type ConsumerActions<Data> = {
  commit(
    batch: Batch<Data>,
    request: PreparedTransaction,
    lock: HeldLock,
  ): Promise<TxnResult<Operations, Operations>>;
  /** Ends the call of `consume` with an error. */
  fail(error: Error): void;
};

const effectsBesideDatabase =
  'with "loadPosition", operations in the cluster could be lost or repeated, so this call had no effect; use a second consumer for them';

/** Calls a consumer's handler for a batch, within its deadline, and commits the batch exactly once. */
export class HandlerRunner<Data> {
  readonly #handler: ConsumerHandler<Data>;
  readonly #options: ConsumeOptions;
  readonly #consumer: ConsumerActions<Data>;

  constructor(
    handler: ConsumerHandler<Data>,
    options: ConsumeOptions,
    consumer: ConsumerActions<Data>,
  ) {
    this.#handler = handler;
    this.#options = options;
    this.#consumer = consumer;
  }

  async run(batch: Batch<Data>, lock: HeldLock): Promise<void> {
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
        const misuse = earlier.some(hasSucceeded)
          ? `the entries ${batch.entries[0]?.seq} to ${batch.end - 1} are already committed, so this call had no effect; pass the operations for all entries of a batch to one call`
          : this.#options.loadPosition && args[0] !== undefined && effectsBesideDatabase;
        if (!misuse) return this.#consumer.commit(batch, await prepared, lock);
        const error = new InvalidArgumentError(`commit: ${misuse}`);
        // A retry would get the next batch, and lose the rest of its effects in the same way.
        this.#consumer.fail(error);
        throw error;
      });
      // The handler may not await the call. Its failure is reported below.
      call.catch(() => undefined);
      commits.push(call);
      return call as never;
    };
    const { signal } = lock;
    const { from, end, history } = batch;
    signal.throwIfAborted();
    // The handler may empty its array, which a retry needs.
    const run = () => this.#handler([...batch.entries], { commit, signal, from, end, history });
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
