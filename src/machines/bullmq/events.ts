import type { Draft } from '../contract/draft.ts';
import type { JobChange } from '../jobs/events/events.ts';
import { type JobRecord, progressMaxBytes } from '../jobs/job.ts';
import { jobsSlot } from '../jobs/state.ts';
import { appendEvent } from './event-stream.ts';
import {
  countAttemptsMade,
  getBullFields,
  getBullId,
  getBullState,
  getResult,
  toText,
} from './job-view.ts';
import { bullmqSlot, changeState } from './state.ts';

/* The events of BullMQ's `QueueEvents`. Their names and fields are BullMQ's. */

/** Appends an event. `details` holds names and values in turn. */
export const emit = (draft: Draft, queue: string, event: string, ...details: string[]): void =>
  publish(draft, queue, ['event', event, ...details]);

export function publish(draft: Draft, queue: string, fields: readonly string[]): void {
  const event = { queue, atMs: draft.at.wallMs, fields };
  changeState(draft, { stream: appendEvent(draft.get(bullmqSlot).stream, event, draft.level) });
}

export const getCursor = (draft: Draft): number => draft.get(bullmqSlot).stream.events.end - 1;

export function emitRemoval(draft: Draft, job: JobRecord): void {
  const state = getBullState(job);
  const id = getBullId(draft.get(jobsSlot).table, job);
  emit(draft, job.queue, 'removed', 'jobId', id, 'prev', state === 'waiting' ? 'wait' : state);
}

/** Emits the events for a job that was added or changed. */
export function emitChange(draft: Draft, { before, progress }: JobChange, job: JobRecord): void {
  const id = getBullId(draft.get(jobsSlot).table, job);
  const emitForJob = (event: string, ...details: string[]): void =>
    emit(draft, job.queue, event, 'jobId', id, ...details);
  if (before === undefined) emitForJob('added', 'name', job.bull?.spec.name ?? job.type);
  if (progress !== undefined) emitForJob('progress', 'data', toText(progress, progressMaxBytes));
  if (before?.state === job.state && before.startsAtMs === job.startsAtMs) return;
  for (const event of describeState(draft, job, before)) emitForJob(...event);
}

/** Returns the events for a job's new state, each as its name and its details. */
function describeState(
  draft: Draft,
  job: JobRecord,
  before: JobRecord | undefined,
): readonly [string, ...string[]][] {
  const previous = before === undefined ? [] : ['prev', getBullState(before)];
  const state = getBullState(job);
  switch (state) {
    case 'active':
      return [[state, 'prev', 'waiting']];
    case 'waiting-children':
      return [[state, ...previous]];
    case 'completed':
      return [[state, 'returnvalue', getResult(job), ...previous]];
    case 'delayed':
      return [
        [state, 'delay', String(job.startsAtMs || draft.at.wallMs + job.dueAtMs - draft.at.nowMs)],
      ];
    case 'failed': {
      const { failedReason = '', spec } = getBullFields(draft.get(jobsSlot).table, job);
      const failed: [string, ...string[]] = [state, 'failedReason', failedReason, ...previous];
      const attemptsMade = countAttemptsMade(job);
      if (attemptsMade < spec.attempts) return [failed];
      return [failed, ['retries-exhausted', 'attemptsMade', String(attemptsMade)]];
    }
    default: {
      const hasStalled = (job.bull?.stallCount ?? 0) > (before?.bull?.stallCount ?? 0);
      return hasStalled ? [['waiting', ...previous], ['stalled']] : [['waiting', ...previous]];
    }
  }
}
