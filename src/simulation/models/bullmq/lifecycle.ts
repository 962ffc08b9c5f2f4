import { encodeUtf8, truncateUtf8 } from '../../../common/codec/byte-string.ts';
import type { NewBullJob } from '../../../machines/bullmq/records.ts';
import { durationMaxMs, initialRunState, type JobRecord } from '../../../machines/jobs/job.ts';
import { toFrontPosition } from '../jobs/bull.ts';
import {
  dropJob,
  findJob as findOwnJob,
  forgetIdleGroup,
  getJobsData,
  getQueueSettings,
  isFinished,
  isWaiting,
  type JobsData,
  listDependents,
  putJob,
  sharesRules,
  transitionJob,
} from '../jobs/data.ts';
import type { ModelDraft } from '../model-draft.ts';
import {
  changeData,
  dropKey,
  emit,
  findJob,
  findKey,
  getBullmqData,
  getId,
  getQueue,
  getState,
  initialFields,
  isSame,
  listLinks,
  listQueueJobs,
  putKey,
  putLink,
  putQueue,
  withFields,
} from './data.ts';

/* How the BullMQ model inserts, moves and removes jobs. */

const toStartMs = (atMs: number, delayMs: number): number =>
  Math.min(atMs + delayMs || 1, Number.MAX_SAFE_INTEGER);

/** Advances the queue's counter to the next ID that no job has. */
export function takeId(draft: ModelDraft, queue: string): string {
  const lastId = getQueue(draft, queue).lastId + 1;
  putQueue(draft, queue, { lastId });
  return findJob(draft, { queue, id: `${lastId}` }) ? takeId(draft, queue) : `${lastId}`;
}

export function requireRoom(draft: ModelDraft, queue: string): void {
  const { maxJobs = Number.POSITIVE_INFINITY } = getQueueSettings(draft, queue);
  const liveJobs = listQueueJobs(draft, queue).filter(job => !isFinished(job));
  draft.require(liveJobs.length < maxJobs, `queueAtLimit ${maxJobs}`);
}

export function insertJob(draft: ModelDraft, request: NewBullJob, id: string): void {
  const { queue, data, delayMs, priority, isLifo, backoff, hasChildren, deduplication, ...given } =
    request;
  const spec = { ...given, id, deduplicationId: deduplication?.id, isAdopted: false };
  const number = draft.nextToken();
  const state = hasChildren ? 'blocked' : delayMs > 0 ? 'scheduled' : 'ready';
  const isFirst = isLifo && state === 'ready' && priority === 0;
  const ownId = `${queue}:${id}`;
  const isOwnIdUsable = /^[\w.:@=+{}-]{1,128}$/.test(ownId) && !findOwnJob(draft, ownId);
  putJob(draft, {
    number,
    name: isOwnIdUsable ? ownId : undefined,
    queue,
    type: truncateUtf8(spec.name, 100) || 'job',
    group: '',
    payload: encodeUtf8(data),
    priority: 500,
    rules: {
      maxAttempts: Math.min(spec.attempts || 1, 1000),
      backoff: { kind: backoff?.kind ?? 'fixed', ms: backoff?.ms ?? 0, maxMs: durationMaxMs },
      leaseMs: 30_000,
      timeoutMs: undefined,
    },
    state,
    sortKey: isFirst ? toFrontPosition(draft.nextToken()) : number,
    addedAtMs: draft.at.wallMs,
    changedAtMs: draft.at.wallMs,
    dueAtMs: 0,
    startsAtMs: state === 'scheduled' ? toStartMs(spec.timestampMs, delayMs) : 0,
    expiresAtMs: 0,
    run: initialRunState,
    flow: undefined,
    nextDependent: 0,
    notes: undefined,
    bull: { ...initialFields, spec, priority, delayMs },
  });
}

export const hasTimeLimit = ({ deduplication }: NewBullJob): boolean =>
  deduplication !== undefined && deduplication.ttlMs > 0 && !deduplication.keepsLast;

/** Gives the request's deduplication ID to a job, and starts its time limit. */
export function takeKey(draft: ModelDraft, request: NewBullJob, jobId: string): void {
  const { queue, deduplication } = request;
  if (deduplication === undefined) return;
  const { id, ttlMs } = deduplication;
  const endsAtMs = hasTimeLimit(request) ? draft.at.nowMs + ttlMs : 0;
  putKey(draft, { queue, id, jobId, endsAtMs, next: undefined });
}

export function findHeldKey(draft: ModelDraft, { queue, bull }: JobRecord) {
  const key = findKey(draft, { queue, id: bull?.spec.deduplicationId ?? '' });
  return key?.jobId === bull?.spec.id ? key : undefined;
}

