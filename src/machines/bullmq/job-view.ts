import { type ByteString, decodeUtf8, truncateUtf8 } from '../../common/codec/byte-string.ts';
import type { ValueOf } from '../../common/codec/codec.ts';
import { count, enumeration, fields, optional, text } from '../../common/codec/codecs.ts';
import type { Draft } from '../contract/draft.ts';
import { type BullFields, bullFieldsCodec } from '../jobs/bull/bull-fields.ts';
import { advanceBullFields } from '../jobs/bull/bull-job.ts';
import {
  getJobId,
  type JobRecord,
  type JobState,
  payloadMaxBytes,
  progressMaxBytes,
  resultMaxBytes,
  smallResultMaxBytes,
  updateJob,
} from '../jobs/job.ts';
import type { JobTable } from '../jobs/job-table.ts';
import { jobsSlot } from '../jobs/state.ts';
import { dataCodec, resultCodec } from './records.ts';
import { ensureQueue, type JobRef } from './state.ts';

/* How BullMQ sees a job, including one that was added through our own API. */

export const bullStates = [
  'waiting',
  'prioritized',
  'delayed',
  'waiting-children',
  'active',
  'completed',
  'failed',
] as const;
export type BullState = (typeof bullStates)[number];
export const bullStateCodec = enumeration(...bullStates);

const bullStateByState: Readonly<Record<JobState, BullState>> = {
  blocked: 'waiting-children',
  scheduled: 'delayed',
  ready: 'waiting',
  claimed: 'active',
  failed: 'delayed',
  done: 'completed',
  dead: 'failed',
  cancelled: 'failed',
  expired: 'failed',
};

export const getBullState = ({ state, bull }: JobRecord): BullState =>
  state === 'ready' && (bull?.priority ?? 0) > 0 ? 'prioritized' : bullStateByState[state];

export function findJob(table: JobTable, { queue, id }: JobRef): JobRecord | undefined {
  const number = table.queue(queue)?.bull?.findNumber(id);
  const job = number === undefined ? table.find(id) : table.get(number);
  return job?.queue === queue && (job.bull?.spec.id ?? id) === id ? job : undefined;
}

export const getJob = (draft: Draft, ref: JobRef): JobRecord | undefined =>
  findJob(draft.get(jobsSlot).table, ref);

export const isRunning = (draft: Draft, ref: JobRef | undefined): boolean =>
  ref !== undefined && getJob(draft, ref)?.state === 'claimed';

export function getBullId(table: JobTable, job: JobRecord): string {
  if (job.bull !== undefined) return job.bull.spec.id;
  let id = getJobId(job);
  // A BullMQ job may have the same ID in this queue.
  const index = table.queue(job.queue)?.bull;
  for (let suffix = job.number; index?.findNumber(id) !== undefined; suffix += 1)
    id = `${getJobId(job)}#${suffix}`;
  return id;
}

/** Returns the job's BullMQ fields, or derives them for a job of our own API. */
export function getBullFields(table: JobTable, job: JobRecord): BullFields {
  if (job.bull !== undefined) return job.bull;
  const { maxAttempts: attempts, backoff } = job.rules;
  const { run, state, changedAtMs } = job;
  const spec = {
    name: job.type,
    options: JSON.stringify({ attempts, backoff: { type: backoff.kind, delay: backoff.ms } }),
    timestampMs: job.addedAtMs,
    attempts,
    parent: undefined,
    scheduler: undefined,
    keepCompleted: undefined,
    keepFailed: undefined,
    id: getBullId(table, job),
    deduplicationId: undefined,
    isAdopted: true,
  };
  const processedAtMs = (run.claim ?? run.attempts.at(-1))?.startedAtMs ?? 0;
  const bull = { ...createBullFields(spec, 0, 0), startCount: run.attempt, processedAtMs };
  return state === 'claimed' ? bull : advanceBullFields(bull, 'claimed', job, changedAtMs);
}

export const createBullFields = (
  spec: BullFields['spec'],
  priority: number,
  delayMs: number,
): BullFields => ({
  spec,
  priority,
  delayMs,
  startCount: 0,
  stallCount: 0,
  processedAtMs: 0,
  finishedAtMs: 0,
  processedBy: undefined,
  failedReason: undefined,
  stacktrace: undefined,
  deferredFailure: undefined,
  lock: undefined,
});

/** Returns the job with updated BullMQ fields. The caller stores it. */
export function withBullFields(
  draft: Draft,
  job: JobRecord,
  updates: Partial<BullFields>,
): JobRecord {
  if (job.bull === undefined) ensureQueue(draft, job.queue);
  return updateJob(job, { bull: { ...getBullFields(draft.get(jobsSlot).table, job), ...updates } });
}

export const jobViewCodec = fields({
  state: bullStateCodec,
  bull: bullFieldsCodec,
  data: dataCodec,
  attemptsMade: count(),
  progress: optional(text({ max: progressMaxBytes })),
  result: optional(resultCodec),
});
export type JobView = ValueOf<typeof jobViewCodec>;

/** Each invalid byte decodes to three, so the text could exceed the limit of the bytes. */
export const toText = (bytes: ByteString, maxBytes: number): string =>
  3 * bytes.length <= maxBytes ? decodeUtf8(bytes) : truncateUtf8(decodeUtf8(bytes), maxBytes);

export function getResult({ run: { result } }: JobRecord): string {
  if (result === undefined) return 'null';
  // Links and events store this text, so a result that older levels accept keeps their limit.
  return toText(result, result.length > smallResultMaxBytes ? resultMaxBytes : smallResultMaxBytes);
}

export const countAttemptsMade = ({ run }: JobRecord): number =>
  run.attempt - Number(run.claim !== undefined);

export function toJobView(table: JobTable, job: JobRecord): JobView {
  const { progress } = job.run;
  return {
    state: getBullState(job),
    // The lock's token lets its holder settle the job, so readers do not get it.
    bull: { ...getBullFields(table, job), lock: undefined },
    data: toText(job.payload, payloadMaxBytes),
    attemptsMade: countAttemptsMade(job),
    progress: progress && toText(progress, progressMaxBytes),
    result: job.state === 'done' ? getResult(job) : undefined,
  };
}

/** BullMQ's error codes, which its `ErrorCode` names. 0 is success. */
export const codes = {
  ok: 0,
  noJob: -1,
  noLock: -2,
  wrongState: -3,
  pendingChildren: -4,
  noParent: -5,
  wrongLock: -6,
  otherParent: -7,
  scheduled: -8,
  failedChildren: -9,
  schedulerCollision: -10,
  schedulerSlotsBusy: -11,
} as const;
export type Code = (typeof codes)[keyof typeof codes];
