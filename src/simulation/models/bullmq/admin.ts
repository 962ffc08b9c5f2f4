import { encodeUtf8 } from '../../../common/codec/byte-string.ts';
import { featureLevels } from '../../../common/feature-levels.ts';
import type { BullState } from '../../../machines/bullmq/job-view.ts';
import type { JobRecord } from '../../../machines/jobs/job.ts';
import { awaitsClaim, getRank } from '../jobs/bull.ts';
import {
  getJobsData,
  getQueueSettings,
  isFinished,
  type JobsData,
  lacksPrerequisite,
  putJob,
  readLog,
  reopenFlow,
  sharesRules,
  transitionJob,
} from '../jobs/data.ts';
import { isSparedByClean } from '../jobs/extensions.ts';
import { type ModelDraft, withKey } from '../model-draft.ts';
import {
  emit,
  findJob,
  findOwner,
  getFields,
  getId,
  getState,
  isLocked,
  listInState,
  listLinks,
  listQueueJobs,
  ownStates,
  putLink,
  type Request,
  withFields,
} from './data.ts';
import { followJobs } from './follow.ts';
import {
  delayJob,
  emitRemoval,
  enqueue,
  findFamily,
  hasSteps,
  isNeeded,
  mustBeNamed,
  releaseIfDone,
  removeJob,
} from './lifecycle.ts';
import { removeQueue } from './queues.ts';

/* The reference model of BullMQ's operations on jobs that need no lock. */

export function update(draft: ModelDraft, { change, ...ref }: Request<'update'>) {
  const job = findJob(draft, ref);
  if (job === undefined) return { code: -1, lineCount: 0 };
  if (change.type === 'data') putJob(draft, { ...job, payload: encodeUtf8(change.data) });
  else if (change.type === 'progress') {
    const progress = encodeUtf8(change.progress);
    putJob(draft, { ...job, run: { ...job.run, progress } }, progress);
  } else {
    const { number, run } = job;
    const { logs } = getJobsData(draft);
    const lines = [...(logs.get(number) ?? [])];
    if (change.type === 'log')
      lines.push({ atMs: draft.at.wallMs, attempt: run.attempt, text: encodeUtf8(change.line) });
    draft.change<JobsData>('jobs', { logs: withKey(logs, number, lines) });
    const isTrimmed = change.type === 'trimLog' || change.keptCount > 0;
    return {
      code: 0,
      lineCount: trimLog(draft, number, isTrimmed ? change.keptCount : lines.length),
    };
  }
  return { code: 0, lineCount: 0 };
}

/** Keeps a log's newest lines, and returns their number. A log without lines is removed. */
function trimLog(draft: ModelDraft, number: number, keptCount: number): number {
  const { logs, firstLines } = getJobsData(draft);
  const { lines, dropped } = readLog(draft, number);
  const count = Math.min(lines.length, keptCount);
  draft.change<JobsData>('jobs', {
    logs: count === 0 ? withKey(logs, number, undefined) : logs,
    firstLines: withKey(
      firstLines,
      number,
      count === 0 ? undefined : dropped + lines.length - count,
    ),
  });
  return count;
}

export function steer(draft: ModelDraft, { action, atMs, ...ref }: Request<'steer'>): number {
  const job = findJob(draft, ref);
  if (job === undefined) return action.type === 'promote' ? -3 : -1;
  if (action.type === 'detach') return detach(draft, job, atMs);
  if (action.type === 'prioritize') return prioritize(draft, job, action);
  if (getState(job) !== (action.type === 'retry' ? action.state : 'delayed')) return -3;
  if (action.type === 'retry' && lacksPrerequisite(draft, job)) return -3;
  if (action.type === 'retry') retry(draft, job, action);
  else if (action.type === 'promote') enqueue(draft, job, 'back');
  else delayJob(draft, job, { atMs, delayMs: action.delayMs });
  return 0;
}