/** `lifo` is the front for a job without a priority, and otherwise the back. */
export type End = 'front' | 'back' | 'lifo';

export function enqueue(draft: ModelDraft, job: JobRecord, end: End, run = job.run): void {
  const token = draft.nextToken();
  const isFirst = end === 'front' || (end === 'lifo' && !job.bull?.priority);
  const sortKey = isFirst ? toFrontPosition(token) : token;
  const expiresAtMs = isFinished(job) ? 0 : job.expiresAtMs;
  transitionJob(draft, job, { state: 'ready', sortKey, run, expiresAtMs });
}

/** Delays a job. A job in a backoff stays in one. */
export function delayJob(
  draft: ModelDraft,
  job: JobRecord,
  { atMs, delayMs }: { readonly atMs: number; readonly delayMs: number },
  changes: Partial<Pick<JobRecord, 'state' | 'run'>> = {},
): void {
  transitionJob(draft, withFields(draft, job, { delayMs }), {
    state: job.state === 'failed' ? 'failed' : 'scheduled',
    sortKey: draft.nextToken(),
    startsAtMs: toStartMs(atMs, delayMs),
    ...changes,
  });
}

/** Returns the job's parent with its link to the job, if both exist. */
export function findFamily(draft: ModelDraft, { queue, bull }: JobRecord) {
  const parent = bull?.spec.parent && findJob(draft, bull.spec.parent);
  if (bull === undefined || parent === undefined) return undefined;
  const link = listLinks(draft, parent.number).find(other =>
    isSame(other, { queue, id: bull.spec.id }),
  );
  return link && { parent, link };
}

export const awaitsChildren = (draft: ModelDraft, { number }: JobRecord): boolean =>
  listLinks(draft, number, 'unprocessed').length > 0;

/** Lets a blocked parent run, unless it also waits for jobs of our own API. */
export function releaseParent(draft: ModelDraft, parent: JobRecord, atMs: number): void {
  if (parent.state !== 'blocked' || parent.flow?.open.length) return;
  const { delayMs = 0 } = parent.bull ?? {};
  if (delayMs > 0) delayJob(draft, parent, { atMs, delayMs });
  else enqueue(draft, parent, 'lifo');
}

export function releaseIfDone(draft: ModelDraft, parent: JobRecord, atMs: number): void {
  if (!awaitsChildren(draft, parent)) releaseParent(draft, parent, atMs);
}

/** Whether a job of our own API depends on this one. */
export const isNeeded = (draft: ModelDraft, job: JobRecord): boolean =>
  listDependents(draft, job).length > 0;

export const hasSteps = (draft: ModelDraft, { number }: JobRecord): boolean =>
  getJobsData(draft).steps.some(step => step.job === number);

/** Whether only a request that names the job can remove it. */
export const mustBeNamed = (draft: ModelDraft, job: JobRecord): boolean =>
  isNeeded(draft, job) || (sharesRules(draft) && isWaiting(job) && hasSteps(draft, job));

export type Removal = {
  readonly atMs: number;
  readonly keepsKey?: boolean;
  /** Whether a parent in the same queue that waited only for this job is removed too. */
  readonly takesParent?: boolean;
};

/** Removes a job without an event. */
export function removeJob(draft: ModelDraft, job: JobRecord, removal: Removal): void {
  const { changes } = getJobsData(draft);
  dropJob(draft, job);
  // This function draws all consequences, so the removal is not a change to follow.
  draft.change<JobsData>('jobs', { changes });
  forgetIdleGroup(draft, job);
  removeReferences(draft, job, removal);
}

export function removeReferences(draft: ModelDraft, job: JobRecord, removal: Removal): void {
  const key = findHeldKey(draft, job);
  if (key !== undefined && !removal.keepsKey) dropKey(draft, key);
  changeData(draft, {
    links: getBullmqData(draft).links.filter(link => link.parent !== job.number),
  });
  const family = findFamily(draft, job);
  if (family?.link.status !== 'unprocessed') return;
  const { parent, link } = family;
  putLink(draft, parent, link);
  if (parent.state !== 'blocked' || awaitsChildren(draft, parent)) return;
  if (removal.takesParent && parent.queue === job.queue && !mustBeNamed(draft, parent))
    removeJob(draft, parent, removal);
  else releaseParent(draft, parent, removal.atMs);
}

export function emitRemoval(draft: ModelDraft, job: JobRecord): void {
  const prev = getState(job) === 'waiting' ? 'wait' : getState(job);
  emit(draft, job.queue, 'removed', { jobId: getId(draft, job), prev });
}
