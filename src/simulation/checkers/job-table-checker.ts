import { isDeepStrictEqual } from 'node:util';
import { sumBytes } from '../../machines/contract/memory-estimate.ts';
import { isWaiting, type JobRecord } from '../../machines/jobs/job.ts';
import type { JobTable } from '../../machines/jobs/job-table.ts';
import type { JobsState } from '../../machines/jobs/state.ts';
import { getJobsData, listJobs, readLog } from '../models/jobs/data.ts';
import type { ModelDraft } from '../models/model-draft.ts';

/**
 * Checks the job table against the reference model, and its indexes against its jobs. Returns the
 * first mismatch, or undefined.
 */
export function findJobTableMismatch(actual: JobsState, draft: ModelDraft): string | undefined {
  const { table } = actual;
  const jobs = [...table.entries(0)].map(([, job]) => job);
  const expectedJobs = [...listJobs(draft)].sort((a, b) => a.number - b.number);
  if (!isDeepStrictEqual(jobs, expectedJobs)) {
    return `actual jobs: ${JSON.stringify(jobs)}\nexpected jobs: ${JSON.stringify(expectedJobs)}`;
  }
  for (const [queue, queueIndex] of table.queues()) {
    const queueJobs = jobs.filter(job => job.queue === queue);
    if (queueIndex.size !== queueJobs.length)
      return `queue ${queue} has ${queueIndex.size} jobs, expected ${queueJobs.length}`;
    for (const state of new Set(queueJobs.map(job => job.state))) {
      const indexedJobNumbers = [...queueIndex.jobsIn(state, { line: 0, place: 0 })].map(
        ([, number]) => number,
      );
      const count = queueJobs.filter(job => job.state === state).length;
      const isComplete = indexedJobNumbers.length === count && queueIndex.countOf(state) === count;
      if (!isComplete || new Set(indexedJobNumbers).size !== count)
        return `wrong index of ${state} jobs in queue ${queue}: ${indexedJobNumbers.join()}`;
    }
  }
  return (
    findTimerMismatch(jobs, table) ??
    findAttachmentMismatch(actual, draft) ??
    findStepMismatch(actual, draft)
  );
}

/** Compares the steps and messages, and checks their totals. */
function findStepMismatch(state: JobsState, draft: ModelDraft): string | undefined {
  const { steps, messages } = getJobsData(draft);
  const totals = state.stepTotals.values();
  const ids = new Set([
    ...steps.map(step => step.startOrder),
    ...messages.map(({ order }) => order),
  ]);
  const actual = [
    state.steps.values().toSorted((a, b) => a.startOrder - b.startOrder),
    state.messages.values().toSorted((a, b) => a.order - b.order),
    sumBytes(totals, ({ stepBytes }) => stepBytes),
    sumBytes(totals, ({ messageBytes }) => messageBytes),
    totals.filter(({ job }) => state.table.get(job) === undefined),
    state.stepNotes.values().filter(({ id }) => !ids.has(id)),
  ];
  const expected = [
    steps,
    messages,
    sumBytes(steps, ({ value }) => value?.length ?? 0),
    sumBytes(messages, ({ data }) => data.length),
    [],
    [],
  ];
  return isDeepStrictEqual(actual, expected)
    ? undefined
    : `actual steps and messages: ${JSON.stringify(actual)}\nexpected: ${JSON.stringify(expected)}`;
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
  const expectedJobs = [
    byJob(model.keys),
    byJob([...model.logs.keys()].map(job => ({ job, ...readLog(draft, job) }))),
  ];
  return isDeepStrictEqual(actual, expectedJobs)
    ? undefined
    : `actual keys and logs: ${JSON.stringify(actual)}\nexpected: ${JSON.stringify(expectedJobs)}`;
}

function findTimerMismatch(jobs: readonly JobRecord[], table: JobTable): string | undefined {
  const jobsWithTimers = jobs.filter(
    job => job.dueAtMs > 0 || (isWaiting(job) && job.expiresAtMs > 0),
  );
  const scheduledJobs = jobs.filter(job => job.startsAtMs > 0 && job.bull === undefined);
  const heapSizes = [table.deadlines.size, table.dates.size];
  const doSizesMatch = isDeepStrictEqual(heapSizes, [jobsWithTimers.length, scheduledJobs.length]);
  return doSizesMatch
    ? undefined
    : `the deadline and start-time heaps have sizes ${heapSizes}, expected ` +
        `${jobsWithTimers.length},${scheduledJobs.length}`;
}
