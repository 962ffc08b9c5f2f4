import type { Untyped } from '../../untyped.ts';
import type { JobOptions } from '../job-options.ts';
import type { CompleteJob } from '../worker/transactional-completion.ts';

/** The argument of a step's function. */
export type StepContext = {
  /** The same in every attempt, and unique to this step of this job. Pass it to outside services. */
  readonly idempotencyKey: string;
  /** The number of this attempt of the step, starting at 1. */
  readonly attempt: number;
  /** The handler's signal. */
  readonly signal: AbortSignal;
  /**
   * Runs a transaction like `client.transaction`, whose `success` branch also stores `result` as the
   * step's result. Once it has succeeded, the function's return value is not used.
   */
  readonly commit: CompleteJob;
};

/** A step's retries. The defaults are those of a job: three attempts, with exponential backoff. */
export type StepOptions = Pick<JobOptions, 'maxAttempts' | 'backoff'>;

/** The durable functions in a handler's second argument. They require feature level 14. */
export type DurableFunctions = {
  /**
   * Runs a function and stores its result as JSON. Later runs of the handler get the stored result,
   * or the stored error of its last attempt. `name` must be unique within the job.
   */
  readonly step: <Value>(
    name: string,
    run: (context: StepContext) => Promise<Value> | Value,
    options?: StepOptions,
  ) => Promise<Value>;
  /** Waits for up to a year without holding a worker. The first run sets the deadline. */
  readonly sleep: (name: string, ms: number) => Promise<void>;
  /**
   * Resolves with the data of the next message with this name, or with undefined after `timeoutMs`.
   * It holds no worker. By default, it waits without a limit.
   */
  readonly receive: <Data = Untyped>(
    name: string,
    options?: { readonly timeoutMs?: number | undefined },
  ) => Promise<Data | undefined>;
};
