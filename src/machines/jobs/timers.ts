import type { Draft } from '../contract/draft.ts';
import { stallJob, stallsOnExpiry } from './bull/bull-lifecycle.ts';
import { awaitsChildren } from './bull/bull-links.ts';
import { isTerminalRecord, isWaiting, type JobRecord, updateJob } from './job.ts';
import {
  cancelJob,
  type Failure,
  failAttempt,
  makeReady,
  moveToTerminal,
  resumeJob,
  transition,
} from './lifecycle.ts';
import { enforceRetention } from './retention.ts';
import { jobsSlot, replaceJob } from './state.ts';
import { hasStartedStep } from './steps/step-store.ts';

/* The transitions that no request causes: those of timers, and of the jobs that a job depends on. */

/** Updates a blocked job after one of its prerequisites reaches a terminal state. */
function onPrerequisiteEnded(draft: Draft, job: JobRecord, prerequisite: JobRecord): void {
  const { flow } = job;
  if (job.state !== 'blocked' || !flow?.open.includes(prerequisite.number)) return;
  const isSatisfied = prerequisite.state === 'done' || flow.ifDead === 'run';
  if (isSatisfied) {
    const open = flow.open.filter(number => number !== prerequisite.number);
    if (open.length === 0 && !awaitsChildren(draft, job))
      transition(draft, job, { state: 'ready', flow: { ...flow, open } });
    else replaceJob(draft, job, updateJob(job, { flow: { ...flow, open } }));
  } else if (flow.ifDead === 'cancel') cancelJob(draft, job);
}

/** Notifies at most `limit` dependents that a job has ended. Returns how many it notified. */
function notifyDependents(draft: Draft, ended: JobRecord, limit: number): number {
  const { table } = draft.get(jobsSlot);
  const dependents = [];
  let nextNumber = 0;
  for (const [number] of table.dependentsOf(ended.number)?.entries(ended.nextDependent) ?? []) {
    if (dependents.length === limit) {
      nextNumber = number;
      break;
    }
    dependents.push(number);
  }
  replaceJob(draft, ended, updateJob(ended, { nextDependent: nextNumber }));
  for (const number of dependents) {
    const dependent = table.get(number);
    if (dependent !== undefined) onPrerequisiteEnded(draft, dependent, ended);
  }
  return dependents.length;
}

/** Handles a job's timer: retention, TTL, delay, attempt timeout or lease expiry. */
function fireJobTimer(draft: Draft, job: JobRecord): void {
  const { nowMs } = draft.at;
  const { timesOutAtMs = Number.POSITIVE_INFINITY } = job.run.claim ?? {};
  if (isTerminalRecord(job)) enforceRetention(draft, job, job.state);
  else if (isWaiting(job) && job.expiresAtMs > 0 && job.expiresAtMs <= nowMs) {
    moveToTerminal(draft, job, 'expired', job.run);
  } else if (isWaiting(job)) makeReady(draft, job);
  else expireClaim(draft, job, timesOutAtMs <= nowMs ? 'timedOut' : 'leaseExpired');
}

function expireClaim(draft: Draft, job: JobRecord, end: Failure['end']): void {
  // Steps count their own attempts, so the handler gets to undo its work after a step's last one.
  if (hasStartedStep(draft.get(jobsSlot), job)) resumeJob(draft, job, end);
  else if (end === 'leaseExpired' && stallsOnExpiry(job)) stallJob(draft, job);
  else failAttempt(draft, job, { end });
}

/** Processes notifications and due timers, up to `limit`. Returns how many it processed. */
export function fireJobTimers(draft: Draft, limit: number): number {
  const { table } = draft.get(jobsSlot);
  const { nowMs, wallMs } = draft.at;
  let count = 0;
  while (count < limit) {
    const { deadlines, dates, nextEndedToNotify } = table;
    if (nextEndedToNotify !== undefined) {
      count += 1 + notifyDependents(draft, nextEndedToNotify, limit - count);
      continue;
    }
    const isDeadlineDue = (deadlines.firstMs ?? Number.POSITIVE_INFINITY) <= nowMs;
    const isDateDue = (dates.firstMs ?? Number.POSITIVE_INFINITY) <= wallMs;
    if (!isDeadlineDue && !isDateDue) break;
    const job = table.get((isDeadlineDue ? deadlines.first : dates.first) ?? 0);
    if (job !== undefined) fireJobTimer(draft, job);
    count += 1;
  }
  return count;
}
