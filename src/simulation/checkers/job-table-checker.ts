import { isDeepStrictEqual } from 'node:util';
import { isWaiting, type JobRecord } from '../../machines/jobs/job.ts';
import type { JobTable } from '../../machines/jobs/job-table.ts';
import type { JobsState } from '../../machines/jobs/state.ts';
import { getJobsData, listJobs, readLog } from '../models/jobs-data.ts';
import type { ModelDraft } from '../models/model-draft.ts';

/**
 * Checks the job table against the reference model, and its indexes against its jobs. Returns the
 * first mismatch, or undefined.
 */
export function findJobTableMismatch(actual: JobsState, draft: ModelDraft): string | undefined {
  const { table } = actual;
  const jobs = [...table.entries(0)].map(([, job]) => job);
  const expected = [...listJobs(draft)].sort((a, b) => a.number - b.number);
  if (!isDeepStrictEqual(jobs, expected)) {
    return `actual jobs: ${JSON.stringify(jobs)}\nexpected jobs: ${JSON.stringify(expected)}`;
  }
  for (const [queue, queueIndex] of table.queues()) {
    const queueJobs = jobs.filter(job => job.queue === queue);
    if (queueIndex.size !== queueJobs.length)
      return `queue ${queue} has ${queueIndex.size} jobs, expected ${queueJobs.length}`;
    for (const state of new Set(queueJobs.map(job => job.state))) {
      const indexed = [...queueIndex.jobsIn(state, { line: 0, place: 0 })].map(
        ([, number]) => number,
      );
      const count = queueJobs.filter(job => job.state === state).length;
      const isComplete = indexed.length === count && queueIndex.countOf(state) === count;
      if (!isComplete || new Set(indexed).size !== count)
        return `wrong index of ${state} jobs in queue ${queue}: ${indexed.join()}`;
    }
  }
  return findTimerMismatch(jobs, table) ?? findAttachmentMismatch(actual, draft);
}

/** Compares the deduplication keys and the logs. */
function findAttachmentMismatch(
  { deduplication, logs }: JobsState,
  draft: ModelDraft,
): string | undefined {
  const byJob = <Item extends { readonly job: number }>(items: Iterable<Item>): Item[] =>
    [...items].sort((a, b) => a.job - b.job);
  const model = getJobsData(draft);
  const actual = [byJob(deduplication.keys()), byJob([...logs.entries()].map(([, log]) => log))];
  const expected = [
    byJob(model.keys),
    byJob([...model.logs.keys()].map(job => ({ job, ...readLog(draft, job) }))),
  ];
  return isDeepStrictEqual(actual, expected)
    ? undefined
    : `actual keys and logs: ${JSON.stringify(actual)}\nexpected: ${JSON.stringify(expected)}`;
}

function findTimerMismatch(jobs: readonly JobRecord[], table: JobTable): string | undefined {
  const jobsWithTimers = jobs.filter(
    job => job.dueAtMs > 0 || (isWaiting(job) && job.expiresAtMs > 0),
  );
  const scheduledJobs = jobs.filter(job => job.startsAtMs > 0);
  const sizes = [table.deadlines.size, table.dates.size];
  const matches = isDeepStrictEqual(sizes, [jobsWithTimers.length, scheduledJobs.length]);
  return matches
    ? undefined
    : `the deadline and start-time heaps have sizes ${sizes}, expected ` +
        `${jobsWithTimers.length},${scheduledJobs.length}`;
}
