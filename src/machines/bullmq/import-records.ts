import { encodeUtf8 } from '../../common/codec/byte-string.ts';
import type { ValueOf } from '../../common/codec/codec.ts';
import { count, enumeration, fields, list, optional, text } from '../../common/codec/codecs.ts';
import { scanJsonInSteps } from '../../common/codec/scan-json.ts';
import type { Steps } from '../../common/steps.ts';
import { sumBytes } from '../contract/memory-estimate.ts';
import {
  bullIdCodec,
  bullJobRefFields,
  bullNameCodec,
  bullOptionsCodec,
  bullReasonCodec,
  stacktraceCodec,
} from '../jobs/bull/bull-fields.ts';
import { childStatusCodec } from '../jobs/bull/bull-links.ts';
import {
  type Attempt,
  initialRunState,
  type JobRecord,
  type JobRun,
  type JobState,
  progressMaxBytes,
  updateJob,
} from '../jobs/job.ts';
import { logLineMaxBytes, logMaxBytes, logMaxLines } from '../jobs/job-log.ts';
import { createJob, type JobOrigin } from './placement.ts';
import {
  metricPointsMax,
  type NewBullJob,
  newBullJobCodec,
  resultCodec,
  timeCodec,
  timingCodec,
} from './records.ts';
import { schedulerIdMaxBytes } from './schedulers.ts';
import { variants } from './variants.ts';

/* The parts of a queue that `bullmq.import` stores. The queue of an embedded job is ignored. */

/** The bound leaves room for further increments. */
const counterCodec = count({ max: 2 ** 50 });

const importedMetricsCodec = fields({
  count: counterCodec,
  lastAtMs: timeCodec,
  lastCount: counterCodec,
  points: list(counterCodec, { max: metricPointsMax }),
});

export const importRecordCodec = variants({
  /** A job goes to the back of its state. */
  job: {
    id: bullIdCodec,
    job: newBullJobCodec,
    /** A waiting job with a priority is `prioritized`. */
    state: enumeration('waiting', 'delayed', 'waiting-children', 'completed', 'failed'),
    /** When a delayed job is due. */
    dueAtMs: count(),
    attemptsMade: counterCodec,
    startCount: counterCodec,
    stallCount: counterCodec,
    processedAtMs: timeCodec,
    finishedAtMs: timeCodec,
    processedBy: optional(bullNameCodec),
    failedReason: optional(bullReasonCodec),
    stacktrace: optional(stacktraceCodec),
    deferredFailure: optional(bullReasonCodec),
    progress: optional(text({ min: 1, max: progressMaxBytes })),
    result: optional(resultCodec),
    logs: list(text({ max: logLineMaxBytes }), { max: logMaxLines }),
  },
  /** A parent's record of one child. */
  link: {
    parentId: bullIdCodec,
    child: fields(bullJobRefFields),
    status: childStatusCodec,
    value: optional(resultCodec),
  },
  /** A deduplication key. If `ttlMs` is 0, it ends with its job. */
  key: { id: bullIdCodec, jobId: bullIdCodec, ttlMs: timeCodec, next: optional(newBullJobCodec) },
  /** A scheduler. Its next job is a record of its own. */
  scheduler: {
    id: text({ min: 1, max: schedulerIdMaxBytes }),
    timing: timingCodec,
    templateOptions: bullOptionsCodec,
    job: newBullJobCodec,
    nextAtMs: timeCodec,
    iteration: counterCodec,
  },
  counters: {
    lastId: counterCodec,
    window: optional(fields({ remainingMs: timeCodec, count: count() })),
    completed: optional(importedMetricsCodec),
    failed: optional(importedMetricsCodec),
  },
});
export type ImportRecord = ValueOf<typeof importRecordCodec>;
export type Imported<Type extends ImportRecord['type']> = Extract<ImportRecord, { type: Type }>;

export function findEmbeddedJob(record: ImportRecord): NewBullJob | undefined {
  if ('job' in record) return record.job;
  return record.type === 'key' ? record.next : undefined;
}

/**
 * Returns the first field that the codec accepts but the cluster cannot store: invalid JSON, which
 * other interfaces would embed in their responses, or a log that would lose lines.
 */
export function* findInvalidField(record: ImportRecord): Steps<string | undefined> {
  const { data, options } = findEmbeddedJob(record) ?? {};
  const { progress, result, logs = [] } = record.type === 'job' ? record : {};
  const templateOptions = record.type === 'scheduler' ? record.templateOptions : undefined;
  for (const [name, json] of Object.entries({ data, options, progress, result, templateOptions }))
    if (json !== undefined && !(yield* scanJsonInSteps(Buffer.from(json))).isValid) return name;
  return sumBytes(logs, line => Buffer.byteLength(line)) > logMaxBytes ? 'logs' : undefined;
}

const ownStates: Readonly<Record<Imported<'job'>['state'], JobState>> = {
  waiting: 'ready',
  delayed: 'scheduled',
  'waiting-children': 'blocked',
  completed: 'done',
  failed: 'dead',
};

export function createImportedJob(
  queue: string,
  record: Imported<'job'>,
  origin: JobOrigin,
): JobRecord {
  const { state, startCount, stallCount, processedAtMs, processedBy } = record;
  const { failedReason, stacktrace, deferredFailure } = record;
  const job = createJob({ ...record.job, queue }, record.id, origin);
  const isFinished = state === 'completed' || state === 'failed';
  const isBackingOff = state === 'delayed' && record.attemptsMade > 0;
  return updateJob(job, {
    state: isBackingOff ? 'failed' : ownStates[state],
    // A time of 0 would mean that the job is not delayed, or has not finished.
    startsAtMs: state === 'delayed' ? Math.max(1, record.dueAtMs) : 0,
    run: toRun(record, origin.number),
    bull: job.bull && {
      ...job.bull,
      startCount,
      stallCount,
      processedAtMs,
      processedBy,
      failedReason,
      stacktrace,
      deferredFailure,
      finishedAtMs: isFinished ? Math.max(1, record.finishedAtMs) : 0,
    },
  });
}

function toRun(record: Imported<'job'>, token: number): JobRun {
  const { state, attemptsMade, progress, result = 'null', failedReason = '' } = record;
  const run = { ...initialRunState, attempt: attemptsMade, progress: toBytes(progress) };
  if (state === 'completed') return { ...run, result: encodeUtf8(result) };
  if (state !== 'failed') return attemptsMade > 0 || progress !== undefined ? run : initialRunState;
  // Our own API shows the error of a job's last attempt.
  const lastAttempt: Attempt = {
    token,
    worker: 'bullmq',
    startedAtMs: record.processedAtMs,
    endedAtMs: record.finishedAtMs,
    end: 'failed',
    error: encodeUtf8(failedReason),
  };
  return { ...run, token, attempts: [lastAttempt] };
}

const toBytes = (json: string | undefined) => (json === undefined ? undefined : encodeUtf8(json));
