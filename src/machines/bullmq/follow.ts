import type { FieldCodecs, ValuesOf } from '../../common/codec/codec.ts';
import { isSteps, rowsPerStep } from '../../common/steps.ts';
import type { Draft } from '../contract/draft.ts';
import { type OperationRule, stepwiseOperation } from '../contract/machine.ts';
import type { JobChange } from '../jobs/events/events.ts';
import { isTerminal, type JobRecord } from '../jobs/job.ts';
import { findJobChanges, jobsSlot } from '../jobs/state.ts';
import { reopenLink, reportToParent } from './children.ts';
import { passOnKey } from './deduplication.ts';
import { emit, emitChange, emitRemoval } from './events.ts';
import { settingsEvent } from './names.ts';
import { getProgress } from './progress.ts';
import { countNativeClaim } from './rate-limit.ts';
import { applyRetention, cleanUpAfter } from './removal.ts';
import { findOwningScheduler } from './scheduler-jobs.ts';
import { bullmqSlot, changeState, toRefKey } from './state.ts';

/**
 * Draws BullMQ's consequences from the changes to jobs: events, parents, deduplication keys and
 * retention. The runtime calls it before every commit, so it covers both APIs and the timers. It
 * never aborts. Returns false if it has stopped after `changesMax` changes.
 */
export function followJobChanges(draft: Draft, changesMax = Number.POSITIVE_INFINITY): boolean {
  const changes = findJobChanges(draft) ?? [];
  if (changes.length === 0 && draft.get(jobsSlot) === draft.before(jobsSlot)) return true;
  const progress = getProgress(draft);
  if (draft.get(bullmqSlot).queues.size === 0) progress.changeCount = changes.length;
  else followSettings(draft);
  // Following a change can append further ones.
  for (let count = 0; count < changesMax && progress.changeCount < changes.length; count += 1) {
    progress.changeCount += 1;
    followChange(draft, changes[progress.changeCount - 1] as JobChange);
  }
  progress.configured = draft.get(jobsSlot).configured;
  return progress.changeCount >= changes.length;
}

/** Defines an operation that sees the consequences of all earlier changes, and draws its own. */
export const followedOperation = <Input extends FieldCodecs, Output extends FieldCodecs>(
  rule: OperationRule<Input, Output>,
): OperationRule<Input, Output> =>
  stepwiseOperation({
    ...rule,
    *apply(draft, input: ValuesOf<Input> & { readonly atMs?: number }) {
      while (!followJobChanges(draft, rowsPerStep)) yield;
      const progress = getProgress(draft);
      progress.atMs = input.atMs ?? draft.at.wallMs;
      const applied = rule.apply(draft, input);
      const output = isSteps(applied) ? yield* applied : applied;
      while (!followJobChanges(draft, rowsPerStep)) yield;
      progress.atMs = draft.at.wallMs;
      return output;
    },
  });

function followSettings(draft: Draft): void {
  const { configured } = draft.get(jobsSlot);
  const followed = getProgress(draft).configured;
  if (configured === followed) return;
  for (const { key: queue, before, after } of configured.differences(followed)) {
    if (before?.settings === after?.settings || !draft.get(bullmqSlot).queues.has(queue)) continue;
    const isPaused = after?.settings.isPaused ?? false;
    const wasPaused = before?.settings.isPaused ?? false;
    emit(draft, queue, isPaused === wasPaused ? settingsEvent : isPaused ? 'paused' : 'resumed');
  }
}

function followChange(draft: Draft, change: JobChange): void {
  const { before, after } = change;
  if (!draft.get(bullmqSlot).queues.has((after ?? before)?.queue ?? '')) return;
  if (after === undefined) {
    if (before !== undefined) followRemoval(draft, before);
    return;
  }
  emitChange(draft, change, after);
  if (before === undefined || before.state === after.state) return;
  if (isTerminal(before)) reopenLink(draft, after);
  if (after.state === 'claimed' && after.bull?.lock === undefined) {
    countNativeClaim(draft, after.queue);
    markUnattended(draft, after);
  }
  if (!isTerminal(after)) return;
  if (before.state !== 'claimed') markUnattended(draft, after);
  followFinish(draft, after);
}

function followRemoval(draft: Draft, job: JobRecord): void {
  if (getProgress(draft).droppedJobs.has(job.number)) return;
  if (!isTerminal(job)) {
    emitRemoval(draft, job);
    markUnattended(draft, job);
  }
  cleanUpAfter(draft, job, { keepsKey: isTerminal(job) });
}

function followFinish(draft: Draft, job: JobRecord): void {
  const { atMs, retention: workerRetention } = getProgress(draft);
  passOnKey(draft, job, atMs);
  reportToParent(draft, job, atMs);
  const { keepCompleted, keepFailed } = job.bull?.spec ?? {};
  const retention = workerRetention ?? (job.state === 'done' ? keepCompleted : keepFailed);
  // A later change of the same transaction may have retried or removed the job.
  const current = draft.get(jobsSlot).table.get(job.number);
  if (retention !== undefined && current?.sortKey === job.sortKey)
    applyRetention(draft, current, retention);
}

/** A BullMQ worker adds a scheduler's next job when it starts this one. No other worker does. */
function markUnattended(draft: Draft, job: JobRecord): void {
  const state = draft.get(bullmqSlot);
  const scheduler = findOwningScheduler(state, job);
  if (scheduler === undefined) return;
  const ref = { queue: scheduler.queue, id: scheduler.id };
  changeState(draft, { unattended: state.unattended.with(toRefKey(ref), ref) });
}
