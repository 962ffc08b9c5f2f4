import { encodeUtf8 } from '../../../common/codec/byte-string.ts';
import type { JobRecord } from '../../../machines/jobs/job.ts';
import { formatStepKey, type Step } from '../../../machines/jobs/steps/step.ts';
import type { StepOutcome, StepReport } from '../../../machines/jobs/steps/step-reports.ts';
import type { MachineModel } from '../model.ts';
import { ModelAborted, type ModelDraft, withKey } from '../model-draft.ts';
import {
  findJob,
  getJobsData,
  isFinished,
  type JobsData,
  putJob,
  transitionJob,
  undoAttempt,
} from './data.ts';

/* The reference model of steps and messages. Generated jobs stay far below the limits on their size. */

type NamedReport = Exclude<StepReport, StepReport<'suspend'>>;

const lostError = encodeUtf8(
  JSON.stringify({
    name: 'JobEnded',
    message:
      'the last attempt of the step ended without an outcome: its worker stopped, or the job timed out',
  }),
);

export const listSteps = (draft: ModelDraft, { number }: JobRecord): readonly Step[] =>
  getJobsData(draft).steps.filter(({ job }) => job === number);

const isOpen = ({ state }: Step): boolean => state === 'running' || state === 'waiting';
const isOverdue = (draft: ModelDraft, { dueAtMs }: Step): boolean =>
  dueAtMs > 0 && draft.at.nowMs >= dueAtMs;

/** Simulated quotas are tiny, so first steps stop at 2.5 times the quota, and others at 3.5 times. */
function isFull(draft: ModelDraft, job: JobRecord): boolean {
  const { usage } = draft.at;
  const factor = listSteps(draft, job).length > 0 ? 3.5 : 2.5;
  return usage !== undefined && usage.usedBytes > factor * usage.quotaBytes;
}

type Event = readonly [atMs: number, sequence: number];

const getEvent = (draft: ModelDraft, id: number): Event =>
  getJobsData(draft).stepEvents.get(id) ?? [0, id];

function putEvent(draft: ModelDraft, id: number, event?: Event): void {
  const stepEvents = withKey(
    getJobsData(draft).stepEvents,
    id,
    event ?? ([draft.at.nowMs, draft.nextToken()] as const),
  );
  draft.change<JobsData>('jobs', { stepEvents });
}

function putStep(draft: ModelDraft, step: Step): Step {
  const others = getJobsData(draft).steps.filter(other => other.startOrder !== step.startOrder);
  const steps = [...others, step].sort((a, b) => a.startOrder - b.startOrder);
  draft.change<JobsData>('jobs', { steps });
  return step;
}

function moveStep(
  draft: ModelDraft,
  step: Step,
  { event, ...change }: Partial<Step> & { readonly event?: Event },
  delayMs?: number,
): Step {
  if (!isOpen({ ...step, ...change })) putEvent(draft, step.startOrder, event);
  const { nowMs, wallMs } = draft.at;
  const times =
    delayMs === undefined
      ? { dueAtMs: 0, waitsUntilMs: 0 }
      : { dueAtMs: nowMs + delayMs || 1, waitsUntilMs: wallMs + delayMs };
  return putStep(draft, { ...step, ...change, ...times, changedAtMs: wallMs });
}

function toRef(report: NamedReport): Pick<Step, 'kind' | 'name' | 'index'> {
  const { type, name } = report;
  const kind = type === 'sleep' || type === 'receive' ? type : 'step';
  return { kind, name, index: 'index' in report ? report.index : 0 };
}

function addStep(
  draft: ModelDraft,
  job: JobRecord,
  report: StepReport<'start' | 'sleep' | 'receive'>,
): Step {
  const zeros = { attempt: 0, token: 0, order: 0, dueAtMs: 0, changedAtMs: 0, waitsUntilMs: 0 };
  const position = { job: job.number, ...toRef(report), startOrder: draft.nextToken() };
  const step: Step = { ...position, ...zeros, state: 'waiting', value: undefined };
  if (report.type === 'start')
    return moveStep(draft, step, { state: 'running', attempt: 1, token: report.token });
  const { messages } = getJobsData(draft);
  const message = messages.find(other => other.job === job.number && other.name === report.name);
  if (report.type === 'sleep' || message === undefined)
    return endWaitIfDue(draft, moveStep(draft, step, {}, report.delayMs));
  draft.change<JobsData>('jobs', { messages: messages.filter(other => other !== message) });
  return moveStep(draft, step, {
    state: 'done',
    value: message.data,
    event: getEvent(draft, message.order),
  });
}

const endWaitIfDue = (draft: ModelDraft, step: Step): Step =>
  isOverdue(draft, step)
    ? moveStep(draft, step, {
        state: step.kind === 'sleep' ? 'done' : 'timedOut',
        event: [step.dueAtMs, 0],
      })
    : step;

