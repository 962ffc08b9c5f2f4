import { stringBytes, sumBytes } from '../contract/memory-estimate.ts';
import { type Attempt, estimateJobBytes, type JobRecord } from './job.ts';

/** Retry rules, deadlines and the name index, which `estimateJobBytes` omits. */
const jobExtraBytes = 150;
const claimOverheadBytes = 600;
const attemptOverheadBytes = 500;
export const queueBytes = 800;
export const queueSettingsBytes = 800;

const attemptBytes = ({ worker }: Attempt): number => attemptOverheadBytes + stringBytes(worker);

/** Estimated memory of one job. The indexes of its queue count themselves. */
export function jobMemoryBytes(job: JobRecord): number {
  const { name, queue, type, group } = job;
  const { claim, attempts } = job.run;
  const names = stringBytes(name) + stringBytes(queue) + stringBytes(type) + stringBytes(group);
  const claimed = claim
    ? claimOverheadBytes + stringBytes(claim.id) + stringBytes(claim.worker)
    : 0;
  return estimateJobBytes(job) + jobExtraBytes + names + claimed + sumBytes(attempts, attemptBytes);
}
