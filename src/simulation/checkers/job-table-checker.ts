import { isDeepStrictEqual } from 'node:util';
import { isWaiting, type JobRecord } from '../../machines/jobs/job.ts';
import type { JobTable } from '../../machines/jobs/job-table.ts';
import { jobsIn } from '../models/jobs-data.ts';
import type { ModelDraft } from '../models/model-draft.ts';

/**
 * Checks the job table against the reference model, and its indexes against its jobs. Returns the
 * first mismatch, or undefined.
 */
export function wrongTable(table: JobTable, draft: ModelDraft): string | undefined {
  const jobs = [...table.entries(0)].map(([, job]) => job);
  const right = [...jobsIn(draft)].sort((a, b) => a.number - b.number);
  if (!isDeepStrictEqual(jobs, right)) {
    return `actual jobs: ${JSON.stringify(jobs)}\nexpected jobs: ${JSON.stringify(right)}`;
  }
  for (const [queue, lines] of table.queues()) {
    const own = jobs.filter(job => job.queue === queue);
    if (lines.size !== own.length)
      return `queue ${queue} has ${lines.size} jobs, expected ${own.length}`;
    for (const state of new Set(own.map(job => job.state))) {
      const there = [...lines.jobsIn(state, { line: 0, place: 0 })].map(([, number]) => number);
      const count = own.filter(job => job.state === state).length;
      const isWhole = there.length === count && lines.countOf(state) === count;
      if (!isWhole || new Set(there).size !== count)
        return `wrong index of ${state} jobs in queue ${queue}: ${there.join()}`;
    }
  }
  return wrongTimes(jobs, table);
}

function wrongTimes(jobs: readonly JobRecord[], table: JobTable): string | undefined {
  const due = jobs.filter(job => job.dueAtMs > 0 || (isWaiting(job) && job.expiresAtMs > 0));
  const later = jobs.filter(job => job.startsAtMs > 0);
  const sizes = [table.deadlines.size, table.dates.size];
  const isRight = isDeepStrictEqual(sizes, [due.length, later.length]);
  return isRight
    ? undefined
    : `the deadline and start-time heaps have sizes ${sizes}, expected ` +
        `${due.length},${later.length}`;
}
