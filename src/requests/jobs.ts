import { toAddOperation } from '../api/jobs/add-operation.ts';
import { jobsPerAddMax } from '../machines/jobs/add.ts';
import { hasUnsetCount, withDefaultCounts } from '../machines/jobs/settings.ts';
import type { Operation } from '../machines/runtime/registry.ts';
import type { Transaction } from '../machines/runtime/transaction.ts';

export const hasOlderForm = (operation: Operation): boolean =>
  operation.op === 'jobs.addTraced' ||
  (operation.op === 'jobs.configure' && hasUnsetCount(operation.settings)) ||
  (operation.op === 'jobs.settle' && operation.words.some(word => 'details' in word));

/**
 * Below feature level 13, jobs lose their trace contexts and error details, which must not keep them
 * from being added or reported. Below level 14, the counts that a queue's `keep` omits get their
 * defaults.
 */
export function toOlderForm(operation: Operation): Operation {
  if (operation.op === 'jobs.addTraced')
    return toAddOperation(operation.jobs.map(job => ({ ...job, trace: undefined })));
  if (operation.op === 'jobs.configure')
    return { ...operation, settings: withDefaultCounts(operation.settings) };
  if (operation.op !== 'jobs.settle') return operation;
  const words = operation.words.map(word =>
    word.type === 'failWithDetails' ? ({ ...word, type: 'fail' } as const) : word,
  );
  return { ...operation, words };
}

/** Only jobs are so small and numerous that encoding one body's worth takes longer than a batch. */
export function hasManyJobs({ success, failure }: Transaction): boolean {
  const addJobs = (sum: number, operation: Operation): number =>
    sum + ('jobs' in operation ? operation.jobs.length : 0);
  return failure.reduce(addJobs, success.reduce(addJobs, 0)) > jobsPerAddMax;
}
