import type { TxnOperation } from '../../client/transactions/operations.ts';
import type {
  FencedWriteOptions,
  TxnArgument,
  TxnResult,
} from '../../client/transactions/transaction.ts';
import type { Untyped } from '../../untyped.ts';
import type { JobOptions } from '../job-options.ts';
import type { CompleteJob } from '../worker/transactional-completion.ts';

type Json =
  string | number | boolean | null | undefined | readonly Json[] | { readonly [key: string]: Json };
type Method = (...args: never[]) => unknown;

/** The type of a value's JSON copy: a `Date` is a string, and an instance has no methods. */
type JsonCopy<Value> = unknown extends Value
  ? Value
  : Value extends Json
    ? Value
    : Value extends { toJSON(): infer Converted }
      ? Converted
      : Value extends readonly unknown[]
        ? { [Index in keyof Value]: JsonCopy<Value[Index]> }
        : Value extends object
          ? {
              [Key in keyof Value as IsMethod<Value[Key]> extends true ? never : Key]: JsonCopy<
                Value[Key]
              >;
            }
          : Value;
type IsMethod<Member> = unknown extends Member ? false : [Member] extends [Method] ? true : false;

declare const committed: unique symbol;
/** Marks the response of `commit` with the result that it stores. It exists only as a type. */
type Committed<Result> = { readonly [committed]?: [Result] };

type CommitStep = <
  const Success extends readonly TxnOperation[] = [],
  const Failure extends readonly TxnOperation[] = [],
  Result = unknown,
>(
  result: Result,
  request?: TxnArgument<Success, Failure>,
  options?: FencedWriteOptions,
) => Promise<TxnResult<Success, Failure> & Committed<Result>>;

/** The value of a step whose function returns `Value`. */
export type StepResult<Value> = unknown extends Value
  ? Value
  : Value extends { readonly succeeded: boolean } & Committed<infer Result>
    ? JsonCopy<typeof committed extends keyof Value ? Result : Value>
    : JsonCopy<Value>;

/** The argument of a step's function. */
export type StepContext = {
  /** The same in every attempt, and unique to this step of this job. Pass it to outside services. */
  readonly idempotencyKey: string;
  /** The number of this attempt of the step, starting at 1. */
  readonly attempt: number;
  /** Aborts with the handler's signal, and after the step's `timeoutMs`. */
  readonly signal: AbortSignal;
  /**
   * Runs a transaction like `client.transaction`, whose `success` branch also stores `result` as the
   * step's result. Once it has succeeded, the function's return value is not used. If the
   * function's last call had no effect, the step's attempt fails.
   */
  readonly commit: CommitStep & CompleteJob;
};

/** A step's retries and time limit. It inherits only `maxAttempts` from its job. */
export type StepOptions = Pick<JobOptions, 'backoff'> & {
  /** Total attempts of the step, from 1 to 1,000. Defaults to the job's `maxAttempts`. */
  readonly maxAttempts?: number | undefined;
  /**
   * Time limit of each attempt in milliseconds. The attempt then fails with an error named
   * `TimeoutError`, and its signal aborts. Defaults to no limit.
   */
  readonly timeoutMs?: number;
};

/** The durable functions in a handler's second argument. */
export type DurableFunctions = {
  /**
   * Runs a function and stores its result as JSON. Later runs of the handler get the stored result,
   * or the stored error of its last attempt. `name` must be unique within the job.
   */
  readonly step: <Value>(
    name: string,
    run: (context: StepContext) => Promise<Value> | Value,
    options?: StepOptions,
  ) => Promise<StepResult<Value>>;
  /**
   * Waits for a number of milliseconds or until a date, for up to a year, without holding a worker.
   * The first run sets the deadline. A deadline in the past ends the wait at once.
   */
  readonly sleep: (name: string, msOrDate: number | Date) => Promise<void>;
  /**
   * Resolves with the data of the next message with this name, or with undefined after `timeoutMs`.
   * It holds no worker. By default, it waits without a limit.
   */
  readonly receive: <Data = Untyped>(
    name: string,
    options?: { readonly timeoutMs?: number },
  ) => Promise<Data | undefined>;
};
