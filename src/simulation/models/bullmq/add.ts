import type { DeduplicationKey, NewBullJob } from '../../../machines/bullmq/records.ts';
import type { JobRecord } from '../../../machines/jobs/job.ts';
import { putJob } from '../jobs/data.ts';
import type { ModelDraft } from '../model-draft.ts';
import {
  changeData,
  emit,
  findJob,
  findKey,
  getBullmqData,
  getFields,
  getResult,
  getState,
  isSame,
  putKey,
  putLink,
  putQueue,
  type Request,
  withFields,
  without,
} from './data.ts';
import { followJobs } from './follow.ts';
import {
  delayJob,
  emitRemoval,
  hasTimeLimit,
  insertJob,
  mustBeNamed,
  releaseIfDone,
  removeJob,
  requireRoom,
  takeId,
  takeKey,
} from './lifecycle.ts';

type Outcome = { readonly code: number; readonly id: string | undefined };

export function add(draft: ModelDraft, { atMs, jobs, isFlow }: Omit<Request<'add'>, 'op'>) {
  const outcomes = jobs.map(request => {
    const outcome = addJob(draft, request, atMs);
    const parent = request.parent && findJob(draft, request.parent);
    if (!isFlow && parent && outcome.code === 0) releaseIfDone(draft, parent, atMs);
    followJobs(draft, atMs);
    return outcome;
  });
  for (const { parent: ref } of isFlow ? jobs : []) {
    const parent = ref && findJob(draft, ref);
    if (ref === undefined || parent === undefined) continue;
    const hasRefusedChild = jobs.some(
      (job, index) => job.parent && isSame(job.parent, ref) && outcomes[index]?.code !== 0,
    );
    if (!hasRefusedChild) releaseIfDone(draft, parent, atMs);
  }
  return { jobs: outcomes };
}

function addJob(draft: ModelDraft, request: NewBullJob, atMs: number): Outcome {
  const { queue, parent } = request;
  if (parent !== undefined && !findJob(draft, parent)) return { code: -5, id: undefined };
  const generatedId = takeId(draft, queue);
  const id = request.id ?? generatedId;
  const existingJob = findJob(draft, { queue, id });
  if (existingJob !== undefined)
    return { code: addAgain(draft, existingJob, request), id: undefined };
  const originalId = deduplicate(draft, request, id, atMs);
  if (originalId !== undefined) return { code: 0, id: originalId };
  requireRoom(draft, queue);
  insertJob(draft, request, id);
  link(draft, request, id);
  return { code: 0, id: request.id === undefined ? id : undefined };
}

function link(draft: ModelDraft, { queue, parent: ref }: NewBullJob, id: string): void {
  const parent = ref && findJob(draft, ref);
  const child = findJob(draft, { queue, id });
  if (parent === undefined || child === undefined) return;
  putQueue(draft, parent.queue);
  const value = child.state === 'done' ? getResult(child) : undefined;
  putLink(
    draft,
    parent,
    { queue, id },
    { status: value === undefined ? 'unprocessed' : 'processed', value },
  );
}

/** A job that exists only takes the request's parent. Returns BullMQ's code. */
function addAgain(draft: ModelDraft, job: JobRecord, request: NewBullJob): number {
  const { spec } = getFields(draft, job);
  const { parent } = request;
  if (parent !== undefined) {
    if (spec.parent && !isSame(spec.parent, parent) && findJob(draft, spec.parent)) return -7;
    putJob(draft, withFields(draft, job, { spec: { ...spec, parent } }));
    link(draft, request, spec.id);
  }
  emit(draft, job.queue, 'duplicated', { jobId: spec.id });
  return 0;
}

/** Returns the ID of the job that the request duplicates, if it is not to be added. */
function deduplicate(
  draft: ModelDraft,
  request: NewBullJob,
  id: string,
  atMs: number,
): string | undefined {
  const { queue, deduplication: options, timestampMs, delayMs } = request;
  const key = options && findKey(draft, { queue, id: options.id });
  if (options === undefined || key === undefined) {
    takeKey(draft, request, id);
    return undefined;
  }
  const announce = (jobId: string, deduplicatedJobId: string): void =>
    emit(draft, queue, 'deduplicated', { jobId, deduplicationId: key.id, deduplicatedJobId });
  const holder = findHolder(draft, key);
  const isDelayed = holder !== undefined && getState(holder) === 'delayed';
  const hasTtl = hasTimeLimit(request);
  if (options.replaces && isDelayed && !mustBeNamed(draft, holder)) {
    removeJob(draft, holder, { atMs, keepsKey: true });
    emitRemoval(draft, holder);
    announce(id, key.jobId);
    takeKey(draft, request, id);
    if (hasTtl && !options.extends) putKey(draft, { ...key, jobId: id, next: undefined });
    return undefined;
  }
  const isKept = options.keepsLast && holder?.state === 'claimed';
  if (isKept) putKey(draft, { ...key, endsAtMs: 0, next: { ...request, id } });
  if (extendsKey(request, key)) takeKey(draft, request, key.jobId);
  if (!isLateReplacement(request, holder)) announce(key.jobId, id);
  if (options.reschedules && isDelayed) delayJob(draft, holder, { atMs: timestampMs, delayMs });
  return key.jobId;
}

/** Whether the request asks for a replacement that can neither happen now nor be kept for later. */
function isLateReplacement({ deduplication }: NewBullJob, holder: JobRecord | undefined): boolean {
  if (!deduplication?.replaces) return false;
  if (deduplication.keepsLast && holder?.state === 'claimed') return false;
  return holder === undefined || getState(holder) !== 'delayed';
}

function extendsKey(request: NewBullJob, { next }: DeduplicationKey): boolean {
  const { extends: isExtending = false, replaces } = request.deduplication ?? {};
  return hasTimeLimit(request) && isExtending && !replaces && next === undefined;
}

/** A key with a time limit can outlive its job, whose ID an unrelated job may then have. */
function findHolder(draft: ModelDraft, { queue, id, jobId }: DeduplicationKey) {
  const job = findJob(draft, { queue, id: jobId });
  return job?.bull?.spec.deduplicationId === id ? job : undefined;
}

export function stage(draft: ModelDraft, { queue, id, index, jobs }: Request<'stage'>) {
  const queues = [...new Set(jobs.flatMap(job => [job.queue, job.parent?.queue ?? job.queue]))];
  const part = { queue, id, index, jobs, queues, endsAtMs: draft.at.nowMs + 300_000 };
  const others = getBullmqData(draft).staged.filter(
    other => !isSame(other, part) || other.index !== index,
  );
  changeData(draft, { staged: [...others, part] });
  return {};
}

export function addStaged(draft: ModelDraft, { atMs, partCount, ...flow }: Request<'addStaged'>) {
  const { staged } = getBullmqData(draft);
  const parts = staged.filter(part => isSame(part, flow)).sort((a, b) => a.index - b.index);
  changeData(draft, { staged: without(staged, flow) });
  if (partCount === 0) return { jobs: [] };
  const isComplete =
    parts.length === partCount && parts.every((part, index) => part.index === index);
  draft.require(isComplete, 'flowIncomplete');
  const { jobs } = add(draft, { atMs, jobs: parts.flatMap(part => part.jobs), isFlow: true });
  return {
    jobs: jobs
      .map((outcome, index) => ({ index, ...outcome }))
      .filter(({ code, id }) => code !== 0 || id !== undefined),
  };
}
