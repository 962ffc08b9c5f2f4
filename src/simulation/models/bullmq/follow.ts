import { decodeUtf8, truncateUtf8 } from '../../../common/codec/byte-string.ts';
import type { JobRef } from '../../../machines/bullmq/state.ts';
import type { BullRetention } from '../../../machines/jobs/bull/bull-fields.ts';
import type { JobChange } from '../../../machines/jobs/events/events.ts';
import type { JobRecord } from '../../../machines/jobs/job.ts';
import {
  getJobsData,
  getQueueSettings,
  holdsGroup,
  isFinished,
  isNeededForRetry,
  type JobsData,
  putJob,
  rememberId,
  sharesRules,
  sortInQueueOrder,
} from '../jobs/data.ts';
import type { ModelDraft } from '../model-draft.ts';
import {
  changeData,
  countClaim,
  dropKey,
  emit,
  findJob,
  findOwner,
  findQueue,
  getBullmqData,
  getFields,
  getId,
  getResult,
  getState,
  listQueueJobs,
  putLink,
  withFields,
  without,
} from './data.ts';
import {
  emitRemoval,
  enqueue,
  findFamily,
  findHeldKey,
  insertJob,
  isNeeded,
  releaseIfDone,
  releaseParent,
  removeJob,
  removeReferences,
  takeKey,
} from './lifecycle.ts';

export const settingsEvent = 'gossip-raft:settings';

/**
 * Draws BullMQ's consequences from the pending changes to jobs and settings. `atMs` is the time of
 * the BullMQ client that caused them, and `retention` that of its worker.
 */
export function followJobs(
  draft: ModelDraft,
  atMs = draft.at.wallMs,
  retention?: BullRetention,
): void {
  followSettings(draft);
  for (;;) {
    const [change, ...changes] = getJobsData(draft).changes;
    if (change === undefined) return;
    const hasQueues = getBullmqData(draft).queues.length > 0;
    draft.change<JobsData>('jobs', { changes: hasQueues ? changes : [] });
    const { queue = '' } = change.after ?? change.before ?? {};
    if (findQueue(draft, queue) !== undefined) followChange(draft, change, atMs, retention);
  }
}

function followChange(
  draft: ModelDraft,
  change: JobChange,
  atMs: number,
  retention: BullRetention | undefined,
): void {
  const { before, after } = change;
  if (after !== undefined) emitChange(draft, change, after);
  if (before === undefined || before.state === after?.state) return;
  if (after === undefined) followRemoval(draft, before, atMs);
  else {
    followTransition(draft, before, after);
    if (isFinished(after)) followFinish(draft, after, atMs, retention);
  }
}

function followSettings(draft: ModelDraft): void {
  const { queues: current } = getJobsData(draft);
  const { followedSettings, queues } = getBullmqData(draft);
  if (current === followedSettings) return;
  changeData(draft, { followedSettings: current });
  const names = queues.map(record => record.queue).sort((a, b) => (a < b ? -1 : 1));
  // The queues that no longer have settings come last.
  for (const queue of names.sort((a, b) => Number(current.has(b)) - Number(current.has(a)))) {
    const [before, after] = [followedSettings, current].map(all => all.get(queue)?.settings);
    if (before === after) continue;
    const pauseEvent = after?.isPaused ? 'paused' : 'resumed';
    emit(draft, queue, !before?.isPaused === !after?.isPaused ? settingsEvent : pauseEvent);
  }
}

function emitChange(draft: ModelDraft, { before, progress }: JobChange, job: JobRecord): void {
  const jobId = getId(draft, job);
  const send = (event: string, details = {}): void =>
    emit(draft, job.queue, event, { jobId, ...details });
  const { spec, failedReason = '', stallCount } = getFields(draft, job);
  if (before === undefined) send('added', { name: spec.name });
  if (progress !== undefined) send('progress', { data: decodeUtf8(progress) });
  if (before?.state === job.state && before.startsAtMs === job.startsAtMs) return;
  const prev = before && getState(before);
  const { nowMs, wallMs } = draft.at;
  switch (getState(job)) {
    case 'active':
      send('active', { prev: 'waiting' });
      break;
    case 'waiting-children':
      send('waiting-children', { prev });
      break;
    case 'completed':
      send('completed', { returnvalue: getResult(job), prev });
      break;
    case 'delayed':
      send('delayed', { delay: job.startsAtMs || wallMs + job.dueAtMs - nowMs });
      break;
    case 'failed':
      send('failed', { failedReason, prev });
      if (job.run.attempt >= spec.attempts)
        send('retries-exhausted', { attemptsMade: job.run.attempt });
      break;
    default:
      send('waiting', { prev });
      if (stallCount > (before?.bull?.stallCount ?? 0)) send('stalled');
  }
}

function followRemoval(draft: ModelDraft, job: JobRecord, atMs: number): void {
  if (!isFinished(job)) {
    emitRemoval(draft, job);
    markUnattended(draft, job);
  }
  removeReferences(draft, job, { atMs, keepsKey: isFinished(job) });
}