function restartStep(
  draft: ModelDraft,
  job: JobRecord,
  step: Step,
  { token, maxAttempts }: StepReport<'start'>,
): Step | 'full' {
  const wasInterrupted = step.state === 'running' && step.token !== token;
  if (!wasInterrupted && !isOverdue(draft, step)) return step;
  const hasCounted =
    !wasInterrupted ||
    maxAttempts === 1 ||
    job.run.attempts.some(attempt => attempt.token === step.token);
  const usedCount = hasCounted ? step.attempt : step.attempt - 1;
  if (wasInterrupted && usedCount >= maxAttempts)
    return moveStep(draft, step, { state: 'failed', value: lostError });
  return isFull(draft, job)
    ? 'full'
    : moveStep(draft, step, { state: 'running', attempt: usedCount + 1, token });
}

function endStep(draft: ModelDraft, step: Step, report: StepReport<'complete' | 'fail'>): Step {
  const { value } = report;
  if (report.type === 'complete')
    return isOpen(step) ? moveStep(draft, step, { state: 'done', value }) : step;
  if (step.state !== 'running' || step.attempt !== report.attempt) return step;
  if (report.delayMs === undefined) return moveStep(draft, step, { state: 'failed', value });
  const attempt = report.isPostponed ? step.attempt - 1 : step.attempt;
  return moveStep(draft, step, { state: 'waiting', value, attempt }, report.delayMs);
}

function advanceStep(
  draft: ModelDraft,
  job: JobRecord,
  report: NamedReport,
): Step | 'stale' | 'full' {
  const key = formatStepKey(toRef(report));
  const step = listSteps(draft, job).find(other => formatStepKey(other) === key);
  if (report.type === 'complete' || report.type === 'fail')
    return step?.token === report.token ? endStep(draft, step, report) : 'stale';
  if (step === undefined) return isFull(draft, job) ? 'full' : addStep(draft, job, report);
  return report.type === 'start'
    ? restartStep(draft, job, step, report)
    : endWaitIfDue(draft, step);
}

function suspend(draft: ModelDraft, job: JobRecord, keys: readonly string[]): number | undefined {
  const steps = keys.map(key => listSteps(draft, job).find(step => formatStepKey(step) === key));
  const suspensions = withKey(getJobsData(draft).suspensions, job.number, job.run.token);
  draft.change<JobsData>('jobs', { suspensions });
  const run = undoAttempt(job);
  if (
    keys.length === 0 ||
    steps.some(step => step?.state !== 'waiting' || isOverdue(draft, step))
  ) {
    transitionJob(draft, job, { state: 'ready', sortKey: job.run.claim?.place ?? 0, run });
    return 0;
  }
  const [dueAtMs] = steps.flatMap(step => step?.dueAtMs || []).sort((a, b) => a - b);
  transitionJob(draft, job, { state: 'scheduled', dueAtMs: dueAtMs ?? 0, run });
  return dueAtMs === undefined ? undefined : dueAtMs - draft.at.nowMs;
}

const findHeldJob = (draft: ModelDraft, id: string, token: number): JobRecord | undefined =>
  [findJob(draft, id)].find(job => job?.state === 'claimed' && job.run.token === token);

function applyReport(draft: ModelDraft, report: StepReport): StepOutcome | Step {
  const none = { state: undefined, attempt: 0, order: 0, dueInMs: undefined };
  const job = findHeldJob(draft, report.id, report.token);
  if (job === undefined) {
    const suspended = getJobsData(draft).suspensions.get(findJob(draft, report.id)?.number ?? 0);
    const isRepeated = report.type === 'suspend' && suspended === report.token;
    return { ...none, type: isRepeated ? 'accepted' : 'stale' };
  }
  if (report.type === 'suspend')
    return { ...none, type: 'accepted', dueInMs: suspend(draft, job, report.keys) };
  const step = advanceStep(draft, job, report);
  if (typeof step === 'string') return { ...none, type: step };
  if (!lacksOrder(step)) return step;
  const wasLost = ['leaseExpired', 'timedOut'].includes(job.run.attempts.at(-1)?.end ?? '');
  const run = wasLost ? { ...job.run, attempt: 1 } : job.run;
  putJob(draft, { ...job, run, bull: job.bull && { ...job.bull, stallCount: 0 } });
  return step;
}

const lacksOrder = (step: Step): boolean => !isOpen(step) && step.order === 0;

