import { copyOptions } from '../../../common/copy-arguments.ts';
import { InvalidArgumentError } from '../../../common/errors/invalid-argument.ts';
import { checkSurplus } from '../../../common/errors/surplus-arguments.ts';
import { checkOperation, type TxnOperation } from '../../client/transactions/operations.ts';
import { prepareOperation } from '../../client/transactions/prepared-transaction.ts';
import {
  checkFencedWriteOptions,
  type FencedWriteOptions,
  prepareTransaction,
  runTransaction,
  type TxnArgument,
  type TxnResult,
} from '../../client/transactions/transaction.ts';
import type { PatientOptions } from '../../session/patience.ts';
import type { JobBackend } from '../backend/backend.ts';
import {
  type HandlerOutcome,
  markAsFinal,
  outcomeFromThrow,
  toStoredResult,
} from './handler-outcome.ts';

/** Completes the handler's job in a transaction. See `ProcessorContext`. */
export type CompleteJob = <
  const Success extends readonly TxnOperation[] = [],
  const Failure extends readonly TxnOperation[] = [],
>(
  result: unknown,
  request?: TxnArgument<Success, Failure>,
  options?: FencedWriteOptions,
) => Promise<TxnResult<Success, Failure>>;

/** Stored as a result, a transaction would complete the job without its writes. */
function resemblesTransaction(result: unknown): boolean {
  const { success } = Object(result);
  return Array.isArray(success) && success.some(item => typeof Object(item).op === 'string');
}

/** The claim, and the name of the step if the transaction completes a step. */
export type CompletionTarget = {
  readonly id: string;
  readonly token: number;
  readonly step?: string;
};

/** Repeats a call while the cluster cannot take it. */
type Persist = <Value>(call: (options: PatientOptions) => Promise<Value>) => Promise<Value>;

/** Tracks whether a transaction has completed the job of one attempt, or one of its steps. */
export class TransactionalCompletion {
  /** Set once such a transaction is known to have committed. */
  committed: { readonly result: unknown } | undefined;
  readonly #backend: JobBackend;
  readonly #target: CompletionTarget;
  readonly #persist: Persist;
  readonly #pendingCalls = new Set<Promise<unknown>>();
  /** By the result of `getStep`. */
  readonly #lastCalls = new Map<string | undefined, Promise<unknown>>();
  /** Whether a `failure` branch has written, which each retry would repeat. */
  #hasWrittenOnFailure = false;

  constructor(backend: JobBackend, target: CompletionTarget, persist: Persist) {
    this.#persist = persist;
    this.#backend = backend;
    this.#target = target;
  }

  /**
   * A failure also goes to `onError`, so an unawaited call causes no unhandled rejection. `getStep`
   * returns the step from whose function the job's `complete` is being called.
   */
  createFunction(
    onError: (error: unknown) => void,
    getStep?: () => string | undefined,
  ): CompleteJob {
    return (...args) => {
      const call = this.#complete(args);
      this.#pendingCalls.add(call);
      this.#lastCalls.set(getStep?.(), call);
      const forget = (): boolean => this.#pendingCalls.delete(call);

      call.then(forget, error => {
        forget();
        onError(error);
      });
      return call as never;
    };
  }

  /**
   * Waits for the calls of a function that has ended, so that its report overtakes none. Returns a
   * failure if its last call had no effect: its return value would count as done without the writes.
   */
  async finish(step?: string): Promise<HandlerOutcome<never> | undefined> {
    const lastCall = this.#lastCalls.get(step);
    if (lastCall === undefined && this.#pendingCalls.size === 0) return undefined;
    this.#lastCalls.delete(step);
    await Promise.allSettled(this.#pendingCalls);
    if (this.committed !== undefined) return undefined;
    const call = this.#callName;
    const message = `a comparison of ${call} failed, so its result and writes were not stored; after "succeeded: false", call ${call} again or throw`;
    const error = this.#hasWrittenOnFailure ? markAsFinal(new Error(message)) : new Error(message);
    return await lastCall?.then(() => outcomeFromThrow(error), outcomeFromThrow);
  }

  get #callName(): string {
    return this.#target.step === undefined ? 'complete' : 'commit';
  }

  async #complete(args: Parameters<CompleteJob>): Promise<unknown> {
    const [result, given, givenOptions = {}] = args;
    const options = copyOptions(givenOptions);
    const { id, token, step: name } = this.#target;
    const call = this.#callName;
    checkSurplus(call, 3, args);
    if (given === undefined && resemblesTransaction(result)) {
      const message =
        `${call}: the first argument is the result, but it looks like a transaction; ` +
        `call ${call}(result, request), with {} as the request if this is the result`;
      throw new InvalidArgumentError(message);
    }
    const request = prepareTransaction(call, given === undefined ? {} : given);
    const fields = { id, token, result: toStoredResult(result) };
    const completion: TxnOperation =
      name === undefined
        ? { op: 'completeJob', ...fields }
        : { op: 'completeStep', ...fields, name };
    checkOperation(completion, `${call}: arguments`);
    // It comes last, so that the handler's operations keep their positions.
    const success = [...request.success, prepareOperation(completion)];
    const run = (patience?: PatientOptions) =>
      runTransaction(this.#backend.session, { ...request, success }, options, patience);
    checkFencedWriteOptions(options, 'transaction: options');
    const response = await (options.timeoutMs === undefined ? this.#persist(run) : run());
    if (!response.succeeded) {
      this.#hasWrittenOnFailure ||= request.failure.some(({ op }) => op !== 'get' && op !== 'list');
      return response;
    }
    this.committed = { result };
    return { ...response, results: response.results.slice(0, -1) };
  }
}
