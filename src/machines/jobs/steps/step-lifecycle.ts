import { type ByteString, encodeUtf8 } from '../../../common/codec/byte-string.ts';
import { mapRows, type Steps } from '../../../common/steps.ts';
import type { Draft } from '../../contract/draft.ts';
import { isHeldUnder, type JobRecord } from '../job.ts';
import { forgiveLostClaims, makeReady, postponeJob, releaseJob } from '../lifecycle.ts';
import { hasRoomForStep } from '../quota-rules.ts';
import { jobsSlot } from '../state.ts';
import {
  formatStepKey,
  hasEnded,
  type Message,
  reservedStepsMax,
  type Step,
  type StepEvent,
  type StepRef,
  smallStepValueMaxBytes,
  stepBytesMax,
  stepsMax,
} from './step.ts';
import { assignOrder, changeNote, hasStepControl, orderOutcomes } from './step-order.ts';
import type { StepOutcome, StepReport } from './step-reports.ts';
import {
  countSteps,
  findStep,
  getNote,
  getTotals,
  toRange,
  withMessage,
  withStep,
  withTotals,
} from './step-store.ts';

/*
 * All state transitions of a step:
 *
 * - step: running -> done, failed, or waiting (for a retry) -> running
 * - sleep: waiting -> done
 * - receive: waiting -> done, timedOut
 */

type Refusal = Exclude<StepOutcome['type'], 'accepted'>;
type StepChange = Pick<Step, 'state'> &
  Partial<Pick<Step, 'attempt' | 'token' | 'value'>> & {
    /** When the step ended, if that was before this entry. */
    readonly event?: StepEvent;
  };

const lostError = encodeUtf8(
  '{"name":"JobEnded","message":"the last attempt of the step ended without an outcome: its worker stopped, or the job timed out"}',
);

const countError = encodeUtf8(
  '{"name":"RangeError","message":"the job has reached 10,000 steps, and has 100 more to undo its work or to continue in a new job"}',
);
const sizeError = encodeUtf8(
  '{"name":"RangeError","message":"the steps of the job hold 16 MiB, so it can store no result over 4 KiB and receive no message; continue in a new job"}',
);

function saveStep(draft: Draft, step: Step): Step {
  draft.set(jobsSlot, withStep(draft.get(jobsSlot), step));
  return step;
}

export function changeStep(
  draft: Draft,
  step: Step,
  { event, ...change }: StepChange,
  delayMs?: number,
): Step {
  const { nowMs, wallMs } = draft.at;
  const dueAtMs = delayMs === undefined ? 0 : Math.max(1, nowMs + delayMs);
  const waitsUntilMs = delayMs === undefined ? 0 : wallMs + delayMs;
  if (hasEnded(change) && hasStepControl(draft)) {
    const { eventAtMs, eventOrder } = event ?? { eventAtMs: nowMs, eventOrder: draft.nextToken() };
    changeNote(draft, step.job, step.startOrder, { eventAtMs, eventOrder });
  }
  return saveStep(draft, { ...step, ...change, dueAtMs, waitsUntilMs, changedAtMs: wallMs });
}

export const isDue = ({ at }: Draft, { dueAtMs }: Step): boolean =>
  dueAtMs > 0 && dueAtMs <= at.nowMs;

/** Returns a new step, which is not stored yet unless it has failed at a limit of its job. */
function createStep(draft: Draft, job: number, { kind, name, index }: StepRef): Step | Refusal {
  const state = draft.get(jobsSlot);
  const count = countSteps(state, job);
  const isSmall = getTotals(state, job).stepBytes >= stepBytesMax;
  if (hasStepControl(draft) ? count > stepsMax + reservedStepsMax : count >= stepsMax || isSmall)
    return 'limit';
  if (!hasRoomForStep(draft, count > 0)) return 'full';
  const step: Step = {
    job,
    kind,
    name,
    index,
    state: 'waiting',
    attempt: 0,
    token: 0,
    startOrder: draft.nextToken(),
    order: 0,
    dueAtMs: 0,
    changedAtMs: 0,
    waitsUntilMs: 0,
    value: undefined,
  };
  changeNote(draft, job, step.startOrder, { startedAtMs: draft.at.wallMs, isSmall });
  // The failure is stored, so that every run of the handler meets the limit at the same step.
  if (count === stepsMax) return changeStep(draft, step, { state: 'failed', value: countError });
  if (isSmall && kind === 'receive')
    return changeStep(draft, step, { state: 'failed', value: sizeError });
  return step;
}

