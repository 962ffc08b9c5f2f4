import { RequestProblem } from '../../../api/core/problem.ts';
import type { JobBody } from '../../../api/jobs/job-body.ts';
import { system } from '../../../common/platform/system.ts';
import { isTerminal } from '../../../machines/jobs/job.ts';
import type { Dependency } from '../backend/admin-backend.ts';
import type { JobBackend } from '../backend/backend.ts';

const longPollMaxMs = 30_000;
/** Time allowed for reading the job once `waitMs` has passed. */
const finalReadMaxMs = 2000;

export const readJob = (backend: JobBackend, id: string): Promise<JobBody | undefined> =>
  backend.get(id, { waitMs: 0, limitMs: Number.POSITIVE_INFINITY });

/** Returns the job once it is in a terminal state, or as it is after `waitMs`. */
export async function readFinishedJob(
  backend: JobBackend,
  id: string,
  waitMs = Number.POSITIVE_INFINITY,
): Promise<JobBody> {
  const endsAt = system.now() + waitMs;
  for (;;) {
    const remainingMs = Math.max(0, Math.ceil(endsAt - system.now()));
    const limits = {
      waitMs: Math.min(longPollMaxMs, remainingMs),
      limitMs: remainingMs + finalReadMaxMs,
    };
    const job = await backend.get(id, limits);
    if (job === undefined) {
      throw new RequestProblem(
        'jobNotFound',
        `job ${JSON.stringify(id)} does not exist: it was never added, or has been removed, as a finished job is by its queue's retention`,
        'Check the ID, and the queue settings "keep" and "keepMs".',
      );
    }
    if (isTerminal(job) || system.now() >= endsAt) return job;
  }
}

/** Returns the jobs in a job's `after`, in that order. */
export async function readDependencies<Result>(
  backend: JobBackend,
  id: string,
): Promise<Dependency<Result>[]> {
  const all: Dependency[] = [];
  for (let from: number | null = 0; from !== null;) {
    const { jobs, next } = await backend.admin.dependencies(id, from);
    all.push(...jobs);
    from = next;
  }
  return all as Dependency<Result>[];
}

/** Resolves with undefined instead of rejecting with the given error code. */
export const unlessMissing = <Value>(
  code: 'jobNotFound' | 'scheduleNotFound',
  promise: Promise<Value>,
): Promise<Value | undefined> =>
  promise.catch((error: { readonly code?: string }) => {
    if (error.code !== code) throw error;
    return undefined;
  });

/** Describes why an attempt or a job ended without success. */
export const describeFailure = ({
  error,
  end,
  state,
}: {
  readonly error?: string | null;
  readonly end?: string;
  readonly state: string;
}): string => failureTexts[state] ?? error ?? failureTexts[end ?? ''] ?? state;

const failureTexts: Readonly<Record<string, string>> = {
  cancelled: 'the job was cancelled',
  expired: 'the job expired before it ran',
  leaseExpired: "the worker's lease expired",
  timedOut: 'the attempt timed out',
};
