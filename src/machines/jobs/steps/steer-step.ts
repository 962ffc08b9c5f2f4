import { enumeration } from '../../../common/codec/codecs.ts';
import { featureLevels } from '../../../common/feature-levels.ts';
import { quoteToken } from '../../../common/tokenize.ts';
import { Aborted, type Draft, getState } from '../../contract/draft.ts';
import { operation } from '../../contract/machine.ts';
import { noResultBytes } from '../../contract/memory-estimate.ts';
import { remedyWithReserve } from '../../contract/when-full.ts';
import { isTerminal, type JobRecord, jobIdCodec, jobStateCodec } from '../job.ts';
import { isRetryRefused, retryJob } from '../lifecycle.ts';
import { isActionAllowed } from '../operations/admin-operations.ts';
import { needsJobs } from '../permissions.ts';
import { jobsSlot } from '../state.ts';
import { type Step, stepNameCodec } from './step.ts';
import { changeStep, isDue, wakeJob } from './step-lifecycle.ts';
import { countSteps, toRange, withoutSteps } from './step-store.ts';

/** Removing this many steps together takes as long as writing one row. */
const removedStepsPerRow = 5;

/** Retries a job from the named step, or makes the named wait due now. */
export const steerStep = operation({
  code: 20,
  since: featureLevels.stepControl,
  input: { action: enumeration('retry', 'promote'), id: jobIdCodec, name: stepNameCodec },
  output: { state: jobStateCodec },
  permission: ({ id }, states) => needsJobs('manage', [id], states),
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: ({ id }, states) => {
    const state = getState(states, jobsSlot);
    const stepCount = countSteps(state, state.table.find(id)?.number ?? 0);
    return 1 + state.table.countPrerequisites(id) + Math.floor(stepCount / removedStepsPerRow);
  },
  apply: (draft, { action, id, name }) => {
    const { table } = draft.get(jobsSlot);
    const job = table.find(id);
    if (job === undefined) throw new Aborted(`jobNotFound ${id}`);
    if (action === 'retry') retryFrom(draft, job, name);
    else endWait(draft, job, name);
    return { state: (table.get(job.number) ?? job).state };
  },
  text: ({ action, id, name }) =>
    `JOBS ${action.toUpperCase()}_STEP ${quoteToken(id)} ${quoteToken(name)}`,
});

const listSteps = (draft: Draft, { number }: JobRecord): Step[] =>
  draft.get(jobsSlot).steps.valuesIn(...toRange(number));

function endWait(draft: Draft, job: JobRecord, name: string): void {
  const waits = listSteps(draft, job).filter(
    step => step.name === name && step.state === 'waiting',
  );
  draft.require(waits.length > 0 && !isTerminal(job), `stepNotWaiting ${name}`);
  const wait = waits.find(step => !isDue(draft, step));
  if (wait !== undefined) changeStep(draft, wait, { state: 'waiting' }, 0);
  wakeJob(draft, job);
}

/**
 * From a failed step, it and all failures since its start run again, and finished work stays. From
 * any other step, so does every step that started after its outcome and may have used it.
 */
function retryFrom(draft: Draft, job: JobRecord, name: string): void {
  draft.require(isActionAllowed.retry(job), `wrongJobState ${job.state} retry`);
  draft.require(!isRetryRefused(draft, job), 'prerequisiteRemoved');
  const from = listSteps(draft, job).findLast(step => step.name === name);
  if (from === undefined) throw new Aborted(`stepNotFound ${name}`);
  retryJob(draft, job);
  const replacesResult = from.state !== 'failed' && from.order > 0;
  const forgotten = listSteps(draft, job).filter(
    ({ state, startOrder, order }) =>
      startOrder === from.startOrder ||
      (state === 'failed' && order > from.startOrder) ||
      (replacesResult && startOrder > from.order),
  );
  draft.set(jobsSlot, withoutSteps(draft.get(jobsSlot), job.number, forgotten));
}
