import { unreachable } from '../../common/assert.ts';
import { encodeUtf8 } from '../../common/codec/byte-string.ts';
import type { ValueOf, ValuesOf } from '../../common/codec/codec.ts';
import { count, fields, flag, integer, optional, text } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { quoteToken } from '../../common/tokenize.ts';
import type { Draft, States } from '../contract/draft.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { needs } from '../contract/permission.ts';
import { remedyWithReserve } from '../contract/when-full.ts';
import {
  bullJobRefFields,
  bullNameCodec,
  bullReasonCodec,
  bullRetentionCodec,
  stacktraceCodec,
} from '../jobs/bull/bull-fields.ts';
import { promoteDueJobs } from '../jobs/bull/bull-lifecycle.ts';
import { getOutputLevel, type JobRecord } from '../jobs/job.ts';
import {
  completeJob,
  endAttempt,
  failAttempt,
  transition,
  undoAttempt,
  withErrorDetails,
} from '../jobs/lifecycle.ts';
import { errorDetailsMaxBytes } from '../jobs/notes.ts';
import { getOutputQuotaFactor } from '../jobs/quota-rules.ts';
import { jobsSlot } from '../jobs/state.ts';
import { hasChildren, isLinked } from './children.ts';
import { estimateEvictions, estimatePromotions } from './costs.ts';
import { emit } from './events.ts';
import { checkLock, fetchedCodec, fetchJob, fetchRequestCodec, noToken } from './fetch.ts';
import { followedOperation, followJobChanges } from './follow.ts';
import { codes, getJob, withBullFields } from './job-view.ts';
import { countFinishedJob } from './metrics.ts';
import { delayJob, enqueue, hasNoPriority } from './placement.ts';
import { getProgress } from './progress.ts';
import { findOpenWindow } from './rate-limit.ts';
import { metricPointsMax, resultCodec } from './records.ts';
import { bullmqSlot } from './state.ts';
import { variants } from './variants.ts';

const finishFields = {
  /** The job's retention options, or else the worker's. */
  retention: optional(bullRetentionCodec),
  /** How many minutes of metrics to keep. 0 if the worker collects none. */
  metricPoints: count({ max: metricPointsMax }),
};

const targetCodec = variants({
  completed: { result: resultCodec, ...finishFields },
  failed: finishFields,
  /** The attempt counts if the move has a failure. */
  delayed: { delayMs: count() },
  retried: { isLifo: flag },
  /** Back to the front of the queue. The attempt does not count. */
  waiting: {},
  /** Only if the job has this unprocessed child, or any if none is given. */
  children: { child: optional(fields(bullJobRefFields)) },
});

const input = {
  ...bullJobRefFields,
  token: bullNameCodec,
  atMs: count(),
  to: targetCodec,
  failure: optional(
    fields({
      reason: bullReasonCodec,
      stacktrace: optional(stacktraceCodec),
      /** The error as our own API shows it. */
      details: optional(text({ min: 1, max: errorDetailsMaxBytes })),
    }),
  ),
  /** Claims the worker's next job in the same step. */
  next: optional(fetchRequestCodec),
};
type Move = ValuesOf<typeof input>;

/** The code of a move to `children` if the job has none to wait for. */
export const noChildrenCode = 1;

/** Ends a worker's claim on a job. */
export const move = followedOperation({
  code: 3,
  since: featureLevels.bullmq,
  inputLevel: ({ to }) => getOutputLevel('result' in to ? Buffer.byteLength(to.result) : 0),
  input,
  /** `windowMs` is the rest of the queue's rate limit window. */
  output: { code: integer, windowMs: count(), fetched: optional(fetchedCodec) },
  permission: ({ queue }) => needs.queue('work', queue),
  proposedBy: 'client',
  isAudited: false,
  whenFull: {
    ...remedyWithReserve,
    quotaFactor: (request, draft) => getOutputQuotaFactor(measureOutput(request), draft),
  },
  resultBytes: noResultBytes,
  cost: estimateMove,
  apply: (draft, request) => {
    const { queue, to, next, atMs } = request;
    const job = getJob(draft, request);
    const code = job === undefined ? codes.noJob : checkMove(draft, job, request);
    if (job === undefined || code !== codes.ok) return { code, windowMs: 0, fetched: undefined };
    const progress = getProgress(draft);
    progress.retention = 'retention' in to ? to.retention : undefined;
    moveJob(draft, withFailure(draft, job, request), request);
    followJobChanges(draft);
    progress.retention = undefined;
    const fetched = next && fetchJob(draft, queue, next, atMs);
    if ('metricPoints' in to) {
      countFinishedJob(draft, queue, { kind: to.type, pointsMax: to.metricPoints, atMs });
      if (isDrained(draft, queue) && !fetched?.dueAtMs && !fetched?.waitMs)
        emit(draft, queue, 'drained');
    }
    const { nowMs } = draft.at;
    const { endsAtMs = nowMs } = findOpenWindow(draft.get(bullmqSlot), queue, nowMs) ?? {};
    return { code, windowMs: endsAtMs - nowMs, fetched };
  },
  text: ({ queue, id, to }) =>
    `BULLMQ ${to.type.toUpperCase()} ${quoteToken(queue)} ${quoteToken(id)}`,
});

