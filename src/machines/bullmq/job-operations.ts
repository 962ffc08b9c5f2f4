import { unreachable } from '../../common/assert.ts';
import { encodeUtf8 } from '../../common/codec/byte-string.ts';
import type { ValueOf } from '../../common/codec/codec.ts';
import { count, enumeration, fields, flag, integer, text } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { quoteToken } from '../../common/tokenize.ts';
import type { Draft } from '../contract/draft.ts';
import { unitCost } from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { needs } from '../contract/permission.ts';
import { remedy } from '../contract/when-full.ts';
import { checkCapacity } from '../jobs/add.ts';
import { bullJobRefFields, bullPriorityCodec } from '../jobs/bull/bull-fields.ts';
import { getOutputLevel, type JobRecord, progressMaxBytes, updateJob } from '../jobs/job.ts';
import { appendLines, logLineMaxBytes } from '../jobs/job-log.ts';
import { isRetryRefused, reopenDependencies, transition } from '../jobs/lifecycle.ts';
import { getOutputQuotaFactor, jobChangeQuotaFactor } from '../jobs/quota-rules.ts';
import { jobsSlot, replaceJob } from '../jobs/state.ts';
import { releaseIfChildrenEnded, unlinkFromParent } from './children.ts';
import { followedOperation } from './follow.ts';
import {
  type Code,
  codes,
  getBullFields,
  getBullState,
  getJob,
  isRunning,
  withBullFields,
} from './job-view.ts';
import { delayJob, enqueue, hasNoPriority } from './placement.ts';
import { dataCodec } from './records.ts';
import { variants } from './variants.ts';

/* Operations on one job that need no lock. */

const changeCodec = variants({
  data: { data: dataCodec },
  progress: { progress: text({ min: 1, max: progressMaxBytes }) },
  /** `keptCount` is the number of newest lines to keep; 0 sets no limit of its own. */
  log: { line: text({ max: logLineMaxBytes }), keptCount: count() },
  trimLog: { keptCount: count() },
});

/** Changes a job's data, progress or log. `lineCount` is the new length of a changed log. */
export const update = followedOperation({
  code: 6,
  since: featureLevels.bullmq,
  inputLevel: ({ change }) =>
    getOutputLevel(0, change.type === 'progress' ? Buffer.byteLength(change.progress) : 0),
  input: { ...bullJobRefFields, change: changeCodec },
  output: { code: integer, lineCount: count() },
  permission: ({ queue }) => needs.any([needs.queue('work', queue), needs.queue('manage', queue)]),
  proposedBy: 'client',
  isAudited: false,
  whenFull: {
    isRemedy: ({ change }, level) => level >= featureLevels.outcomeRoom && change.type !== 'data',
    quotaFactor: ({ change, ...ref }, draft) =>
      draft.level >= featureLevels.outcomeRoom && isRunning(draft, ref)
        ? getOutputQuotaFactor(measureChange(change), draft)
        : jobChangeQuotaFactor,
    recordRoom: 'share',
  },
  resultBytes: noResultBytes,
  cost: unitCost,
  apply: (draft, { change, ...ref }) => {
    const job = getJob(draft, ref);
    if (job === undefined) return { code: codes.noJob, lineCount: 0 };
    if (change.type === 'log' || change.type === 'trimLog')
      return { code: codes.ok, lineCount: changeLog(draft, job, change) };
    if (change.type === 'data') {
      const payload = encodeUtf8(change.data);
      replaceJob(draft, job, updateJob(job, { payload }));
      if (payload.length > job.payload.length) checkCapacity(draft, job.state === 'claimed');
    } else {
      const progress = encodeUtf8(change.progress);
      replaceJob(draft, job, updateJob(job, { run: { ...job.run, progress } }), progress);
    }
    return { code: codes.ok, lineCount: 0 };
  },
  text: ({ queue, id, change }) =>
    `BULLMQ UPDATE ${quoteToken(queue)} ${quoteToken(id)} ${change.type}`,
});

function measureChange(change: ValueOf<typeof changeCodec>): number {
  if (change.type === 'data') return change.data.length;
  if (change.type === 'progress') return change.progress.length;
  return change.type === 'log' ? change.line.length : 0;
}

