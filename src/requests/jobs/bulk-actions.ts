import type { z } from 'zod';
import { expectResult } from '../../api/core/operation-result.ts';
import { formatJobCursor } from '../../api/jobs/job-fields.ts';
import { partialBulkError } from '../../api/jobs/job-problems.ts';
import type { cleanSchema } from '../../api/jobs/removal.ts';
import type { AdminAction, JobSelector } from '../../machines/jobs/operations/admin-operations.ts';
import type { BulkCursor } from '../../machines/jobs/operations/bounded-operations.ts';
import type { JobCursor } from '../../machines/jobs/queue-index.ts';
import type { Operation, QueryResult } from '../../machines/runtime/registry.ts';
import { orOlder } from '../or-older.ts';
import type { Execute, Query } from './calls.ts';

type BulkAction = Omit<JobSelector, 'from'> & { readonly action: AdminAction };

/** Runs the operation of the page that starts at `from`. */
export type ExecutePage = (operation: Operation, from: BulkCursor) => ReturnType<Execute>;

/** Applies an action to all matching jobs, in pages, and returns their number. */
export async function applyToAllJobs(
  execute: ExecutePage,
  action: BulkAction,
  signal?: AbortSignal,
): Promise<number> {
  let total = 0;
  let from: BulkCursor = { line: 0, place: 0, startToken: 0 };
  while (!signal?.aborted) {
    const { line, place } = from;
    const answer = await orOlder(execute({ op: 'jobs.steerEarlier', ...action, from }, from), () =>
      execute({ op: 'jobs.steerMany', ...action, from: { line, place } }, from),
    ).catch((error: Error) => {
      throw total === 0 ? error : partialBulkError(total, error);
    });
    const { count, next } =
      answer?.op === 'jobs.steerMany' ? answer : expectResult('jobs.steerEarlier', answer);
    total += count;
    if (next === undefined) break;
    from = { startToken: 0, ...next };
  }
  return total;
}

/** Counts the jobs that `applyToAllJobs` would change. */
export async function countAllJobs(
  query: Query,
  action: BulkAction,
  signal: AbortSignal,
): Promise<number> {
  let total = 0;
  for (let from: JobCursor | undefined = { line: 0, place: 0 }; from && !signal.aborted;) {
    const page: QueryResult<'jobs.countMany'> = await query('jobs.countMany', { ...action, from });
    total += page.count;
    from = page.next;
  }
  return total;
}

/** Removes the matching jobs of one page. */
export async function cleanJobPage(
  execute: Execute,
  queue: string,
  { cursor: from, ...selection }: z.output<typeof cleanSchema>,
): Promise<{ readonly ids: readonly string[]; readonly cursor: string | null }> {
  const { line, place } = from;
  const answer = await orOlder(
    execute({ op: 'jobs.cleanEarlier', queue, ...selection, from }),
    () => execute({ op: 'jobs.clean', queue, ...selection, from: { line, place } }),
  );
  const { ids, next } =
    answer?.op === 'jobs.clean' ? answer : expectResult('jobs.cleanEarlier', answer);
  return { ids, cursor: next === undefined ? null : formatJobCursor(next) };
}
