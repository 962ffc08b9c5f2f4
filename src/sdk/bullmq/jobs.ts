import type { JobJson, JobsOptions, KeepJobs, RepeatableOptions } from 'bullmq';
import type { BullOperation } from '../../api/bullmq/requests.ts';
import type { JobView } from '../../machines/bullmq/job-view.ts';
import { qualify, toJobKey, unqualify } from '../../machines/bullmq/names.ts';
import type { NewBullJob, Timing } from '../../machines/bullmq/records.ts';
import type { BullParent, BullRetention } from '../../machines/jobs/bull/bull-fields.ts';
import { shorten, shortenStacks } from './shorten.ts';

/* Converts between BullMQ's jobs and those of the `bullmq` machine. */

export type Input<Op> = Extract<BullOperation, { readonly op: Op }>;

/** BullMQ accepts fractions and negative numbers where the machine stores counts. */
export const toCount = (
  value: number | string | undefined | null,
  max = Number.MAX_SAFE_INTEGER,
): number => Math.min(max, Math.max(0, Math.ceil(Number(value ?? 0))));

export const yearMs = 366 * 24 * 60 * 60 * 1000;
const reasonMaxBytes = 4 * 1024;

/** Returns undefined if the option is not set, and no bounds if it keeps all jobs. */
export function toRetention(
  option: boolean | number | KeepJobs | undefined,
): BullRetention | undefined {
  if (option === undefined) return undefined;
  const keep: { count?: number; age?: number; limit?: number } =
    typeof option === 'object'
      ? (option ?? {})
      : { count: option === true ? 0 : option === false ? -1 : option };
  const { count = -1, age, limit } = keep;
  return {
    count: count < 0 ? undefined : toCount(count),
    ageMs: age === undefined ? undefined : toCount(1000 * age),
    limit: limit === undefined ? undefined : toCount(limit),
  };
}

/** The flags of BullMQ's `job.parent`. */
const failureFlags = { fail: 'fpof', continue: 'cpof', ignore: 'idof', drop: 'rdof' } as const;
const failureModes = Object.keys(failureFlags) as (keyof typeof failureFlags)[];

const toParent = (parent: JobJson['parent']): BullParent | undefined =>
  parent && {
    queue: unqualify(parent.queueKey),
    id: String(parent.id),
    onFailure: failureModes.find(mode => parent[failureFlags[mode]]) ?? 'wait',
  };

function toBackoff({ backoff }: JobsOptions): NewBullJob['backoff'] {
  if (backoff === undefined) return undefined;
  const { type, delay } = typeof backoff === 'number' ? { type: 'fixed', delay: backoff } : backoff;
  return { kind: type === 'exponential' ? 'exponential' : 'fixed', ms: toCount(delay, yearMs) };
}

function toDeduplication(options: JobsOptions): NewBullJob['deduplication'] {
  const deduplication: (JobsOptions['deduplication'] & { reschedule?: boolean }) | undefined =
    options.deduplication;
  if (!deduplication?.id) return undefined;
  return {
    id: String(deduplication.id),
    ttlMs: toCount(deduplication.ttl, 100 * yearMs),
    extends: Boolean(deduplication.extend),
    replaces: Boolean(deduplication.replace),
    reschedules: Boolean(deduplication.reschedule),
    keepsLast: Boolean(deduplication.keepLastIfActive),
  };
}

export type JobSource = Pick<JobJson, 'name' | 'data' | 'opts' | 'timestamp' | 'parent'>;

export function toNewJob(queue: string, job: JobSource, id: string | undefined): NewBullJob {
  const options: JobsOptions = job.opts;
  return {
    queue,
    id: id === undefined || id === '' ? undefined : String(id),
    name: String(job.name ?? ''),
    options: JSON.stringify(options),
    timestampMs: toCount(job.timestamp),
    attempts: toCount(options.attempts),
    parent: toParent(job.parent),
    scheduler: undefined,
    keepCompleted: toRetention(options.removeOnComplete),
    keepFailed: toRetention(options.removeOnFail),
    data: job.data,
    delayMs: typeof options.delay === 'number' ? toCount(options.delay) : 0,
    priority: options.priority || 0,
    isLifo: Boolean(options.lifo),
    backoff: toBackoff(options),
    hasChildren: false,
    deduplication: toDeduplication(options),
  };
}

/** The machine chooses the time of a scheduler's job, and the leader may have added it. */
function parseOptions({ spec }: JobView['bull']): JobsOptions {
  const options = JSON.parse(spec.options);
  if (spec.scheduler === undefined) return options;
  const atMs = Number(spec.id.slice(spec.id.lastIndexOf(':') + 1));
  return {
    ...options,
    jobId: spec.id,
    delay: Math.max(0, atMs - spec.timestampMs),
    repeat: { ...options.repeat, count: spec.scheduler.count },
    ...(options.prevMillis && { prevMillis: atMs }),
  };
}

export function toJobJson({ bull, data, attemptsMade, progress, result }: JobView): JobJson {
  const { id, name, timestampMs, parent, scheduler, deduplicationId } = bull.spec;
  const flag = parent && parent.onFailure !== 'wait' && { [failureFlags[parent.onFailure]]: true };
  return {
    id,
    name,
    data,
    opts: parseOptions(bull),
    progress: JSON.parse(progress ?? '0'),
    delay: bull.delayMs,
    priority: bull.priority,
    timestamp: timestampMs,
    attemptsStarted: bull.startCount,
    attemptsMade,
    stalledCounter: bull.stallCount,
    finishedOn: bull.finishedAtMs || undefined,
    processedOn: bull.processedAtMs || undefined,
    repeatJobKey: scheduler?.id,
    debounceId: deduplicationId,
    deduplicationId,
    failedReason: bull.failedReason,
    deferredFailure: bull.deferredFailure,
    stacktrace: bull.stacktrace,
    returnvalue: result,
    parentKey: parent && toJobKey(parent),
    parent: parent && { id: parent.id, queueKey: qualify(parent.queue), ...flag },
    processedBy: bull.processedBy,
  } as JobJson;
}

export function toTiming(repeat: RepeatableOptions): Timing {
  const toOptional = (value: number | undefined): number | undefined =>
    value ? toCount(value) : undefined;
  return {
    everyMs: toOptional(repeat.every),
    offsetMs: toOptional(repeat.offset),
    pattern: repeat.pattern || undefined,
    timezone: repeat.tz || undefined,
    startsAtMs: toOptional(repeat.startDate),
    endsAtMs: toOptional(repeat.endDate),
    limit: toOptional(repeat.limit),
    clientTimezone: repeat.pattern && Intl.DateTimeFormat().resolvedOptions().timeZone,
  };
}

export function toFailure(
  reason: unknown,
  fields: Readonly<Record<string, unknown>> = {},
): Input<'bullmq.move'>['failure'] {
  const { stacktrace: json } = fields;
  const kept = shortenStacks(typeof json === 'string' ? JSON.parse(json) : []);
  const details = JSON.stringify({ stack: kept.at(-1) });
  return {
    reason: shorten(String(reason ?? ''), reasonMaxBytes),
    stacktrace: json === undefined ? undefined : JSON.stringify(kept),
    details: kept.length === 0 || Buffer.byteLength(details) > 8 * 1024 ? undefined : details,
  };
}
