import type { addedJobs, ClaimedBody, JobBody } from '../../api/jobs/job-body.ts';
import type { WrittenJob } from '../../api/jobs/new-jobs.ts';
import type { queueBody, WrittenSettings } from '../../api/jobs/queue-settings.ts';
import type { Said } from '../../api/jobs/settle-request.ts';
import type { ClusterClientOptions } from '../../client/cluster-client.ts';
import type { Steering } from '../../machines/jobs/admin-operations.ts';
import type { JobState } from '../../machines/jobs/job.ts';

export type AddedJob = ReturnType<typeof addedJobs>[number];
export type QueueBody = ReturnType<typeof queueBody>;
/** As `POST /v1/jobs/settle` answers for each word. */
export type Settled = {
  readonly id: string;
  readonly accepted: boolean;
  readonly cancelled: boolean;
  readonly state: string | null;
};
export type Held = { readonly id: string; readonly token: number };
export type HoldState = 'held' | 'cancelled' | 'lost';

/** A job that a worker has got; over gRPC with its payload as it was written, too. */
export type HandedJob = ClaimedBody & { readonly payloadText?: string };

export type JobReadLimits = {
  /** The longest wait for a terminal state. The read may return an unfinished job earlier. */
  readonly waitMs: number;
  /** Bounds the whole call, if that is less than `waitMs` plus the request timeout. */
  readonly limitMs: number;
};

export type BackendOptions = {
  readonly patienceMs?: number;
  /** Cancels HTTP requests. gRPC requests end when their client is closed. */
  readonly signal?: AbortSignal;
};

export type ClaimWish = {
  readonly worker: string;
  readonly queues: readonly string[];
  readonly max: number;
  readonly leaseMs?: number | undefined;
};

/** A job has come into a state, or is no longer kept (`removed`). */
export type JobNews = {
  readonly state: JobState | 'removed';
  readonly id: string;
  readonly queue: string;
  readonly type: string;
  readonly attempt: number;
  readonly worker: string | null;
  readonly at: string;
  readonly revision: number;
};
export type EventListener = {
  readonly heard: (event: JobNews) => void;
  /** Something was missed; it goes on with what comes. */
  readonly failed: (error: Error) => void;
};

/**
 * What queues and workers need of a cluster, over gRPC or over HTTP: the words are those of
 * docs/http.md. Whatever fails rejects with a ClusterError, or with a RequestProblem when the
 * request itself is wrong. What is said twice counts once.
 */
export type JobDoor = {
  add(jobs: readonly WrittenJob[]): Promise<readonly AddedJob[]>;
  /** Undefined if the job does not exist. */
  get(id: string, limits: JobReadLimits): Promise<JobBody | undefined>;
  steer(id: string, action: Exclude<Steering, 'remove'>): Promise<void>;
  queue(name: string): Promise<QueueBody>;
  configure(queue: string, settings: WrittenSettings): Promise<void>;
  /** Waits for work; none when there was nothing in time, or `signal` says that nobody waits. */
  claim(
    wish: ClaimWish,
    options: { readonly waitMs: number; readonly signal: AbortSignal },
  ): Promise<readonly HandedJob[]>;
  /** Each word has its answer, in their order. */
  settle(words: readonly Said[]): Promise<readonly Settled[]>;
  /** Whether jobs are still with those who have them; costs no entry of the log. */
  standings(jobs: readonly Held[]): Promise<readonly HoldState[]>;
  /** Events of one queue from now on; the function that it returns ends them. */
  watch(queue: string, listener: EventListener): () => void;
  /** Another one to the same cluster may be opened with it in another thread. */
  readonly address: DoorAddress;
  close(): void;
};

export type DoorAddress =
  | { readonly type: 'cluster'; readonly options: ClusterClientOptions }
  | { readonly type: 'http'; readonly url: string };

/** So long a door tries to have an answer, unless it is told otherwise. */
export const doorPatienceMs = 30_000;