function followTransition(draft: ModelDraft, before: JobRecord, after: JobRecord): void {
  const family = isFinished(before) ? findFamily(draft, after) : undefined;
  if (family !== undefined) putLink(draft, family.parent, family.link, { status: 'unprocessed' });
  const isOwnClaim = after.state === 'claimed' && after.bull?.lock === undefined;
  const { rate } = getQueueSettings(draft, after.queue);
  if (isOwnClaim && rate !== undefined) countClaim(draft, after.queue, rate.perMs);
  if (isOwnClaim || (isFinished(after) && before.state !== 'claimed')) markUnattended(draft, after);
}

/** Leaves the next job of this job's scheduler to the leader. */
function markUnattended(draft: ModelDraft, job: JobRecord): void {
  const owner = findOwner(draft, job);
  if (owner === undefined) return;
  const others = without(getBullmqData(draft).unattended, owner);
  changeData(draft, { unattended: [...others, { queue: owner.queue, id: owner.id }] });
}

function followFinish(
  draft: ModelDraft,
  job: JobRecord,
  atMs: number,
  workerRetention: BullRetention | undefined,
): void {
  const key = findHeldKey(draft, job);
  if (key?.endsAtMs === 0) {
    dropKey(draft, key);
    const { next } = key;
    if (next?.id !== undefined && !findJob(draft, { queue: job.queue, id: next.id })) {
      takeKey(draft, next, next.id);
      insertJob(draft, { ...next, timestampMs: atMs }, next.id);
    }
  }
  reportToParent(draft, job, atMs);
  const retention =
    workerRetention ?? job.bull?.spec[job.state === 'done' ? 'keepCompleted' : 'keepFailed'];
  const current = getJobsData(draft).jobs.get(job.number);
  if (retention !== undefined && current?.sortKey === job.sortKey)
    applyRetention(draft, current, retention, atMs);
}

function reportToParent(draft: ModelDraft, job: JobRecord, atMs: number): void {
  const family = findFamily(draft, job);
  if (family?.link.status !== 'unprocessed') return;
  const { parent, link } = family;
  const outcome = job.state === 'done' ? 'done' : job.bull?.spec.parent?.onFailure;
  if (outcome === 'done')
    putLink(draft, parent, link, { status: 'processed', value: getResult(job) });
  if (outcome === 'drop') putLink(draft, parent, link);
  if (outcome === 'continue' || outcome === 'ignore')
    putLink(draft, parent, link, { status: 'ignored', value: job.bull?.failedReason ?? '' });
  if (outcome === 'fail') failParent(draft, parent, link, atMs);
  else if (outcome === 'continue') releaseParent(draft, parent, atMs);
  else releaseIfDone(draft, parent, atMs);
}

/** Makes the parent fail at its next claim, without waiting for a delay or other children. */
function failParent(draft: ModelDraft, parent: JobRecord, child: JobRef, atMs: number): void {
  putLink(draft, parent, child, { status: 'failed' });
  if (getState(parent) === 'failed') return;
  const key = `${child.queue.includes(':') ? '' : 'bull:'}${child.queue}:${child.id}`;
  const deferredFailure = truncateUtf8(`child ${key} failed`, 4096);
  const failing = withFields(draft, parent, { deferredFailure });
  putJob(draft, failing);
  if (getState(parent) === 'delayed') enqueue(draft, failing, 'lifo');
  else releaseParent(draft, failing, atMs);
}

/** Removes the jobs, up to this one, that are too many or too old. Up to eight needed ones go last. */
function applyRetention(
  draft: ModelDraft,
  job: JobRecord,
  { count = Number.POSITIVE_INFINITY, ageMs, limit = 1000 }: BullRetention,
  atMs: number,
): void {
  const finishedJobs = sortInQueueOrder(
    listQueueJobs(draft, job.queue).filter(({ state }) => state === job.state),
  );
  const candidates = count === 0 ? [job] : finishedJobs.slice(0, finishedJobs.indexOf(job) + 1);
  const { finishedAtMs } = getFields(draft, job);
  const skipsMax = count !== 0 && sharesRules(draft) ? 8 : 0;
  let skipCount = 0;
  for (const [index, { number }] of candidates.entries()) {
    const other = getJobsData(draft).jobs.get(number) as JobRecord;
    const age = finishedAtMs - getFields(draft, other).finishedAtMs;
    const isOld = ageMs !== undefined && age >= ageMs && index < limit;
    if (finishedJobs.length - index + skipCount <= count && !isOld) return;
    if (tryEvict(draft, other, atMs)) continue;
    if (skipCount === skipsMax || holdsGroup(draft, other)) return;
    putJob(draft, { ...other, sortKey: draft.nextToken() });
    skipCount += 1;
  }
}

function tryEvict(draft: ModelDraft, job: JobRecord, atMs: number): boolean {
  const isKept = sharesRules(draft) && (holdsGroup(draft, job) || isNeededForRetry(draft, job));
  if (isKept || isNeeded(draft, job)) return false;
  removeJob(draft, job, { atMs, keepsKey: true });
  if (sharesRules(draft)) rememberId(draft, job);
  return true;
}
