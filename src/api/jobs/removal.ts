import { z } from 'zod';
import { jobStates } from '../../machines/jobs/job.ts';
import type { ResultFor } from '../core/operation-result.ts';
import { RequestProblem } from '../core/problem.ts';
import { bulkCursorSchema, integerBetween, millisecondsSchema } from './job-fields.ts';
import { jobNotFoundProblem } from './job-problems.ts';

/** The most jobs that one clean request scans or removes. */
export const cleanPageMax = 1000;
export const removableState = z.enum(jobStates).exclude(['claimed']);

export const cleanSchema = z.strictObject({
  state: removableState,
  olderThanMs: millisecondsSchema(0).default(0),
  limit: integerBetween(1, cleanPageMax).default(cleanPageMax),
  cursor: bulkCursorSchema.default({ line: 0, place: 0, startToken: 0 }),
});
export type CleanInput = z.input<typeof cleanSchema>;

/** Throws unless the job was removed. */
export function requireRemoved(id: string, { type }: ResultFor<'jobs.delete'>): void {
  if (type === 'deleted') return;
  if (type === 'notFound') throw jobNotFoundProblem(id);
  const [reason, hint] =
    type === 'claimed'
      ? ['a worker holds it', 'Cancel the job first, or wait until it has finished.']
      : ['unfinished jobs depend on it', 'Remove or cancel the dependent jobs first.'];
  const detail = `the job ${JSON.stringify(id)} cannot be removed: ${reason}`;
  throw new RequestProblem('wrongState', detail, hint);
}
