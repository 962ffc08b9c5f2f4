import { encodeUtf8, truncateUtf8 } from '../../common/codec/byte-string.ts';
import type { Draft } from '../contract/draft.ts';
import { nextFrontKey } from '../jobs/bull/bull-job.ts';
import {
  defaultPriority,
  defaultRetryRules,
  durationMaxMs,
  initialRunState,
  isTerminal,
  type JobRecord,
  type JobRules,
  type JobRun,
  nameMaxBytes,
  updateJob,
} from '../jobs/job.ts';
import { transition } from '../jobs/lifecycle.ts';
import { shareRules, shareSpecValues, shareText } from '../jobs/shared-values.ts';
import { jobsSlot, replaceJob } from '../jobs/state.ts';
import { createBullFields, getJob, withBullFields } from './job-view.ts';
import type { NewBullJob } from './records.ts';
import { bullmqSlot, changeQueue, getQueueRecord } from './state.ts';

/* Stores new jobs, and moves jobs into the ready and delayed states. */

/** Advances the queue's counter, and returns an ID that no job of the queue has. */
export function takeNextId(draft: Draft, queue: string): string {
  const state = draft.get(bullmqSlot);
  let lastId = Math.max(getQueueRecord(state, queue).lastId, state.idFloor) + 1;
  while (getJob(draft, { queue, id: String(lastId) }) !== undefined) lastId += 1;
  changeQueue(draft, queue, { lastId });
  return String(lastId);
}

/** A start time of 0 would mean that the job is not delayed. */
const toStartTime = (atMs: number, delayMs: number): number =>
  Math.min(Math.max(1, atMs + delayMs), Number.MAX_SAFE_INTEGER);

/** Stores a job under a free ID. The caller checks the limits. */
export function insertJob(draft: Draft, request: NewBullJob, id: string): void {
  const job = createJob(request, id, takeOrigin(draft, request.queue, id));
  const isFirst = job.state === 'ready' && request.isLifo && request.priority === 0;
  replaceJob(draft, undefined, isFirst ? updateJob(job, { sortKey: nextFrontKey(draft) }) : job);
}

/** The fields of a new job that the cluster chooses. */
export type JobOrigin = Pick<JobRecord, 'number' | 'name' | 'addedAtMs'>;

export const takeOrigin = (draft: Draft, queue: string, id: string): JobOrigin => ({
  number: draft.nextToken(),
  name: toOwnId(draft, queue, id),
  addedAtMs: draft.at.wallMs,
});

/** Returns the record of a new job, at the back of its state. */
export function createJob(request: NewBullJob, id: string, origin: JobOrigin): JobRecord {
  const { queue, name, options, timestampMs, attempts, parent, scheduler } = request;
  const { keepCompleted, keepFailed, delayMs, priority, deduplication } = request;
  const spec = {
    name,
    options,
    timestampMs,
    attempts,
    parent,
    scheduler,
    keepCompleted,
    keepFailed,
    id,
    deduplicationId: deduplication?.id,
    isAdopted: false,
  };
  const { number, addedAtMs } = origin;
  const state = request.hasChildren ? 'blocked' : delayMs > 0 ? 'scheduled' : 'ready';
  return {
    number,
    name: origin.name,
    queue: shareText(queue),
    type: shareText(name.length <= 32 ? name || 'job' : truncateUtf8(name, nameMaxBytes)),
    group: '',
    payload: encodeUtf8(request.data),
    priority: defaultPriority,
    rules: shareRules(toRules(request)),
    state,
    sortKey: number,
    addedAtMs,
    changedAtMs: addedAtMs,
    dueAtMs: 0,
    startsAtMs: state === 'scheduled' ? toStartTime(timestampMs, delayMs) : 0,
    expiresAtMs: 0,
    run: initialRunState,
    flow: undefined,
    nextDependent: 0,
    notes: undefined,
    bull: createBullFields(shareSpecValues(spec), priority, delayMs),
  };
}

/** Our own IDs are cluster-wide. The job gets `QUEUE:ID` if that is valid and free. */
function toOwnId(draft: Draft, queue: string, id: string): string | undefined {
  const ownId = `${queue}:${id}`;
  const isValid = /^[\w.:@=+{}-]{1,128}$/.test(ownId);
  return isValid && draft.get(jobsSlot).table.find(ownId) === undefined ? ownId : undefined;
}

const attemptsMax = 1000;
const singleAttemptRules: JobRules = {
  ...defaultRetryRules,
  maxAttempts: 1,
  backoff: { kind: 'fixed', ms: 0, maxMs: durationMaxMs },
};

const toRules = ({ attempts, backoff }: NewBullJob): JobRules =>
  attempts <= 1 && backoff === undefined
    ? singleAttemptRules
    : {
        ...singleAttemptRules,
        maxAttempts: Math.max(1, Math.min(attempts, attemptsMax)),
        backoff: { ...singleAttemptRules.backoff, ...backoff },
      };

/** Makes a job ready, first or last among the jobs of its priority. */
export function enqueue(
  draft: Draft,
  job: JobRecord,
  { isFirst, run = job.run }: { readonly isFirst: boolean; readonly run?: JobRun },
): void {
  const sortKey = isFirst ? nextFrontKey(draft) : draft.nextToken();
  // A finished job's `expiresAtMs` is the end of its retention, which must not become a TTL.
  const expiresAtMs = isTerminal(job) ? 0 : job.expiresAtMs;
  transition(draft, job, { state: 'ready', sortKey, run, expiresAtMs });
}

type Delay = {
  readonly atMs: number;
  readonly delayMs: number;
  readonly run?: JobRun;
  /** `failed` shows that the delay is a backoff. */
  readonly state?: 'scheduled' | 'failed';
};

export function delayJob(draft: Draft, job: JobRecord, delay: Delay): void {
  const {
    atMs,
    delayMs,
    run = job.run,
    state = job.state === 'failed' ? 'failed' : 'scheduled',
  } = delay;
  const startsAtMs = toStartTime(atMs, delayMs);
  transition(draft, withBullFields(draft, job, { delayMs }), { state, startsAtMs, run });
}

/** In BullMQ, `lifo` has no effect on a job with a priority. */
export const hasNoPriority = ({ bull }: JobRecord): boolean => (bull?.priority ?? 0) === 0;