function changeLog(
  draft: Draft,
  { number, run: { attempt } }: JobRecord,
  change: Extract<ValueOf<typeof changeCodec>, { readonly keptCount: number }>,
): number {
  const state = draft.get(jobsSlot);
  const key = String(number);
  const added =
    change.type === 'log'
      ? [{ atMs: draft.at.wallMs, attempt, text: encodeUtf8(change.line) }]
      : [];
  const log = appendLines(state.logs.get(key) ?? { job: number, lines: [], dropped: 0 }, added);
  const keptCount = change.type === 'log' ? change.keptCount || log.lines.length : change.keptCount;
  const cutCount = Math.max(0, log.lines.length - keptCount);
  const lines = log.lines.slice(cutCount);
  const kept = { job: number, lines, dropped: log.dropped + cutCount };
  const logs = lines.length === 0 ? state.logs.without(key) : state.logs.with(key, kept);
  draft.set(jobsSlot, { ...state, logs });
  return lines.length;
}

export const retryFields = {
  /** The state that the job must have. */
  state: enumeration('failed', 'completed'),
  isLifo: flag,
  resetsAttempts: flag,
  resetsStarts: flag,
};
const retryCodec = fields(retryFields);

const actionCodec = variants({
  promote: {},
  delay: { delayMs: count() },
  prioritize: { priority: bullPriorityCodec, isLifo: flag },
  retry: retryFields,
  /** The job's parent stops waiting for it. */
  detach: {},
});

/** The code of `detach` if the parent was not waiting for the job. */
export const notWaitingCode = 1;

/** Changes when a job runs. */
export const steer = followedOperation({
  code: 7,
  since: featureLevels.bullmq,
  input: { ...bullJobRefFields, atMs: count(), action: actionCodec },
  output: { code: integer },
  // Handlers use these calls on their own jobs.
  permission: ({ queue }) => needs.any([needs.queue('work', queue), needs.queue('manage', queue)]),
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedy,
  resultBytes: noResultBytes,
  cost: unitCost,
  apply: (draft, { action, atMs, ...ref }) => {
    const job = getJob(draft, ref);
    if (job !== undefined) return { code: steerJob(draft, job, action, atMs) };
    return { code: action.type === 'promote' ? codes.wrongState : codes.noJob };
  },
  text: ({ queue, id, action }) =>
    `BULLMQ ${action.type.toUpperCase()} ${quoteToken(queue)} ${quoteToken(id)}`,
});

function steerJob(
  draft: Draft,
  job: JobRecord,
  action: ValueOf<typeof actionCodec>,
  atMs: number,
): number {
  const state = getBullState(job);
  switch (action.type) {
    case 'promote':
    case 'delay':
      if (state !== 'delayed') return codes.wrongState;
      if (action.type === 'promote') enqueue(draft, job, { isFirst: false });
      else delayJob(draft, job, { atMs, delayMs: action.delayMs });
      return codes.ok;
    case 'prioritize': {
      const changed = withBullFields(draft, job, { priority: action.priority });
      if (job.state === 'ready') enqueue(draft, changed, { isFirst: action.isLifo });
      else replaceJob(draft, job, changed);
      return codes.ok;
    }
    case 'retry':
      return retryJob(draft, job, action);
    case 'detach':
      return detach(draft, job, atMs);
    default:
      return unreachable(action);
  }
}

export function retryJob(draft: Draft, job: JobRecord, options: ValueOf<typeof retryCodec>): Code {
  if (getBullState(job) !== options.state) return codes.wrongState;
  if (isRetryRefused(draft, job)) return codes.wrongState;
  const attempt = options.resetsAttempts ? 0 : job.run.attempt;
  const retried = withBullFields(draft, job, options.resetsStarts ? { startCount: 0 } : {});
  const run = { ...job.run, attempt, result: undefined };
  const flow =
    draft.level < featureLevels.mixedJobApis ? undefined : reopenDependencies(draft, job);
  if (flow !== undefined && flow.open.length > 0)
    transition(draft, retried, { state: 'blocked', expiresAtMs: 0, run, flow });
  else enqueue(draft, retried, { isFirst: options.isLifo && hasNoPriority(job), run });
  return codes.ok;
}

function detach(draft: Draft, job: JobRecord, atMs: number): number {
  const { spec } = getBullFields(draft.get(jobsSlot).table, job);
  if (spec.parent === undefined || getJob(draft, spec.parent) === undefined) return codes.noParent;
  const parent = unlinkFromParent(draft, job);
  if (parent === undefined) return notWaitingCode;
  replaceJob(draft, job, withBullFields(draft, job, { spec: { ...spec, parent: undefined } }));
  releaseIfChildrenEnded(draft, getJob(draft, spec.parent) ?? parent, atMs);
  return codes.ok;
}
