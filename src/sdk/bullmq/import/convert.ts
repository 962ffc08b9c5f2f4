import type { JobJson, JobsOptions } from 'bullmq';
import type { Imported } from '../../../machines/bullmq/import-records.ts';
import type { QueueChange } from '../../../machines/bullmq/queue-operation.ts';
import type { NewBullJob } from '../../../machines/bullmq/records.ts';
import { toCount, toNewJob, toTiming } from '../jobs.ts';

/* Converts what BullMQ 5 and 6 store in Redis to the records of `bullmq.import`. */

type Fields = Readonly<Record<string, string>>;
type Repeat = { readonly count?: number; readonly limit?: number; readonly startDate?: number };

export type SourceScheduler = {
  readonly id: string;
  /** Whether `add` with the option `repeat` may have created it, and not `upsertJobScheduler`. */
  readonly isLegacy: boolean;
  /** Undefined if BullMQ 6 cannot continue it. */
  readonly record: Imported<'scheduler'> | undefined;
};

/** BullMQ's decoder returns NaN for a field that an earlier version did not write. */
const toNumber = (value: number | undefined): number => toCount(value || 0);
const getRepeat = (job: JobJson | undefined): Repeat =>
  (job?.opts as { repeat?: Repeat } | undefined)?.repeat ?? {};

function toStoredJob(queue: string, job: JobJson): NewBullJob {
  const options: JobsOptions = job.opts;
  const { repeatJobKey, deduplicationId } = job;
  // Early versions have these rules only in the options.
  const parent = job.parent && {
    fpof: options.failParentOnFailure === true,
    idof: options.ignoreDependencyOnFailure === true,
    rdof: options.removeDependencyOnFailure === true,
    ...job.parent,
  };
  const source = { ...job, timestamp: toNumber(job.timestamp), ...(parent && { parent }) };
  const added = toNewJob(queue, source, undefined);
  const count = getRepeat(job).count ?? 1;
  // The options say how the job was added. Its delay and priority may have changed since.
  return {
    ...added,
    delayMs: toNumber(job.delay),
    priority: toNumber(job.priority),
    scheduler: repeatJobKey ? { id: repeatJobKey, count } : undefined,
    deduplication: deduplicationId ? added.deduplication : undefined,
  };
}

export const toJobRecord = (
  queue: string,
  job: JobJson,
  place: Pick<Imported<'job'>, 'id' | 'state' | 'dueAtMs' | 'logs' | 'progress'>,
): Imported<'job'> => ({
  type: 'job',
  ...place,
  job: toStoredJob(queue, job),
  attemptsMade: toNumber(job.attemptsMade),
  startCount: toNumber(job.attemptsStarted),
  stallCount: toNumber(job.stalledCounter),
  processedAtMs: toNumber(job.processedOn),
  finishedAtMs: toNumber(job.finishedOn),
  processedBy: job.processedBy,
  failedReason: job.failedReason,
  stacktrace: job.stacktrace,
  deferredFailure: job.deferredFailure,
  result: place.state === 'completed' ? job.returnvalue || 'null' : undefined,
});

type StoredScheduler = {
  readonly id: string;
  readonly nextAtMs: number;
  readonly fields: Fields;
  readonly templateOptions: JobsOptions;
  readonly newestJob: JobJson | undefined;
};

export function toScheduler(queue: string, stored: StoredScheduler): SourceScheduler {
  const { id, nextAtMs, fields, templateOptions, newestJob } = stored;
  const { name = '', ic: iteration, pattern, tz, offset } = fields;
  const isLegacy = iteration === undefined;
  // The oldest repeatable jobs have their definition in their ID: NAME:ID:END:ZONE:PATTERN.
  if ((pattern ?? fields['every']) === undefined || (isLegacy && id.split(':').length >= 5))
    return { id, isLegacy, record: undefined };
  // A repeatable job has no template. Each of its jobs passes these on to the next.
  const inherited = isLegacy ? newestJob : undefined;
  const data = fields['data'] ?? inherited?.data ?? '{}';
  const { count = 1, limit, startDate } = getRepeat(newestJob);
  const timing = toTiming({
    name,
    ...(pattern !== undefined && { pattern }),
    ...(tz !== undefined && { tz }),
    every: Number(fields['every']),
    startDate: Number(fields['startDate'] ?? (inherited && startDate)),
    endDate: Number(fields['endDate']),
    limit: Number(fields['limit'] ?? (inherited && limit)),
  });
  const source = { name, data, opts: newestJob?.opts ?? templateOptions, timestamp: 0 };
  const record = {
    type: 'scheduler',
    id,
    timing: { ...timing, offsetMs: offset === undefined ? undefined : toCount(offset) },
    templateOptions: JSON.stringify(templateOptions),
    job: { ...toNewJob(queue, source, undefined), scheduler: { id, count } },
    nextAtMs,
    iteration: toCount(iteration ?? count),
  } as const;
  return { id, isLegacy, record };
}

/** Converts a queue's metadata, apart from its pause. */
export function toChanges({
  paused: _,
  concurrency,
  max,
  duration,
  ...rest
}: Fields): QueueChange[] {
  const set = Object.entries(rest).map(([name, value]) => ({ name, value }));
  const changes: QueueChange[] = [{ type: 'meta', set, unset: [] }];
  if (concurrency !== undefined)
    changes.push({ type: 'concurrency', concurrency: Number(concurrency) });
  if (max !== undefined)
    changes.push({
      type: 'rate',
      rate: { count: Number(max), perMs: Math.floor(Number(duration)) },
    });
  return changes;
}
