import { encodeUtf8 } from '../../../common/codec/byte-string.ts';
import type { Fetched, FetchRequest } from '../../../machines/bullmq/fetch.ts';
import type { JobRecord } from '../../../machines/jobs/job.ts';
import {
  claimJob,
  findNextJob,
  getClaimEndMs,
  getQueueAllowance,
  getRateWaitMs,
  listEligibleJobs,
  promoteDueJobs,
  stallJob,
} from '../jobs/claim.ts';
import {
  endAttempt,
  getJobsData,
  getQueueSettings,
  isReadyOrClaimed,
  listDelayedJobs,
  putJob,
  transitionJob,
  undoAttempt,
  withDetails,
} from '../jobs/data.ts';
import type { ModelDraft } from '../model-draft.ts';
import {
  countClaim,
  emit,
  findJob,
  findWindow,
  getBullmqData,
  getId,
  getQueue,
  isLocked,
  isSame,
  listInState,
  listLinks,
  listQueueJobs,
  putQueue,
  type Request,
  toView,
  withFields,
} from './data.ts';
import { followJobs } from './follow.ts';
import { delayJob, enqueue } from './lifecycle.ts';

/* The reference model of the operations of BullMQ's workers. */

export function fetchJob(
  draft: ModelDraft,
  queue: string,
  request: FetchRequest,
  atMs: number,
): Fetched {
  promoteDueJobs(draft, queue, atMs);
  const { isPaused, rate = request.limiter } = getQueueSettings(draft, queue);
  const window = findWindow(draft, queue);
  const isLimited = rate !== undefined && window !== undefined && window.count >= rate.count;
  const job = isLimited ? undefined : findNextJob(draft, queue, getQueueAllowance(draft, queue));
  if (job !== undefined) {
    if (rate !== undefined && job.bull?.deferredFailure === undefined)
      countClaim(draft, queue, rate.perMs);
    return lockJob(draft, job, request, atMs);
  }
  followJobs(draft, atMs);
  const ownWaitMs = listEligibleJobs(draft, queue).length > 0 ? getRateWaitMs(draft, queue) : 0;
  const waitMs = isLimited ? window.endsAtMs - draft.at.nowMs : ownWaitMs;
  const [delayedJob] = waitMs > 0 ? [] : listDelayedJobs(draft, queue);
  const hasReadyJob = listQueueJobs(draft, queue).some(({ state }) => state === 'ready');
  return {
    id: undefined,
    job: undefined,
    waitMs,
    dueAtMs: delayedJob?.startsAtMs ?? 0,
    blockedBy: isPaused ? 'pause' : hasReadyJob ? 'limit' : undefined,
    cursor: getBullmqData(draft).events.length,
  };
}

function lockJob(draft: ModelDraft, job: JobRecord, request: FetchRequest, atMs: number): Fetched {
  const { token, stallsMax, graceMs, worker, lockMs, name = job.bull?.processedBy } = request;
  const lock = { token, stallsMax, graceMs };
  const locked = withFields(draft, job, { lock, processedAtMs: atMs, processedBy: name });
  claimJob(draft, locked, { id: `bullmq-${job.number}`, worker, leaseMs: lockMs });
  followJobs(draft, atMs);
  const view = toView(draft, getJobsData(draft).jobs.get(job.number) ?? locked);
  return {
    id: view.bull.spec.id,
    // Generated jobs are either far below the limit on a result or above it.
    job: job.payload.length > 32 * 1024 ? undefined : view,
    waitMs: 0,
    dueAtMs: 0,
    blockedBy: undefined,
    cursor: getBullmqData(draft).events.length,
  };
}

export function extend(draft: ModelDraft, { queue, locks, lockMs }: Request<'extend'>) {
  const lost = locks.flatMap(({ id, token }, index) => {
    const job = findJob(draft, { queue, id });
    if (!job?.run.claim || !isLocked(draft, job) || job.bull?.lock?.token !== token) return index;
    const claim = { ...job.run.claim, leaseMs: lockMs, leaseEndsAtMs: draft.at.nowMs + lockMs };
    putJob(draft, { ...job, dueAtMs: getClaimEndMs(job, claim), run: { ...job.run, claim } });
    return [];
  });
  return { lost };
}

export function recover(draft: ModelDraft, { queue, stallsMax }: Request<'recover'>) {
  const stalledJobs = listInState(draft, queue, 'active').filter(
    ({ bull, run }) =>
      bull?.lock !== undefined && (run.claim?.leaseEndsAtMs ?? 0) <= draft.at.nowMs,
  );
  for (const job of stalledJobs.toReversed()) stallJob(draft, job, stallsMax);
  return { ids: stalledJobs.map(job => getId(draft, job)) };
}

