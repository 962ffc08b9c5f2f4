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
import { toStoredResult } from './handler-outcome.ts';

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

  constructor(backend: JobBackend, target: CompletionTarget, persist: Persist) {
    this.#persist = persist;
    this.#backend = backend;
    this.#target = target;
  }

  /** The calls of `complete` that have not ended. */
  get pendingCalls(): readonly Promise<unknown>[] {
    return [...this.#pendingCalls];
  }

  /** A failure also goes to `onError`, so an unawaited call causes no unhandled rejection. */
  createFunction(onError: (error: unknown) => void): CompleteJob {
    return (...args) => {
      const call = this.#complete(args);
      this.#pendingCalls.add(call);
      const forget = (): boolean => this.#pendingCalls.delete(call);

      call.then(forget, error => {
        forget();
        onError(error);
      });
      return call as never;
    };
  }

  async #complete(args: Parameters<CompleteJob>): Promise<unknown> {
    const [result, given, givenOptions = {}] = args;
    const options = copyOptions(givenOptions);
    const { id, token, step: name } = this.#target;
    const call = name === undefined ? 'complete' : 'commit';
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
    if (!response.succeeded) return response;
    this.committed = { result };
    return { ...response, results: response.results.slice(0, -1) };
  }
}
