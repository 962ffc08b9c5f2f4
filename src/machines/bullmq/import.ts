import { unreachable } from '../../common/assert.ts';
import { encodeUtf8 } from '../../common/codec/byte-string.ts';
import { list } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { createRowCounter } from '../../common/steps.ts';
import { quoteToken } from '../../common/tokenize.ts';
import type { Draft } from '../contract/draft.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { needs } from '../contract/permission.ts';
import { refused } from '../contract/when-full.ts';
import { checkCapacity, checkJobLimit } from '../jobs/add.ts';
import { getQueueSettings } from '../jobs/configure.ts';
import { isTerminal, queueNameCodec } from '../jobs/job.ts';
import { needsQueues } from '../jobs/permissions.ts';
import { jobsSlot, replaceJob } from '../jobs/state.ts';
import { isSameJob, setLink } from './children.ts';
import { findHolder, putKey } from './deduplication.ts';
import { followedOperation } from './follow.ts';
import {
  createImportedJob,
  findEmbeddedJob,
  findInvalidField,
  type Imported,
  type ImportRecord,
  importRecordCodec,
} from './import-records.ts';
import { getJob } from './job-view.ts';
import { takeOrigin } from './placement.ts';
import { getProgress } from './progress.ts';
import type { Metrics } from './records.ts';
import {
  bullmqSlot,
  changeQueue,
  changeState,
  ensureQueue,
  getQueueRecord,
  toRefKey,
} from './state.ts';

/** Maximum number of records in one `bullmq.import` operation. */
export const importedRecordsMax = 500;

/**
 * Stores parts of a queue as they are in another backend. It emits none of BullMQ's events, applies
 * no retention and releases no parent, because the other backend has done so.
 *
 * The queue must be paused, or a worker could finish a child before its parent's link exists. A
 * record that contradicts the stored jobs is skipped; the importer finds that when it reads back.
 */
export const importOperation = followedOperation({
  code: 15,
  since: featureLevels.bullmqImport,
  input: { queue: queueNameCodec, records: list(importRecordCodec, { max: importedRecordsMax }) },
  output: {},
  permission: ({ queue, records }) =>
    needs.all([
      needs.queue('manage', queue),
      needsQueues('submit', [queue, ...records.flatMap(listRelatedQueues)]),
    ]),
  proposedBy: 'client',
  isAudited: false,
  whenFull: refused,
  resultBytes: noResultBytes,
  cost: ({ records }) => records.reduce((sum, record) => sum + countRows(record), 0),
  *apply(draft, { queue, records }) {
    draft.require(
      getQueueSettings(draft.get(jobsSlot), queue)?.isPaused === true,
      'queueNotPaused',
    );
    ensureQueue(draft, queue);
    const isStepOver = createRowCounter();
    for (const record of records) {
      draft.require((yield* findInvalidField(record)) === undefined, 'invalidImport');
      storeRecord(draft, queue, record);
      checkCapacity(draft);
      if (isStepOver(countRows(record))) yield;
    }
    return {};
  },
  text: ({ queue, records }) => `BULLMQ IMPORT ${quoteToken(queue)} ${records.length}`,
});

/** As in `bullmq.add`, a flow needs a grant on the queues of both its ends. */
function listRelatedQueues(record: ImportRecord): string[] {
  const relative = record.type === 'link' ? record.child : findEmbeddedJob(record)?.parent;
  return relative === undefined ? [] : [relative.queue];
}

/** Checking this much JSON, or storing this many log lines, costs about as much as a job. */
const jsonPerRow = 1024;
const linesPerRow = 20;

function countRows(record: ImportRecord): number {
  const { data = '', options = '' } = findEmbeddedJob(record) ?? {};
  const { result = '', logs = [] } = record.type === 'job' ? record : {};
  const jsonLength = data.length + options.length + result.length;
  return 1 + Math.floor(jsonLength / jsonPerRow + logs.length / linesPerRow);
}

function storeRecord(draft: Draft, queue: string, record: ImportRecord): void {
  switch (record.type) {
    case 'job':
      storeJob(draft, queue, record);
      break;
    case 'link':
      storeLink(draft, queue, record);
      break;
    case 'key':
      storeKey(draft, queue, record);
      break;
    case 'scheduler':
      storeScheduler(draft, queue, record);
      break;
    case 'counters':
      storeCounters(draft, queue, record);
      break;
    default:
      unreachable(record);
  }
}

function storeJob(draft: Draft, queue: string, record: Imported<'job'>): void {
  if (getJob(draft, { queue, id: record.id }) !== undefined) return;
  const job = createImportedJob(queue, record, takeOrigin(draft, queue, record.id));
  if (!isTerminal(job)) checkJobLimit(draft.get(jobsSlot), queue);
  replaceJob(draft, undefined, job);
  // Listeners would otherwise act again on a job that completed long ago.
  getProgress(draft).changeCount += 1;
  if (record.logs.length === 0) return;
  const state = draft.get(jobsSlot);
  const [atMs, attempt] = [draft.at.wallMs, record.attemptsMade];
  const lines = record.logs.map(line => ({ atMs, attempt, text: encodeUtf8(line) }));
  const logs = state.logs.with(String(job.number), { job: job.number, lines, dropped: 0 });
  draft.set(jobsSlot, { ...state, logs });
}

function storeLink(draft: Draft, queue: string, link: Imported<'link'>): void {
  const ref = { queue, id: link.parentId };
  const [parent, child] = [getJob(draft, ref), getJob(draft, link.child)];
  const childsParent = child?.state === 'done' ? undefined : child?.bull?.spec.parent;
  const willReport = childsParent !== undefined && isSameJob(childsParent, ref);
  if (parent !== undefined && (link.status !== 'unprocessed' || willReport))
    setLink(draft, parent, link.child, link);
}

function storeKey(draft: Draft, queue: string, { id, jobId, ttlMs, next }: Imported<'key'>): void {
  const endsAtMs = ttlMs === 0 ? 0 : draft.at.nowMs + ttlMs;
  const key = { queue, id, jobId, endsAtMs, next: next && { ...next, queue } };
  const holder = findHolder(draft, key);
  // Nothing would ever free a key that has neither a time limit nor an unfinished job.
  if (ttlMs > 0 || (holder !== undefined && !isTerminal(holder))) putKey(draft, key);
}

function storeScheduler(draft: Draft, queue: string, record: Imported<'scheduler'>): void {
  const { id, timing, templateOptions, nextAtMs, iteration } = record;
  const job = { ...record.job, queue };
  const scheduler = { queue, id, timing, templateOptions, job, nextAtMs, iteration };
  const { schedulers } = draft.get(bullmqSlot);
  changeState(draft, { schedulers: schedulers.with(toRefKey(scheduler), scheduler) });
}

function storeCounters(draft: Draft, queue: string, record: Imported<'counters'>): void {
  const { window, completed, failed } = record;
  changeQueue(draft, queue, {
    lastId: Math.max(record.lastId, getQueueRecord(draft.get(bullmqSlot), queue).lastId),
    window: window && { endsAtMs: draft.at.nowMs + window.remainingMs, count: window.count },
    completed: completed && toMetrics(completed),
    failed: failed && toMetrics(failed),
  });
}

/** The next point is the difference of the two counts, which must not be negative. */
const toMetrics = (metrics: Metrics): Metrics => ({
  ...metrics,
  lastCount: Math.min(metrics.lastCount, metrics.count),
});