export const canStore = (
  draft: Draft,
  { job, startOrder }: Step,
  value: ByteString | undefined,
): boolean =>
  (value?.length ?? 0) <= smallStepValueMaxBytes ||
  !getNote(draft.get(jobsSlot), job, startOrder).isSmall;

const findFunctionStep = (draft: Draft, { number }: JobRecord, name: string): Step | undefined =>
  findStep(draft.get(jobsSlot), number, formatStepKey({ kind: 'step', name, index: 0 }));

/** Returns a step whose function the job's current claim has started. */
export function findStartedStep(draft: Draft, job: JobRecord, name: string): Step | undefined {
  const step = findFunctionStep(draft, job, name);
  return step?.token === job.run.token ? step : undefined;
}

function startStep(draft: Draft, job: JobRecord, report: StepReport<'start'>): Step | Refusal {
  const { name, token, maxAttempts } = report;
  const stored = findFunctionStep(draft, job, name);
  if (stored === undefined) {
    const step = createStep(draft, job.number, { kind: 'step', name, index: 0 });
    if (typeof step === 'string' || hasEnded(step)) return step;
    return changeStep(draft, step, { state: 'running', attempt: 1, token });
  }
  const isRunning = stored.state === 'running';
  if (hasEnded(stored) || (isRunning ? stored.token === token : !isDue(draft, stored)))
    return stored;
  // As for a job, a release uses no attempt, unless the step must run at most once.
  const wasReleased =
    isRunning && maxAttempts > 1 && !job.run.attempts.some(ended => ended.token === stored.token);
  const attempt = stored.attempt + Number(!wasReleased);
  if (isRunning && attempt > maxAttempts)
    return changeStep(draft, stored, { state: 'failed', value: lostError });
  if (!hasRoomForStep(draft, true)) return 'full';
  return changeStep(draft, stored, { state: 'running', attempt, token });
}

function endStep(
  draft: Draft,
  job: JobRecord,
  report: StepReport<'complete' | 'fail'>,
): Step | Refusal {
  const step = findStartedStep(draft, job, report.name);
  if (step === undefined) return 'stale';
  if (hasEnded(step)) return step;
  const { value } = report;
  if (report.type === 'complete' && !canStore(draft, step, value))
    return changeStep(draft, step, { state: 'failed', value: sizeError });
  if (report.type === 'complete') return changeStep(draft, step, { state: 'done', value });
  if (step.state !== 'running' || step.attempt !== report.attempt) return step;
  const { delayMs, isPostponed } = report;
  if (delayMs === undefined) return changeStep(draft, step, { state: 'failed', value });
  const attempt = step.attempt - Number(isPostponed);
  return changeStep(draft, step, { state: 'waiting', attempt, value }, delayMs);
}

/** Starts a sleep or a receive, or ends it if it is due. A later report never moves its deadline. */
function checkWait(
  draft: Draft,
  job: JobRecord,
  report: StepReport<'sleep' | 'receive'>,
): Step | Refusal {
  const { type: kind, name, delayMs } = report;
  const ref = { kind, name, index: report.type === 'receive' ? report.index : 0 };
  let step = findStep(draft.get(jobsSlot), job.number, formatStepKey(ref));
  if (step === undefined) {
    const created = createStep(draft, job.number, ref);
    if (typeof created === 'string' || hasEnded(created)) return created;
    const before = draft.get(jobsSlot);
    const message = kind === 'receive' ? takeMessage(draft, job.number, name) : undefined;
    if (message !== undefined) {
      const event = getNote(before, job.number, message.order);
      return changeStep(draft, created, { state: 'done', value: message.data, event });
    }
    step = changeStep(draft, created, { state: 'waiting' }, delayMs);
  }
  if (!isDue(draft, step)) return step;
  const event = { eventAtMs: step.dueAtMs, eventOrder: 0 };
  return changeStep(draft, step, { state: kind === 'sleep' ? 'done' : 'timedOut', event });
}

/** Removes and returns the oldest unread message with this name. */
function takeMessage(draft: Draft, job: number, name: string): Message | undefined {
  const state = draft.get(jobsSlot);
  // The range also has the names that continue with a slash.
  const candidates = state.messages.valuesIn(...toRange(`${job}/${name}`));
  const message = candidates.find(candidate => candidate.name === name);
  if (message !== undefined) draft.set(jobsSlot, withMessage(state, message, -1));
  return message;
}

