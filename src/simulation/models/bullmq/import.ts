import { encodeUtf8 } from '../../../common/codec/byte-string.ts';
import type { Imported } from '../../../machines/bullmq/import-records.ts';
import type { Metrics } from '../../../machines/bullmq/records.ts';
import type { JobRecord, JobState } from '../../../machines/jobs/job.ts';
import { getJobsData, getQueueSettings, isFinished, type JobsData, putJob } from '../jobs/data.ts';
import type { ModelDraft } from '../model-draft.ts';
import {
  changeData,
  findJob,
  getBullmqData,
  getQueue,
  isSame,
  putKey,
  putLink,
  putQueue,
  type Request,
  withFields,
  without,
} from './data.ts';
import { insertJob, requireRoom } from './lifecycle.ts';

export function importRecords(draft: ModelDraft, { queue, records }: Request<'import'>) {
  draft.require(getQueueSettings(draft, queue).isPaused === true, 'queueNotPaused');
  putQueue(draft, queue);
  for (const record of records) {
    if (record.type === 'job') importJob(draft, queue, record);
    else if (record.type === 'link') importLink(draft, queue, record);
    else if (record.type === 'key') importKey(draft, queue, record);
    else if (record.type === 'counters') importCounters(draft, queue, record);
    else {
      const { type: _, job, ...fields } = record;
      const scheduler = { ...fields, queue, job: { ...job, queue } };
      const others = without(getBullmqData(draft).schedulers, scheduler);
      changeData(draft, { schedulers: [...others, scheduler] });
    }
  }
  // An imported job has no consequences.
  draft.change<JobsData>('jobs', { changes: [] });
  return {};
}

function importJob(draft: ModelDraft, queue: string, record: Imported<'job'>): void {
  const { type: _, id, job: request, state: bullState, dueAtMs, logs, ...history } = record;
  const { attemptsMade: attempt, progress, result, finishedAtMs, ...fields } = history;
  if (findJob(draft, { queue, id }) !== undefined) return;
  const states: Readonly<Record<typeof bullState, JobState>> = {
    waiting: 'ready',
    delayed: attempt === 0 ? 'scheduled' : 'failed',
    'waiting-children': 'blocked',
    completed: 'done',
    failed: 'dead',
  };
  const state = states[bullState];
  const hasEnded = state === 'done' || state === 'dead';
  if (!hasEnded) requireRoom(draft, queue);
  insertJob(draft, { ...request, queue, isLifo: false }, id);
  const job = findJob(draft, { queue, id }) as JobRecord;
  const failure = {
    token: job.number,
    worker: 'bullmq',
    startedAtMs: fields.processedAtMs,
    endedAtMs: finishedAtMs,
    end: 'failed',
    error: encodeUtf8(fields.failedReason ?? ''),
  } as const;
  putJob(draft, {
    ...withFields(draft, job, { ...fields, finishedAtMs: hasEnded ? finishedAtMs || 1 : 0 }),
    state,
    startsAtMs: bullState === 'delayed' ? dueAtMs || 1 : 0,
    run: {
      ...job.run,
      attempt,
      progress: progress === undefined ? undefined : encodeUtf8(progress),
      ...(state === 'done' && { result: encodeUtf8(result ?? 'null') }),
      ...(state === 'dead' && { token: job.number, attempts: [failure] }),
    },
  });
  if (logs.length === 0) return;
  const lines = logs.map(line => ({ atMs: draft.at.wallMs, attempt, text: encodeUtf8(line) }));
  draft.change<JobsData>('jobs', { logs: new Map(getJobsData(draft).logs).set(job.number, lines) });
}

function importLink(draft: ModelDraft, queue: string, link: Imported<'link'>): void {
  const ref = { queue, id: link.parentId };
  const parent = findJob(draft, ref);
  if (parent === undefined) return;
  if (link.status === 'unprocessed') {
    const { state, bull } = findJob(draft, link.child) ?? {};
    if (state === 'done' || !bull?.spec.parent || !isSame(bull.spec.parent, ref)) return;
  }
  putLink(draft, parent, link.child, link);
}

function importKey(draft: ModelDraft, queue: string, record: Imported<'key'>): void {
  const { id, jobId, ttlMs, next } = record;
  const holder = findJob(draft, { queue, id: jobId });
  const isHeld = holder?.bull?.spec.deduplicationId === id && !isFinished(holder);
  if (ttlMs === 0 && !isHeld) return;
  const endsAtMs = ttlMs && draft.at.nowMs + ttlMs;
  putKey(draft, { queue, id, jobId, endsAtMs, next: next && { ...next, queue } });
}

function importCounters(draft: ModelDraft, queue: string, record: Imported<'counters'>): void {
  const { lastId, window } = record;
  const [completed, failed] = [record.completed, record.failed].map(
    (metrics): Metrics | undefined =>
      metrics && { ...metrics, lastCount: Math.min(metrics.count, metrics.lastCount) },
  );
  putQueue(draft, queue, {
    lastId: Math.max(lastId, getQueue(draft, queue).lastId),
    window: window && { count: window.count, endsAtMs: draft.at.nowMs + window.remainingMs },
    completed,
    failed,
  });
}
