import type { Draft } from '../contract/draft.ts';
import type { JobRecord } from '../jobs/job.ts';
import { getJob } from './job-view.ts';
import { insertJob } from './placement.ts';
import type { DeduplicationKey, NewBullJob } from './records.ts';
import { bullmqSlot, changeState, type JobRef, toRefKey } from './state.ts';

/* The deduplication IDs that BullMQ's jobs hold. */

export const findKey = (draft: Draft, ref: JobRef): DeduplicationKey | undefined =>
  draft.get(bullmqSlot).keys.get(toRefKey(ref), draft.at.nowMs);

export const putKey = (draft: Draft, key: DeduplicationKey): void =>
  changeState(draft, { keys: draft.get(bullmqSlot).keys.with(key) });

export const dropKey = (draft: Draft, key: DeduplicationKey): void =>
  changeState(draft, { keys: draft.get(bullmqSlot).keys.without(key) });

/** Gives the request's deduplication ID to the job `jobId`, with a new time limit. */
export function takeKey(draft: Draft, { queue, deduplication }: NewBullJob, jobId: string): void {
  if (deduplication === undefined) return;
  const { id, ttlMs, keepsLast } = deduplication;
  const endsAtMs = ttlMs === 0 || keepsLast ? 0 : draft.at.nowMs + ttlMs;
  putKey(draft, { queue, id, jobId, endsAtMs, next: undefined });
}

/** A key with a time limit can outlive its job, whose ID an unrelated job may then take. */
export function findHolder(draft: Draft, key: DeduplicationKey): JobRecord | undefined {
  const job = getJob(draft, { queue: key.queue, id: key.jobId });
  return job?.bull?.spec.deduplicationId === key.id ? job : undefined;
}

function findHeldKey(draft: Draft, { queue, bull }: JobRecord): DeduplicationKey | undefined {
  const id = bull?.spec.deduplicationId;
  const key = id === undefined ? undefined : findKey(draft, { queue, id });
  return key?.jobId === bull?.spec.id ? key : undefined;
}

export function dropHeldKey(draft: Draft, job: JobRecord): void {
  const key = findHeldKey(draft, job);
  if (key !== undefined) dropKey(draft, key);
}

/** Frees a key that has no time limit, and adds the duplicate that waited for the job. */
export function passOnKey(draft: Draft, finishedJob: JobRecord, atMs: number): void {
  const key = findHeldKey(draft, finishedJob);
  if (key === undefined || key.endsAtMs > 0) return;
  dropKey(draft, key);
  const { queue, next } = key;
  if (next?.id === undefined || getJob(draft, { queue, id: next.id }) !== undefined) return;
  takeKey(draft, next, next.id);
  insertJob(draft, { ...next, timestampMs: atMs }, next.id);
}
