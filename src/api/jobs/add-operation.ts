import type { NewJob } from '../../machines/jobs/add.ts';
import type { Deduplication } from '../../machines/jobs/deduplication.ts';
import type { OperationResult } from '../../machines/runtime/registry.ts';
import { expectResult, type ResultFor } from '../core/operation-result.ts';

export type JobToAdd = NewJob & { readonly deduplication: Deduplication | undefined };
export type AddResult = ResultFor<'jobs.add' | 'jobs.addDeduplicated'>;

/** Uses the newer operation only if a job needs it, so other jobs work at any feature level. */
export const toAddOperation = (jobs: readonly JobToAdd[]) =>
  jobs.some(({ deduplication }) => deduplication !== undefined)
    ? ({ op: 'jobs.addDeduplicated', jobs } as const)
    : ({ op: 'jobs.add', jobs } as const);

export const expectAddResult = (result: OperationResult | undefined): AddResult =>
  result?.op === 'jobs.addDeduplicated' ? result : expectResult('jobs.add', result);
