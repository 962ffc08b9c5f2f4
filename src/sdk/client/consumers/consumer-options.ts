import { timerMaxMs } from '../../../common/types.ts';
import { callFields } from '../arguments/call-options.ts';
import {
  all,
  boolean,
  callback,
  exactOptional,
  integer,
  milliseconds,
  object,
  optional,
} from '../arguments/checks.ts';
import {
  hasOneStreamFilter,
  type StreamSelection,
  streamFilterFields,
} from '../journal/journal-checks.ts';
import type { JsonObject, LogEntry } from '../journal/journal-entries.ts';
import { checkTtl } from '../leases/lease-keeper.ts';
import { pageMaxItems, type TxnOperation } from '../transactions/operations.ts';
import type { TxnArgument, TxnResult } from '../transactions/transaction.ts';

/* What an application passes to `client.log.consume`, and what its handler receives. */

export type Operations = readonly TxnOperation[];

type ConsumerContext = {
  /**
   * Runs a transaction whose `success` branch also stores the position after this batch, so that it
   * takes effect exactly once. If no call succeeds, the handler gets the entries again, so the
   * `failure` branch may only read.
   */
  commit<const Success extends Operations = [], const Failure extends Operations = []>(
    request?: TxnArgument<Success, Failure>,
  ): Promise<TxnResult<Success, Failure>>;
  /** Aborts when the consumer stops, this process is no longer the active one, or time runs out. */
  readonly signal: AbortSignal;
  /** The position that this batch continues. With `loadPosition`, the application must still have it. */
  readonly from: number;
  /** The position after this batch. */
  readonly end: number;
  /** The history of the entries. Store it with `end`, so that a restore of the cluster is detected. */
  readonly history: string | undefined;
};

/** The `end` and the `history` of the last batch that the application has stored. */
type StoredPosition = { readonly next: number; readonly history: string | null };

/**
 * If it returns without calling `commit`, the position is stored then, unless its `signal` has
 * aborted meanwhile. If it throws, it is retried with half as many entries, down to one append.
 */
export type ConsumerHandler<Data = JsonObject> = (
  entries: LogEntry<Data>[],
  context: ConsumerContext,
) => unknown;

export type ConsumeOptions = StreamSelection & {
  /** Where a new consumer starts. Defaults to the start of its streams. */
  readonly from?: number;
  /**
   * Returns the position from the application's own database, or undefined if it has none. The
   * consumer continues there whenever it becomes active or retries, and asks every 5 s while idle.
   */
  readonly loadPosition?:
    | (() => StoredPosition | null | undefined | PromiseLike<StoredPosition | null | undefined>)
    | undefined;
  /**
   * Continues without the entries that a trim or retention has removed. By default, the call rejects
   * with `forgotten`.
   */
  readonly allowTruncated?: boolean | undefined;
  /**
   * Resolves the call once the entries that existed at its start are handled. It rejects if the client
   * closes first. Defaults to false.
   */
  readonly untilCaughtUp?: boolean | undefined;
  /**
   * The maximum number of entries per batch, up to 10,000. Defaults to 100. A batch ends between
   * appends, unless one append has more entries than this.
   */
  readonly limit?: number | undefined;
  /** Milliseconds until another process takes over from one that has died. Defaults to 10,000. */
  readonly ttlMs?: number | undefined;
  /**
   * Milliseconds after which a call of the handler counts as failed and can no longer commit. A
   * standby then takes over, or else this process retries. Defaults to no limit.
   */
  readonly handlerTimeoutMs?: number;
  /** Receives each error after which the consumer continues. Defaults to a process warning. */
  readonly onError?: ((error: unknown) => void) | undefined;
  /** Stops the consumer. The call rejects with the signal's reason once the handler has returned. */
  readonly signal?: AbortSignal | undefined;
  /** Time limit of each request in milliseconds. Defaults to the client's. */
  readonly timeoutMs?: number | undefined;
};

export const checkConsumeOptions = all(
  object<ConsumeOptions>(
    {
      ...streamFilterFields,
      from: exactOptional(integer(1)),
      loadPosition: optional(callback),
      allowTruncated: optional(boolean),
      untilCaughtUp: optional(boolean),
      limit: optional(integer(1, pageMaxItems)),
      ttlMs: checkTtl,
      handlerTimeoutMs: exactOptional(milliseconds(1, timerMaxMs)),
      onError: optional(callback),
      ...callFields,
    },
    { batchSize: 'use "limit"' },
  ),
  hasOneStreamFilter,
);

/** A callback has exceeded `handlerTimeoutMs`. */
export class HandlerTimeoutError extends Error {
  override readonly name = 'TimeoutError';
}
