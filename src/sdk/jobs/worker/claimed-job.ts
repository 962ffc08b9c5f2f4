import type { EventEmitter } from 'node:events';
import type { DeliveredJob, JobBackend } from '../backend/backend.ts';
import type { LeaseLoss } from '../renewal/lease-renewer.ts';
import type { SettleBatcher } from './settle-batcher.ts';
import type { WorkerReporter } from './worker-reporter.ts';
import type { Processor, WorkerEvents } from './worker-types.ts';

/** A job that a worker holds. The worker calls either `run` or `release`, once. */
export type ClaimedJob = {
  readonly body: DeliveredJob;
  /** Aborts with a JobEnded when the attempt must end. */
  readonly controller: AbortController;
  /** Whether the handler is running. */
  readonly isHandling: boolean;
  /** Runs the handler, calls `onHandlerEnded`, and resolves once the outcome is reported. */
  run(onHandlerEnded: () => void): Promise<void>;
  /** Returns the job to its queue without counting the attempt. */
  release(): Promise<void>;
  /** Called when the worker begins to close. Running steps finish, and the job is then released. */
  stopSteps(): void;
  /** Called when the worker no longer holds the job, or cannot be sure that it does. */
  endLease(leaseLoss: LeaseLoss): void;
  /** Called when the cluster has renewed the lease. */
  confirmLease(): void;
};

/** The parts of a worker that its attempts share. */
export type AttemptContext<Data, Result, Type extends string> = {
  /** Emits the job's events, and is the handler's `this`. */
  readonly worker: EventEmitter<WorkerEvents<Data, Result, Type>>;
  readonly handler: Processor<Data, Result, Type>;
  readonly canUseSteps: boolean;
  readonly backend: JobBackend;
  readonly batcher: SettleBatcher;
  readonly reporter: WorkerReporter;
  readonly abortGraceMs: number;
  /** Aborts when the worker has closed and cancels its remaining requests. */
  readonly closed: AbortSignal;
};
