import { decodeUtf8 } from '../../common/codec/byte-string.ts';
import type { Draft } from '../contract/draft.ts';
import type { JobChange } from '../jobs/events.ts';
import type { JobRecord } from '../jobs/job.ts';
import { jobsSlot } from '../jobs/state.ts';
import { appendEvent } from './event-stream.ts';
import {
  countAttemptsMade,
  getBullFields,
  getBullId,
  getBullState,
  getResult,
} from './job-view.ts';
import { bullmqSlot, changeState } from './state.ts';

/* The events of BullMQ's `QueueEvents`. Their names and fields are BullMQ's. */

/** Appends an event. `details` holds names and values in turn. */
export const emit = (draft: Draft, queue: string, event: string, ...details: string[]): void =>
  publish(draft, queue, ['event', event, ...details]);

export function publish(draft: Draft, queue: string, fields: readonly string[]): void {
  const event = { queue, atMs: draft.at.wallMs, fields };
  changeState(draft, { stream: appendEvent(draft.get(bullmqSlot).stream, event) });
}

export const getCursor = (draft: Draft): number => draft.get(bullmqSlot).stream.events.end - 1;

export function emitRemoval(draft: Draft, job: JobRecord): void {
  const state = getBullState(job);
  const id = getBullId(draft.get(jobsSlot).table, job);
  emit(draft, job.queue, 'removed', 'jobId', id, 'prev', state === 'waiting' ? 'wait' : state);
}

/** Emits the events for a job that was added or changed. */
export function emitChange(draft: Draft, { before, progress }: JobChange, job: JobRecord): void {
  const { table } = draft.get(jobsSlot);
  const id = getBullId(table, job);
  const emitForJob = (event: string, ...details: string[]): void =>
    emit(draft, job.queue, event, 'jobId', id, ...details);
  if (before === undefined) emitForJob('added', 'name', job.bull?.spec.name ?? job.type);
  if (progress !== undefined) emitForJob('progress', 'data', decodeUtf8(progress));
  if (before?.state === job.state && before.startsAtMs === job.startsAtMs) return;
  const previous = before === undefined ? [] : ['prev', getBullState(before)];
  const state = getBullState(job);
  if (state === 'active') emitForJob(state, 'prev', 'waiting');
  else if (state === 'waiting-children') emitForJob(state, ...previous);
  else if (state === 'completed') emitForJob(state, 'returnvalue', getResult(job), ...previous);
  else if (state === 'delayed') {
    const dueAtMs = job.startsAtMs || draft.at.wallMs + job.dueAtMs - draft.at.nowMs;
    emitForJob(state, 'delay', String(dueAtMs));
  } else if (state === 'failed') {
    const { failedReason = '', spec } = getBullFields(table, job);
    const attemptsMade = countAttemptsMade(job);
    emitForJob(state, 'failedReason', failedReason, ...previous);
    if (attemptsMade >= spec.attempts)
      emitForJob('retries-exhausted', 'attemptsMade', String(attemptsMade));
  } else {
    emitForJob('waiting', ...previous);
    if ((job.bull?.stallCount ?? 0) > (before?.bull?.stallCount ?? 0)) emitForJob('stalled');
  }
}
