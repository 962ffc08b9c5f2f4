import type { Draft } from '../contract/draft.ts';
import type { BullRetention } from '../jobs/bull/bull-fields.ts';
import { type JobsState, jobsSlot } from '../jobs/state.ts';
import { bullmqSlot } from './state.ts';

/** How far one transaction has followed the changes of the jobs machine. */
export type FollowProgress = {
  /** The number of job changes that have been followed. */
  changeCount: number;
  /** The queue settings that have been followed. */
  configured: JobsState['configured'];
  /** The jobs whose removal needs no further steps. */
  readonly droppedJobs: Set<number>;
  /** The time on the clock of the BullMQ client whose operation runs, or else on the leader's. */
  atMs: number;
  /** The worker's retention options, for the job that it finishes. */
  retention: BullRetention | undefined;
};

export const getProgress = (draft: Draft): FollowProgress =>
  draft.scratch(bullmqSlot, () => ({
    changeCount: 0,
    configured: draft.before(jobsSlot).configured,
    droppedJobs: new Set(),
    atMs: draft.at.wallMs,
    retention: undefined,
  }));
