import { count, fields, list, optional } from '../../../common/codec/codecs.ts';
import { featureLevels } from '../../../common/feature-levels.ts';
import { quoteToken } from '../../../common/tokenize.ts';
import { mebibyte } from '../../../common/types.ts';
import { Aborted, getState } from '../../contract/draft.ts';
import { operation, query, stepwiseOperation, unitCost } from '../../contract/machine.ts';
import { noResultBytes, resultWeights } from '../../contract/memory-estimate.ts';
import { remedy } from '../../contract/when-full.ts';
import { isHeldUnder, isTerminal, jobIdCodec, queueNameCodec } from '../job.ts';
import { needsJobs } from '../permissions.ts';
import { getOutputQuotaFactor, jobChangeQuotaFactor } from '../quota-rules.ts';
import { type JobsState, jobsSlot } from '../state.ts';
import {
  formatStepKey,
  hasEnded,
  reportsPerOperationMax,
  type Step,
  stepBytesMax,
  stepCodec,
  stepKeyCodec,
  stepNameCodec,
  stepsPerPageMax,
  stepValueCodec,
  unreadMessagesMax,
} from './step.ts';
import {
  applyStepReports,
  canStore,
  changeStep,
  deliverMessage,
  findStartedStep,
} from './step-lifecycle.ts';
import { changeNote } from './step-order.ts';
import {
  reportFields,
  type StepReport,
  stepOutcomeCodec,
  stepReportCodec,
} from './step-reports.ts';
import { countMessages, countSteps, getTotals, toRange, withMessage } from './step-store.ts';

const measureValue = (report: StepReport): number =>
  'value' in report ? (report.value?.length ?? 0) : 0;

/** Applies workers' reports on steps in order. A refusal affects only its own report. */
export const reportSteps = stepwiseOperation({
  code: 16,
  since: featureLevels.durableSteps,
  input: { reports: list(stepReportCodec, { max: reportsPerOperationMax }) },
  output: { outcomes: list(stepOutcomeCodec, { max: reportsPerOperationMax }) },
  permission: ({ reports }, states) =>
    needsJobs(
      'work',
      reports.map(({ id }) => id),
      states,
    ),
  proposedBy: 'client',
  isAudited: false,
  whenFull: {
    ...remedy,
    quotaFactor: ({ reports }, draft) =>
      getOutputQuotaFactor(Math.max(0, ...reports.map(measureValue)), draft),
    recordRoom: 'spare',
  },
  resultBytes: ({ outcomes }) => outcomes.length * resultWeights.jobOutcome,
  cost: ({ reports }) =>
    reports.reduce((sum, report) => sum + (report.type === 'suspend' ? report.keys.length : 1), 0),
  *apply(draft, { reports }) {
    return { outcomes: yield* applyStepReports(draft, reports) };
  },
  text: ({ reports }) => `JOBS STEPS ${reports.map(formatReport).join(' ')}`,
});

function formatReport(report: StepReport): string {
  const claim = `${report.type.toUpperCase()} ${quoteToken(report.id)} ${report.token}`;
  return report.type === 'suspend' ? claim : `${claim} ${quoteToken(report.name)}`;
}

/** Stores a step's result or aborts the transaction, so its other writes take effect exactly once. */
export const finishStep = operation({
  code: 17,
  since: featureLevels.durableSteps,
  input: { ...reportFields, value: optional(stepValueCodec) },
  output: {},
  permission: ({ id }, states) => needsJobs('work', [id], states),
  proposedBy: 'client',
  isAudited: false,
  whenFull: {
    ...remedy,
    quotaFactor: ({ value }, draft) => getOutputQuotaFactor(value?.length ?? 0, draft),
    recordRoom: 'reserveForAll',
  },
  resultBytes: noResultBytes,
  cost: unitCost,
  apply: (draft, { id, token, name, value }) => {
    const job = draft.get(jobsSlot).table.find(id);
    if (job === undefined || !isHeldUnder(job, token)) throw new Aborted('jobNotHeld');
    const step = findStartedStep(draft, job, name);
    if (step === undefined || hasEnded(step)) throw new Aborted('stepNotRunning');
    draft.require(canStore(draft, step, value), 'stepResultTooLarge');
    changeStep(draft, step, { state: 'done', value });
    return {};
  },
  text: ({ id, token, name }) => `JOBS FINISH_STEP ${quoteToken(id)} ${token} ${quoteToken(name)}`,
});

