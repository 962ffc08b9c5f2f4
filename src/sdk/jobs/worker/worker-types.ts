import type { JobFence } from '../../client/transactions/fence.ts';
import type { AccessOptions } from '../../http/access-options.ts';
import type { Untyped } from '../../untyped.ts';
import type { Dependency } from '../backend/admin-backend.ts';
import type { Job, JobEnded } from '../job.ts';
import type { DurableFunctions } from '../steps/step-types.ts';
import type { CompleteJob } from './transactional-completion.ts';

export type HandlerContext = {
  /** Aborts with a JobEnded if the job is cancelled, lost or timed out, or the worker closes. */
  readonly signal: AbortSignal;
  /** Reports progress: any JSON value of up to 1 MiB. Awaiting it is optional. */
  readonly progress: (value: unknown) => Promise<void>;
};

/** A processor that uses only the job's fields, `signal` and `progress`. */
export type Handler<Data, Result> = (
  job: Job<Data>,
  context: HandlerContext,
) => Promise<Result> | Result;

export type ProcessorContext = HandlerContext &
  DurableFunctions & {
    /**
     * Pass it as the `fence` of a write, which is then rejected with `staleToken` once the job is
     * cancelled or this attempt has ended. `signal` can abort up to a second later.
     */
    readonly fence: JobFence;
    /**
     * Appends a line to the job's log and resolves with its number. A line is cut at 4 KiB, and the
     * log keeps its newest 1,000 lines, up to 64 KiB. Awaiting it is optional.
     */
    readonly log: (line: string) => Promise<number>;
    /** Returns the states and results of the jobs that this job ran after, in the order given. */
    readonly dependencies: <Value = Untyped>() => Promise<Dependency<Value>[]>;
    /**
     * Runs a transaction like `client.transaction`, whose `success` branch also completes this job with
     * `result`. If the worker has lost the job, that branch has no effect and the call rejects. Once it
     * has succeeded, the handler's return value is not used. If the handler's last call had no effect,
     * the attempt fails.
     */
    readonly complete: CompleteJob;
  };

/** Processes a job. The return value becomes the job's result; throwing fails the attempt. */
export type Processor<Data, Result, Type extends string = string> = (
  job: Job<Data, Type>,
  context: ProcessorContext,
) => Promise<Result> | Result;

export type WorkerOptions = AccessOptions & {
  /** Maximum number of jobs processed at the same time, from 1 to 100,000. Defaults to 1. */
  readonly concurrency?: number;
  /**
   * Number of jobs to claim ahead of free slots, from 0 to 1,000. It raises the throughput of short
   * jobs. A prefetched job starts within a second or is released, and loses an attempt if the
   * worker crashes. Defaults to 0.
   */
  readonly prefetch?: number;
  /** Name shown in worker lists and in a job's attempts. Defaults to `hostname/pid`. */
  readonly name?: string;
  /** Lease duration in milliseconds for claimed jobs. Defaults to each job's own `leaseMs`. */
  readonly leaseMs?: number;
  /**
   * Milliseconds a handler has to return after its job timed out, was cancelled or was lost. The
   * worker then emits `stuck` and reuses the slot, although the handler may still be running.
   * Defaults to 5000.
   */
  readonly abortGraceMs?: number;
  /** Whether to start claiming at once. If false, call `run` or `resume`. Defaults to true. */
  readonly autorun?: boolean;
};

export type WorkerEvents<Data, Result, Type extends string> = {
  /** The handler is about to start. */
  active: [job: Job<Data, Type>];
  /** The cluster has committed a progress value. */
  progress: [job: Job<Data, Type>, progress: unknown];
  /** The cluster has committed the job's result. */
  completed: [job: Job<Data, Type>, result: Result];
  /** The cluster has committed a failed attempt, whether or not the job will be retried. */
  failed: [job: Job<Data, Type>, error: Error];
  /** The cluster has committed a postponement or a suspension, which used no attempt. `delayMs` is Infinity if only a message can wake the job. */
  postponed: [job: Job<Data, Type>, delayMs: number];
  /** The attempt was aborted: the job was cancelled, lost or timed out, or the worker closed. */
  ended: [job: Job<Data, Type>, reason: JobEnded];
  /** A handler ignored its abort signal and its slot was freed. `ended` follows. */
  stuck: [job: Job<Data, Type>, reason: JobEnded];
  /** The worker has processed jobs, has a free slot, and found no further job to claim. */
  drained: [];
  paused: [];
  resumed: [];
  closing: [];
  closed: [];
  /** The event loop was blocked for `ms` milliseconds while jobs were running. */
  blocked: [ms: number];
  /** A request, the lease renewal thread or a listener failed. The worker keeps running. */
  error: [error: Error];
};