function prioritize(
  draft: ModelDraft,
  job: JobRecord,
  { priority, isLifo }: { readonly priority: number; readonly isLifo: boolean },
): number {
  const changed = withFields(draft, job, { priority });
  if (job.state === 'ready') enqueue(draft, changed, isLifo ? 'front' : 'back');
  else putJob(draft, changed);
  return 0;
}

function retry(
  draft: ModelDraft,
  job: JobRecord,
  { isLifo = false, resetsAttempts = false, resetsStarts = false } = {},
): void {
  const run = { ...job.run, attempt: resetsAttempts ? 0 : job.run.attempt, result: undefined };
  const retried = withFields(draft, job, resetsStarts ? { startCount: 0 } : {});
  const flow = reopenFlow(draft, job);
  if (flow?.open.length)
    transitionJob(draft, retried, { state: 'blocked', expiresAtMs: 0, run, flow });
  else enqueue(draft, retried, isLifo ? 'lifo' : 'back', run);
}

function detach(draft: ModelDraft, job: JobRecord, atMs: number): number {
  const { spec } = getFields(draft, job);
  if (spec.parent === undefined || !findJob(draft, spec.parent)) return -5;
  const family = findFamily(draft, job);
  if (family?.link.status !== 'unprocessed') return 1;
  putLink(draft, family.parent, family.link);
  putJob(draft, withFields(draft, job, { spec: { ...spec, parent: undefined } }));
  releaseIfDone(draft, findJob(draft, spec.parent) ?? family.parent, atMs);
  return 0;
}

const isInUse = (draft: ModelDraft, job: JobRecord): boolean =>
  isLocked(draft, job) || isNeeded(draft, job);

/** Lists a job and its descendants, parents first. `isPartial` follows only those that wait. */
function listFlow(draft: ModelDraft, root: JobRecord, isPartial: boolean): JobRecord[] {
  const jobs = [root];
  for (const parent of jobs) {
    const children = listLinks(draft, parent.number, isPartial ? 'unprocessed' : undefined)
      .flatMap(link => findJob(draft, link) ?? [])
      .filter(child => !isPartial || !(isInUse(draft, child) || isFinished(child)));
    jobs.push(...children.filter(child => !jobs.includes(child)));
  }
  return jobs;
}

export function remove(draft: ModelDraft, { scope, atMs, ...ref }: Request<'remove'>): number {
  const root = findJob(draft, ref);
  if (root === undefined) return 0;
  const isPartial = scope === 'unprocessed';
  if (!isPartial && findOwner(draft, root)) return -8;
  const jobs = scope === 'job' ? [root] : listFlow(draft, root, isPartial);
  if (!isPartial && jobs.some(job => isInUse(draft, job))) return 1;
  for (const { number } of jobs.slice(isPartial ? 1 : 0)) {
    const job = getJobsData(draft).jobs.get(number);
    if (job === undefined) continue;
    removeJob(draft, job, { atMs });
    followJobs(draft, atMs);
    emitRemoval(draft, job);
  }
  return 0;
}

type BulkAction = Request<'steerMany'>['action'];

export function steerMany(draft: ModelDraft, { queue, action, limit, atMs }: Request<'steerMany'>) {
  if (action.type === 'cleaned') emit(draft, queue, 'cleaned', { count: action.count });
  if (action.type === 'obliterate') {
    if (!getQueueSettings(draft, queue).isPaused) return { code: 1, hasMore: false, ids: [] };
    if (!action.isForced && listInState(draft, queue, 'active').length > 0)
      return { code: 2, hasMore: false, ids: [] };
  }
  const jobs = listStates(action)
    .flatMap(state => listInState(draft, queue, state))
    .filter(job => isSelected(draft, job, action))
    .slice(0, limit);
  const ids = applyToAll(draft, jobs, action, atMs);
  const isObliterating = action.type === 'obliterate' && sharesRules(draft) && jobs.length > 0;
  const hasMore =
    jobs.length === limit || (isObliterating && listQueueJobs(draft, queue).length > 0);
  const code = action.type === 'obliterate' && !hasMore ? removeQueue(draft, queue, atMs) : 0;
  return { code, hasMore, ids };
}