/** Orders a job's new outcomes by their events, except the last waits if an unread message precedes them. */
function orderOutcomes(draft: ModelDraft, steps: readonly Step[]): void {
  const compare = (a: number, b: number): number => {
    const [first, second] = [getEvent(draft, a), getEvent(draft, b)];
    return first[0] - second[0] || first[1] - second[1];
  };
  const canWait = ({ job, kind, startOrder }: Step): boolean =>
    kind !== 'step' &&
    getJobsData(draft).messages.some(
      unread => unread.job === job && compare(unread.order, startOrder) < 0,
    );
  const sorted = steps.toSorted((a, b) => compare(a.startOrder, b.startOrder));
  for (const [index, step] of sorted.entries())
    if (index === 0 || !sorted.slice(index).every(canWait))
      putStep(draft, { ...step, order: draft.nextToken() });
}

function toOutcome(draft: ModelDraft, reported: Step): StepOutcome {
  const stored = getJobsData(draft).steps.find(
    ({ startOrder }) => startOrder === reported.startOrder,
  );
  const step = isOpen(reported) ? reported : (stored ?? reported);
  const { state, attempt, order, dueAtMs } = step;
  if (lacksOrder(step)) return { type: 'accepted', state: 'waiting', attempt, order, dueInMs: 0 };
  const dueInMs = dueAtMs === 0 ? undefined : Math.max(0, dueAtMs - draft.at.nowMs);
  return { type: 'accepted', state, attempt, order, dueInMs };
}

function wake(draft: ModelDraft, job: JobRecord): void {
  if (job.state === 'scheduled' && getJobsData(draft).suspensions.get(job.number) === job.run.token)
    transitionJob(draft, job, { state: 'ready' });
}

const listNamed = (draft: ModelDraft, job: JobRecord, name: string): readonly Step[] =>
  listSteps(draft, job)
    .filter(step => step.name === name)
    .sort((a, b) => (formatStepKey(a) < formatStepKey(b) ? -1 : 1));

export function endWait(draft: ModelDraft, job: JobRecord, name: string): void {
  const waits = listNamed(draft, job, name).filter(({ state }) => state === 'waiting');
  if (isFinished(job) || waits.length === 0) throw new ModelAborted(`stepNotWaiting ${name}`);
  const [wait] = waits.filter(step => !isOverdue(draft, step));
  if (wait !== undefined) moveStep(draft, wait, {}, 0);
  wake(draft, job);
}

export function retryFromStep(
  draft: ModelDraft,
  job: JobRecord,
  name: string,
  retry: () => boolean,
): void {
  const from = listNamed(draft, job, name).at(-1);
  draft.require(retry(), `wrongJobState ${job.state} retry`);
  if (from === undefined) throw new ModelAborted(`stepNotFound ${name}`);
  const isKept = (step: Step): boolean => {
    if (step.job !== job.number) return true;
    if (step === from || (step.state === 'failed' && step.order > from.startOrder)) return false;
    return from.state === 'failed' || from.order === 0 || step.startOrder < from.order;
  };
  draft.change<JobsData>('jobs', { steps: getJobsData(draft).steps.filter(isKept) });
}

export const stepOperations = {
  'jobs.reportSteps': (draft, { reports }) => {
    const results = reports.map(report => applyReport(draft, report));
    const ended = [...new Set(results)].filter(result => 'kind' in result).filter(lacksOrder);
    for (const number of new Set(ended.map(({ job }) => job)))
      orderOutcomes(
        draft,
        ended.filter(({ job }) => job === number),
      );
    return {
      outcomes: results.map(result => ('kind' in result ? toOutcome(draft, result) : result)),
    };
  },
  'jobs.finishStep': (draft, { id, token, name, value }) => {
    const job = findHeldJob(draft, id, token);
    if (job === undefined) throw new ModelAborted('jobNotHeld');
    const step = listSteps(draft, job).find(
      other => other.name === name && other.token === token && isOpen(other),
    );
    if (step === undefined) throw new ModelAborted('stepNotRunning');
    moveStep(draft, step, { state: 'done', value });
    return {};
  },
  'jobs.send': (draft, { id, queue, name, data }) => {
    const job = findJob(draft, id);
    if (job === undefined || (queue !== undefined && queue !== job.queue))
      throw new ModelAborted(`jobNotFound ${id}`);
    draft.require(!isFinished(job), `jobEnded ${job.state}`);
    const [receiver] = listSteps(draft, job)
      .filter(
        step =>
          step.kind === 'receive' && step.name === name && isOpen(step) && !isOverdue(draft, step),
      )
      .sort((a, b) => a.index - b.index);
    const { messages } = getJobsData(draft);
    if (receiver === undefined) {
      const message = { job: job.number, name, order: draft.nextToken(), data };
      draft.change<JobsData>('jobs', { messages: [...messages, message] });
      putEvent(draft, message.order, [draft.at.nowMs, message.order]);
      return {};
    }
    moveStep(draft, receiver, { state: 'done', value: data });
    wake(draft, job);
    return {};
  },
} satisfies Partial<MachineModel<'jobs'>['operations']>;
