import { ClusterError } from '../../../../common/errors/cluster-error.ts';
import { system } from '../../../../common/platform/system.ts';
import { isError } from '../../../is-error.ts';
import { withCause } from '../../../session/retry.ts';
import { captureEntryTrace } from '../../../trace-context.ts';
import { encodeFence } from '../../transactions/fence.ts';
import type { AppendResult, AppendTarget } from '../../transactions/operations.ts';
import type { FencedWriteOptions } from '../../transactions/transaction.ts';

export type AppendOptions = AppendTarget & FencedWriteOptions;

/** Keeps the retry record of a request below about 12 kB. */
const callsPerRequestMax = 256;

/** One call of `log.append`. It copies its arguments, because the caller may change them. */
export class AppendCall {
  /** The position among the client's calls. */
  readonly number: number;
  /** The entries as a JSON array. */
  readonly json: string;
  readonly count: number;
  readonly target: { readonly [Name in 'stream' | 'after' | 'history']: AppendTarget[Name] };
  /** The trace context in JSON, or empty. */
  readonly trace: string;
  /** The fence as an operation in JSON, or empty. */
  readonly guard: string;
  readonly idempotencyKey: string | undefined;
  readonly signal: AbortSignal | undefined;
  readonly timeoutMs: number;
  /** On the clock of `system.now()`. */
  readonly deadlineMs: number;
  readonly result: Promise<AppendResult>;
  /** The most calls in a request that carries this one. */
  groupMax: number;
  /** Whether an earlier request with the caller's idempotency key may still take effect. */
  isInDoubt = false;
  hasEnded = false;
  /** Removes the timer and the listener of the call's current stage. */
  stopWatching: (() => void) | undefined;
  #resolve: ((result: AppendResult) => void) | undefined;
  #reject: ((error: unknown) => void) | undefined;

  constructor(
    number: number,
    entries: readonly object[],
    options: AppendOptions,
    defaultTimeoutMs: number,
  ) {
    const { stream, after, history, fence, idempotencyKey, timeoutMs = defaultTimeoutMs } = options;
    this.number = number;
    this.json = JSON.stringify(entries);
    this.count = entries.length;
    this.target = { stream, after, history };
    // The caller may repeat its key in another trace, and the request must then be identical.
    const trace = options.trace ?? (idempotencyKey === undefined ? captureEntryTrace() : undefined);
    this.trace = trace === undefined ? '' : JSON.stringify(trace);
    this.guard = fence === undefined ? '' : JSON.stringify(encodeFence(fence));
    this.idempotencyKey = idempotencyKey;
    this.signal = options.signal;
    this.timeoutMs = timeoutMs;
    this.deadlineMs = system.now() + timeoutMs;
    // A key identifies a whole request.
    this.groupMax = idempotencyKey === undefined ? callsPerRequestMax : 1;
    this.result = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
  }

  get isConditional(): boolean {
    return this.target.after !== undefined || this.target.history !== undefined;
  }

  succeed(first: number): void {
    this.#end();
    this.#resolve?.({ first, last: first + this.count - 1 });
  }

  fail(error: unknown): void {
    this.#end();
    this.#reject?.(this.isInDoubt ? toUnknownOutcome(error) : error);
  }

  unwatch(): void {
    this.stopWatching?.();
    this.stopWatching = undefined;
  }

  #end(): void {
    this.hasEnded = true;
    this.unwatch();
  }
}

function toUnknownOutcome(error: unknown): ClusterError {
  const message = `an earlier attempt may have taken effect; the retry failed: ${isError(error) ? error.message : error}`;
  return withCause(new ClusterError('outcomeUnknown', message), error);
}
