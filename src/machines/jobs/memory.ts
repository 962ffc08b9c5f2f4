import { stringBytes, sumBytes } from '../contract/memory-estimate.ts';
import { type Attempt, estimateJobBytes, type JobRecord } from './job.ts';

/**
 * Estimated memory per job for its retry rules, timers and name index entry, which
 * `estimateJobBytes` omits.
 */
const jobExtraBytes = 150;
const claimOverheadBytes = 600;
const attemptOverheadBytes = 500;
export const bytesPerQueue = 800;
export const queueSettingsBytes = 800;

const attemptBytes = ({ worker }: Attempt): number => attemptOverheadBytes + stringBytes(worker);

/** Estimates the memory of one job in bytes. The indexes of its queue are counted separately. */
export function jobMemoryBytes(job: JobRecord): number {
  const { name, queue, type, group } = job;
  const { claim, attempts } = job.run;
  const namesBytes =
    stringBytes(name) + stringBytes(queue) + stringBytes(type) + stringBytes(group);
  const claimSizeBytes = claim
    ? claimOverheadBytes + stringBytes(claim.id) + stringBytes(claim.worker)
    : 0;
  return (
    estimateJobBytes(job) +
    jobExtraBytes +
    namesBytes +
    claimSizeBytes +
    sumBytes(attempts, attemptBytes)
  );
}
