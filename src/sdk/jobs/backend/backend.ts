import type { ClaimedBody, JobBody, toAddedJobs } from '../../../api/jobs/job-body.ts';
import type { JobInput } from '../../../api/jobs/new-jobs.ts';
import type { QueueSettingsInput, toQueueBody } from '../../../api/jobs/queue-settings.ts';
import type { SettleRequest } from '../../../api/jobs/settle-request.ts';
import type { ClusterClientOptions } from '../../../client/cluster-client.ts';
import type { ClusterError } from '../../../common/errors/cluster-error.ts';
import type { Attempt, JobState } from '../../../machines/jobs/job.ts';
import type { AdminAction } from '../../../machines/jobs/operations/admin-operations.ts';
import type { ClientSession } from '../../client/transport/transport.ts';
import type { Access } from '../../http/access-options.ts';
import type { AdminBackend } from './admin-backend.ts';

export type AddedJob = ReturnType<typeof toAddedJobs>[number];
export type QueueBody = ReturnType<typeof toQueueBody>;
/** The result of one settle request, as `POST /v1/jobs/settle` returns it. */
export type SettleResult = {
  readonly id: string;
  readonly accepted: boolean;
  readonly cancelled: boolean;
  readonly state: string | null;
};
export type JobToken = { readonly id: string; readonly token: number };
export type HoldState = 'held' | 'cancelled' | 'lost';

/** A claimed job, with the stored JSON text of its payload. */
export type DeliveredJob = ClaimedBody & { readonly payloadText: string };

export type JobReadLimits = {
  /** The longest wait for a terminal state. The read may return an unfinished job earlier. */
  readonly waitMs: number;
  /**
   * Upper limit on the duration of the whole call. The call also ends after `waitMs` plus the
   * request timeout, if that is sooner.
   */
  readonly limitMs: number;
};

export type BackendOptions = Access & {
  readonly requestTimeoutMs?: number;
  /** Cancels HTTP requests. gRPC requests end when their client is closed. */
  readonly signal?: AbortSignal;
  /** Receives each error after which an HTTP request is retried or a stream is reopened. */
  readonly onRetry?: ((error: ClusterError) => void) | undefined;
};

export type ClaimOptions = {
  readonly worker: string;
  readonly queues: readonly string[];
  readonly max: number;
  readonly leaseMs?: number | undefined;
};

export type ClaimWaitOptions = {
  readonly waitMs: number;
  readonly signal: AbortSignal;
  /** Receives each error after which the claim is sent again over HTTP. */
  readonly onRetry?: (error: ClusterError) => void;
};

/** The two outcomes of `settleAndClaim`. The results never wait for a job to become ready. */
export type SettledAndClaimed = {
  readonly results: Promise<readonly SettleResult[]>;
  readonly jobs: Promise<readonly DeliveredJob[]>;
};

/** A job entered a new state or was deleted (`removed`). */
export type QueueEvent<Result = unknown> = {
  readonly state: JobState | 'removed';
  readonly id: string;
  readonly queue: string;
  readonly type: string;
  readonly attempt: number;
  readonly worker: string | null;
  readonly at: string;
  readonly revision: number;
  /** The handler's return value, if the job is `done`. */
  readonly result?: Result;
  /** How the attempt ended, if this change ended one. */
  readonly end?: Attempt['end'];
  /** The error message of that attempt, or null if the handler threw none. */
  readonly error?: string | null;
};
/** A progress report has the state `job_progress`. */
export type StreamEvent = Omit<QueueEvent, 'state'> & {
  readonly state: QueueEvent['state'] | 'job_progress';
  readonly progress?: unknown;
};
export type EventListener = {
  readonly onEvent: (event: StreamEvent) => void;
  /** Called whenever the watch has a starting point, from which it receives all later events. */
  readonly onOpen?: () => void;
  /** Called when events may have been missed. The watch reconnects unless access is denied. */
  readonly onError: (error: Error) => void;
};

/**
 * The cluster operations that queues and workers use, implemented over gRPC and over HTTP. The
 * types follow docs/reference/http-api.md. Methods reject with a RequestProblem for an invalid
 * request, and otherwise with a ClusterError. Automatic retries are deduplicated.
 */
export type JobBackend = {
  add(jobs: readonly JobInput[]): Promise<readonly AddedJob[]>;
  /**
   * Reads a job. Resolves with undefined if the job does not exist. Rejects with `jobNotFound` if it
   * ended during the wait, but was removed before it could be read.
   */
  get(id: string, limits: JobReadLimits): Promise<JobBody | undefined>;
  /** With `queue`, rejects with `jobNotFound` if the job belongs to another queue. */
  applyAction(
    id: string,
    action: Exclude<AdminAction, 'remove'>,
    queue?: string,
  ): Promise<JobBody['kept_failures']>;
  queue(name: string): Promise<QueueBody>;
  configure(queue: string, settings: QueueSettingsInput): Promise<void>;
  /** Waits for jobs. Returns an empty array if `waitMs` passes or `signal` aborts first. */
  claim(request: ClaimOptions, options: ClaimWaitOptions): Promise<readonly DeliveredJob[]>;
  /**
   * Completes, fails, releases or renews jobs. Returns one result per request, in order. Over HTTP,
   * it retries on another connection after `firstAttemptMs` without a response.
   */
  settle(
    requests: readonly SettleRequest[],
    firstAttemptMs?: number,
  ): Promise<readonly SettleResult[]>;
  /** Sends `settle` and `claim` as one request. The claim may end before `waitMs`. */
  settleAndClaim(
    requests: readonly SettleRequest[],
    request: ClaimOptions,
    options: ClaimWaitOptions,
  ): SettledAndClaimed;
  /** Checks whether the workers still hold these jobs, without writing to the log. */
  checkHeld(jobs: readonly JobToken[], firstAttemptMs?: number): Promise<readonly HoldState[]>;
  /** Subscribes to a queue's future events and returns a function that unsubscribes. */
  watch(queue: string, listener: EventListener): () => void;
  readonly admin: AdminBackend;
  /** Runs transactions with this backend's credentials. The caller must not close it. */
  readonly session: ClientSession;
  /** Serializable address with which another thread can connect to the same cluster. */
  readonly address: BackendAddress;
  close(): void;
};

export type BackendAddress =
  | { readonly type: 'cluster'; readonly options: ClusterClientOptions }
  | { readonly type: 'http'; readonly urls: readonly string[]; readonly access?: Access };

/** Default time limit for a request, including retries. */
export const defaultRequestTimeoutMs = 30_000;