export function move(draft: ModelDraft, request: Request<'move'>) {
  const { queue, to, next, atMs } = request;
  const job = findJob(draft, request);
  const code = job === undefined ? -1 : checkMove(draft, job, request);
  if (job === undefined || code !== 0) return { code, windowMs: 0, fetched: undefined };
  const isFinal = to.type === 'completed' || to.type === 'failed';
  moveJob(draft, job, request);
  followJobs(draft, atMs, isFinal ? to.retention : undefined);
  const fetched = next && fetchJob(draft, queue, next, atMs);
  if (isFinal && to.metricPoints > 0) countFinish(draft, request, to.type, to.metricPoints);
  const hasWork = listQueueJobs(draft, queue).some(isReadyOrClaimed);
  if (isFinal && !hasWork && !fetched?.dueAtMs && !fetched?.waitMs) emit(draft, queue, 'drained');
  const window = findWindow(draft, queue);
  return { code, windowMs: window ? window.endsAtMs - draft.at.nowMs : 0, fetched };
}

/** Returns BullMQ's code for the reason that forbids the move, or 0. */
function checkMove(draft: ModelDraft, job: JobRecord, { to, token }: Request<'move'>): number {
  const openLinks = listLinks(draft, job.number, 'unprocessed');
  const hasFailedChild = listLinks(draft, job.number, 'failed').length > 0;
  if (to.type === 'completed' && openLinks.length > 0) return -4;
  if (hasFailedChild && (to.type === 'completed' || to.type === 'children')) return -9;
  if (to.type === 'children' && !openLinks.some(link => isSame(link, to.child ?? link))) return 1;
  if (token === '0') return job.state === 'claimed' ? 0 : -3;
  if (!isLocked(draft, job)) return -2;
  return job.bull?.lock?.token === token ? 0 : -6;
}

function moveJob(draft: ModelDraft, held: JobRecord, { to, failure, atMs }: Request<'move'>): void {
  let job = held;
  if (failure !== undefined) {
    const { stacktrace = job.bull?.stacktrace, details = '' } = failure;
    job = withDetails(withFields(draft, job, { stacktrace }), encodeUtf8(details));
  }
  const failedRun = endAttempt(draft, job, 'failed', failure && encodeUtf8(failure.reason));
  if (to.type === 'completed' || to.type === 'failed')
    job = withFields(draft, job, { finishedAtMs: atMs || 1 });
  if (to.type === 'completed') {
    const run = { ...endAttempt(draft, job, 'done'), result: encodeUtf8(to.result) };
    transitionJob(draft, job, { state: 'done', run });
  } else if (to.type === 'failed') transitionJob(draft, job, { state: 'dead', run: failedRun });
  else if (to.type === 'delayed') {
    const changes = failure
      ? ({ state: 'failed', run: failedRun } as const)
      : { run: undoAttempt(job) };
    delayJob(draft, job, { atMs, delayMs: to.delayMs }, changes);
  } else if (to.type === 'retried') {
    promoteDueJobs(draft, job.queue, atMs);
    enqueue(draft, job, to.isLifo ? 'lifo' : 'back', failedRun);
  } else if (to.type === 'waiting') enqueue(draft, job, 'front', undoAttempt(job));
  else
    transitionJob(draft, job, {
      state: 'blocked',
      sortKey: draft.nextToken(),
      run: undoAttempt(job),
    });
}

/** Counts a finished job. Each minute that has begun since the last point adds a point. */
function countFinish(
  draft: ModelDraft,
  { queue, atMs }: Request<'move'>,
  kind: 'completed' | 'failed',
  pointsMax: number,
): void {
  let metrics = getQueue(draft, queue)[kind] ?? {
    count: 0,
    lastAtMs: atMs,
    lastCount: 0,
    points: [],
  };
  const { count, lastAtMs, lastCount } = metrics;
  const minutes = Math.floor(atMs / 60_000) - Math.floor(lastAtMs / 60_000);
  if (minutes > 0) {
    const zeros = Array.from({ length: Math.min(minutes, pointsMax) - 1 }, () => 0);
    const points = [...zeros, count - lastCount, ...metrics.points].slice(0, pointsMax);
    metrics = { count, lastAtMs: atMs, lastCount: count, points };
  }
  putQueue(draft, queue, { [kind]: { ...metrics, count: count + 1 } });
}