/** Gives a message to the first `receive` that waits for it, if any, and wakes a suspended job. */
export function deliverMessage(
  draft: Draft,
  job: JobRecord,
  name: string,
  value: ByteString,
): boolean {
  const state = draft.get(jobsSlot);
  const receiver = state.steps
    .valuesIn(...toRange(`${job.number}/receive/${name}`))
    .find(step => step.name === name && step.state === 'waiting' && !isDue(draft, step));
  if (receiver === undefined) return false;
  changeStep(draft, receiver, { state: 'done', value });
  wakeJob(draft, job);
  return true;
}

export function wakeJob(draft: Draft, job: JobRecord): void {
  if (job.state === 'scheduled' && isSuspendedUnder(draft, job, job.run.token))
    makeReady(draft, job);
}

const isSuspendedUnder = (draft: Draft, { number }: JobRecord, token: number): boolean =>
  getTotals(draft.get(jobsSlot), number).suspendedToken === token;

/** Returns the time until the job is ready again, or undefined if only a message can wake it. */
function suspendJob(draft: Draft, job: JobRecord, keys: readonly string[]): number | undefined {
  const state = draft.get(jobsSlot);
  let dueAtMs = keys.length === 0 ? 0 : Number.POSITIVE_INFINITY;
  for (const key of keys) {
    const step = findStep(state, job.number, key);
    // A message may have arrived since the worker last asked.
    dueAtMs = Math.min(dueAtMs, step?.state === 'waiting' ? step.dueAtMs || dueAtMs : 0);
  }
  const totals = { ...getTotals(state, job.number), suspendedToken: job.run.token };
  draft.set(jobsSlot, withTotals(state, totals));
  const delayMs = Number.isFinite(dueAtMs) ? Math.max(0, dueAtMs - draft.at.nowMs) : undefined;
  if (delayMs === 0) releaseJob(draft, job);
  else postponeJob(draft, job, delayMs);
  return delayMs;
}

const toOutcome = (type: StepOutcome['type'], dueInMs?: number): StepOutcome => ({
  type,
  state: undefined,
  attempt: 0,
  order: 0,
  dueInMs,
});

const isNewOutcome = (step: Step): boolean => hasEnded(step) && step.order === 0;

export function* applyStepReports(
  draft: Draft,
  reports: readonly StepReport[],
): Steps<StepOutcome[]> {
  const results = yield* mapRows(reports, report => applyStepReport(draft, report));
  const steps = results.filter(result => 'kind' in result);
  const ordered = yield* orderOutcomes(draft, steps.filter(isNewOutcome));
  return results.map(result => {
    if ('type' in result) return result;
    const step = isNewOutcome(result) ? ordered.get(result.startOrder) : result;
    // The outcome is held back, and the worker asks again at once.
    if (step === undefined) return { ...toOutcome('accepted', 0), state: 'waiting' };
    const { state, attempt, order, dueAtMs } = step;
    const dueInMs = dueAtMs === 0 ? undefined : Math.max(0, dueAtMs - draft.at.nowMs);
    return { type: 'accepted', state, attempt, order, dueInMs };
  });
}

function applyStepReport(draft: Draft, report: StepReport): Step | StepOutcome {
  const job = draft.get(jobsSlot).table.find(report.id);
  if (job === undefined) return toOutcome('stale');
  if (!isHeldUnder(job, report.token)) {
    const isRepeated = report.type === 'suspend' && isSuspendedUnder(draft, job, report.token);
    return toOutcome(isRepeated ? 'accepted' : 'stale');
  }
  if (report.type === 'suspend') return toOutcome('accepted', suspendJob(draft, job, report.keys));
  const step = advanceStep(draft, job, report);
  if (typeof step === 'string') return toOutcome(step);
  if (!isNewOutcome(step)) return step;
  if (!hasStepControl(draft)) return assignOrder(draft, step);
  forgiveLostClaims(draft, job);
  return step;
}

function advanceStep(
  draft: Draft,
  job: JobRecord,
  report: Exclude<StepReport, StepReport<'suspend'>>,
): Step | Refusal {
  if (report.type === 'start') return startStep(draft, job, report);
  return report.type === 'complete' || report.type === 'fail'
    ? endStep(draft, job, report)
    : checkWait(draft, job, report);
}