function estimateMove(request: Move, states: States): number {
  const { to, next } = request;
  const promotes = next !== undefined || to.type === 'retried';
  const promotions = promotes ? estimatePromotions(request, states) : 0;
  if (!('retention' in to) || to.retention === undefined) return 1 + promotions;
  const state = to.type === 'completed' ? 'done' : 'dead';
  return 1 + promotions + estimateEvictions(request, state, to.retention, states);
}

const measureOutput = ({ to, failure }: Move): number =>
  (to.type === 'completed' ? to.result : '').length +
  `${failure?.reason ?? ''}${failure?.stacktrace ?? ''}${failure?.details ?? ''}`.length;

function checkMove(draft: Draft, job: JobRecord, { to, token }: Move): number {
  if (to.type === 'completed' && hasChildren(draft, job, 'unprocessed'))
    return codes.pendingChildren;
  if ((to.type === 'completed' || to.type === 'children') && hasChildren(draft, job, 'failed'))
    return codes.failedChildren;
  if (to.type === 'children' && !awaitsChild(draft, job, to)) return noChildrenCode;
  const lockCode = token === noToken ? codes.ok : checkLock(job, token, draft.at.nowMs);
  return lockCode === codes.ok && job.state !== 'claimed' ? codes.wrongState : lockCode;
}

const awaitsChild = (
  draft: Draft,
  job: JobRecord,
  { child }: Extract<ValueOf<typeof targetCodec>, { readonly type: 'children' }>,
): boolean =>
  child === undefined
    ? hasChildren(draft, job, 'unprocessed')
    : isLinked(draft, job, child, 'unprocessed');

function withFailure(draft: Draft, job: JobRecord, { failure }: Move): JobRecord {
  if (failure === undefined) return job;
  const { stacktrace = job.bull?.stacktrace, details } = failure;
  const failed = withBullFields(draft, job, { stacktrace });
  return withErrorDetails(failed, details === undefined ? undefined : encodeUtf8(details));
}

function moveJob(draft: Draft, job: JobRecord, { to, failure, atMs }: Move): void {
  const error = failure && encodeUtf8(failure.reason);
  const finish = (): JobRecord => withBullFields(draft, job, { finishedAtMs: Math.max(1, atMs) });
  const failRun = () => endAttempt(draft, job, 'failed', error);
  switch (to.type) {
    case 'completed':
      completeJob(draft, finish(), encodeUtf8(to.result));
      break;
    case 'failed':
      failAttempt(draft, finish(), { end: 'failed', error, isFinal: true });
      break;
    case 'delayed': {
      const ending = failure
        ? ({ state: 'failed', run: failRun() } as const)
        : { run: undoAttempt(job) };
      delayJob(draft, job, { atMs, delayMs: to.delayMs, ...ending });
      break;
    }
    case 'retried':
      promoteDueJobs(draft, job.queue, atMs);
      enqueue(draft, job, { isFirst: to.isLifo && hasNoPriority(job), run: failRun() });
      break;
    case 'waiting':
      enqueue(draft, job, { isFirst: true, run: undoAttempt(job) });
      break;
    case 'children':
      transition(draft, job, { state: 'blocked', run: undoAttempt(job) });
      break;
    default:
      unreachable(to);
  }
}

function isDrained(draft: Draft, queue: string): boolean {
  const queueIndex = draft.get(jobsSlot).table.queue(queue);
  return (queueIndex?.countOf('ready') ?? 0) + (queueIndex?.countOf('claimed') ?? 0) === 0;
}
