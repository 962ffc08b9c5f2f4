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

/** The size of what workers have reported for a job, apart from its log. */
export const measureOutput = ({ run, notes, bull }: JobRecord): number =>
  (run.result?.length ?? 0) +
  (run.progress?.length ?? 0) +
  (bull?.stacktrace?.length ?? 0) +
  sumBytes(run.attempts, ({ error }) => error?.length ?? 0) +
  sumBytes(notes?.errors ?? [], ({ details }) => details.length);

/**
 * From the feature level `largeBacklogs` on, a job with BullMQ fields counts this much less: towards
 * `jobsMaxBytes`, towards the memory quota, and towards the quota for each of its attempts.
 */
export const bullSavings = { sizeBytes: 400, memoryBytes: 350, attemptBytes: 250 } as const;