/** Returns a job's position in the list of its state, as `[part, line, place]`. */
function getPosition(job: JobRecord): [number, number, number] {
  if (job.state === 'ready') return [0, getRank(job), job.sortKey];
  if (awaitsClaim(job)) return [0, job.startsAtMs, job.sortKey];
  return [1 + ownStates[getState(job)].indexOf(job.state), 0, job.sortKey];
}

/** No run has enough jobs to reach the limit on one sweep. */
export function sweep(draft: ModelDraft, { queue, action, limit, atMs, from }: Request<'sweep'>) {
  const { part = 0, line = 0, place = 0 } = from ?? {};
  const listed = listInState(draft, queue, action.state).filter(job => {
    const position = getPosition(job);
    // A line of another part does not exist, so that part starts at its beginning.
    if (position[0] === part && part > 0 && line > 0) return true;
    return (position[0] - part || position[1] - line || position[2] - place) >= 0;
  });
  const jobs = listed.filter(job => isSelected(draft, job, action)).slice(0, limit);
  const nextJob =
    jobs.length === limit ? listed[listed.indexOf(jobs.at(-1) as JobRecord) + 1] : undefined;
  const next = nextJob && getPosition(nextJob);
  return {
    count: jobs.length,
    ids: applyToAll(draft, jobs, action, atMs),
    next: next && { part: next[0], line: next[1], place: next[2] },
  };
}

function applyToAll(
  draft: ModelDraft,
  jobs: readonly JobRecord[],
  action: BulkAction,
  atMs: number,
): string[] {
  const ids = action.type === 'clean' ? jobs.map(job => getId(draft, job)) : [];
  for (const { number } of jobs) {
    const job = getJobsData(draft).jobs.get(number);
    if (job !== undefined) applyAction(draft, job, action, atMs);
  }
  return ids;
}

function applyAction(draft: ModelDraft, job: JobRecord, action: BulkAction, atMs: number): void {
  if (action.type === 'retry') retry(draft, job);
  else if (action.type === 'promote') enqueue(draft, job, 'back');
  else removeJob(draft, job, { atMs, takesParent: true });
}

function listStates(action: BulkAction): readonly BullState[] {
  switch (action.type) {
    case 'retry':
    case 'clean':
      return [action.state];
    case 'promote':
      return ['delayed'];
    case 'drain':
      return ['waiting', ...(action.includesDelayed ? (['delayed'] as const) : []), 'prioritized'];
    case 'cleaned':
      return [];
    case 'obliterate':
      return [
        'active',
        'delayed',
        'completed',
        'waiting',
        'prioritized',
        'failed',
        'waiting-children',
      ];
  }
}

function isSelected(draft: ModelDraft, job: JobRecord, action: BulkAction): boolean {
  const { finishedAtMs, processedAtMs, spec } = getFields(draft, job);
  const isOld =
    !('untilMs' in action) || (finishedAtMs || processedAtMs || spec.timestampMs) <= action.untilMs;
  if (action.type === 'retry') return isOld && !lacksPrerequisite(draft, job);
  if (action.type === 'promote') return isOld;
  const isSpared = sharesRules(draft) && isSparedByClean(draft, job);
  if (action.type === 'obliterate') return !isNeeded(draft, job) && !(isSpared && isFinished(job));
  const keepsSteps = action.type === 'drain' && draft.at.level >= featureLevels.boundedBulkActions;
  if (isSpared || mustBeNamed(draft, job) || (keepsSteps && hasSteps(draft, job))) return false;
  return isOld && !isLocked(draft, job) && (isFinished(job) || findOwner(draft, job) === undefined);
}