/** Scanning this many steps in memory takes as long as writing one row. */
const scannedStepsPerRow = 100;

/** Estimates the rows of a request that scans a job's steps. */
export const estimateStepScan = (state: JobsState, id: string): number =>
  Math.floor(countSteps(state, state.table.find(id)?.number ?? 0) / scannedStepsPerRow);

/** Sends a message to an unfinished job. With `queue`, a job of another queue counts as missing. */
export const sendMessage = operation({
  code: 18,
  since: featureLevels.durableSteps,
  input: {
    id: jobIdCodec,
    queue: optional(queueNameCodec),
    name: stepNameCodec,
    data: stepValueCodec,
  },
  output: {},
  permission: ({ id }, states) => needsJobs('submit', [id], states),
  proposedBy: 'client',
  isAudited: false,
  // A message lets existing work go on, so it passes the quota that stops new jobs.
  whenFull: { ...remedy, quotaFactor: () => jobChangeQuotaFactor },
  resultBytes: noResultBytes,
  cost: ({ id }, states) => 1 + estimateStepScan(getState(states, jobsSlot), id),
  apply: (draft, { id, queue, name, data }) => {
    const state = draft.get(jobsSlot);
    const job = state.table.find(id);
    if (job === undefined || job.queue !== (queue ?? job.queue))
      throw new Aborted(`jobNotFound ${id}`);
    draft.require(!isTerminal(job), `jobEnded ${job.state}`);
    if (deliverMessage(draft, job, name, data)) return {};
    const hasRoom =
      countMessages(state, job.number) < unreadMessagesMax &&
      getTotals(state, job.number).messageBytes + data.length <= stepBytesMax;
    draft.require(hasRoom, 'tooManyMessages');
    const message = { job: job.number, name, order: draft.nextToken(), data };
    draft.set(jobsSlot, withMessage(state, message, 1));
    changeNote(draft, job.number, message.order, { eventAtMs: draft.at.nowMs });
    return {};
  },
  text: ({ id, name }) => `JOBS SEND ${quoteToken(id)} ${quoteToken(name)}`,
});

/** A page takes no further step once its values have this size. */
const pageMaxBytes = 2 * mebibyte;

/** Lists a job's steps by key, from `start`. */
export const listSteps = query({
  input: {
    id: jobIdCodec,
    start: optional(stepKeyCodec),
    limit: count({ min: 1, max: stepsPerPageMax }),
  },
  output: { found: optional(fields({ steps: list(stepCodec), next: optional(stepKeyCodec) })) },
  permission: ({ id }, states) => needsJobs('read', [id], states),
  cost: (state: JobsState, { id, limit }) =>
    1 + Math.min(limit, countSteps(state, state.table.find(id)?.number ?? 0)),
  execute: (state: JobsState, { id, start = '', limit }) => {
    const job = state.table.find(id);
    if (job === undefined) return { found: undefined };
    const steps: Step[] = [];
    let bytes = 0;
    for (const [, step] of state.steps.entries(toRange(job.number)[0] + start)) {
      if (step.job !== job.number) break;
      if (steps.length === limit || bytes >= pageMaxBytes)
        return { found: { steps, next: formatStepKey(step) } };
      steps.push(step);
      bytes += step.value?.length ?? 0;
    }
    return { found: { steps, next: undefined } };
  },
});
