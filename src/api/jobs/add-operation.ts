import type { NewJob } from '../../machines/jobs/add.ts';
import type { Deduplication } from '../../machines/jobs/deduplication.ts';
import type { OperationResult } from '../../machines/runtime/registry.ts';
import { expectResult, type ResultFor } from '../core/operation-result.ts';

export type JobToAdd = NewJob & {
  readonly deduplication: Deduplication | undefined;
  readonly trace: string | undefined;
};
export type AddResult = ResultFor<'jobs.add' | 'jobs.addDeduplicated' | 'jobs.addTraced'>;

/** Returns the operation with the smallest encoding that holds all fields of the jobs. */
export function toAddOperation(jobs: readonly JobToAdd[]) {
  if (jobs.some(({ trace }) => trace !== undefined)) return { op: 'jobs.addTraced', jobs } as const;
  return jobs.some(({ deduplication }) => deduplication !== undefined)
    ? ({ op: 'jobs.addDeduplicated', jobs } as const)
    : ({ op: 'jobs.add', jobs } as const);
}

export const expectAddResult = (result: OperationResult | undefined): AddResult =>
  result?.op === 'jobs.addDeduplicated' || result?.op === 'jobs.addTraced'
    ? result
    : expectResult('jobs.add', result);
