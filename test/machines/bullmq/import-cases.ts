import assert from 'node:assert/strict';
import type { Imported, ImportRecord } from '../../../src/machines/bullmq/import-records.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import {
  addBullJobs,
  deduplicateBy,
  finishBullJob,
  newBullJob,
} from '../../fixtures/bullmq-operations.ts';
import type { Case } from '../../fixtures/cases.ts';
import { BullmqLog } from './bullmq-log.ts';

const queue = 'q';
const parent = { queue, id: 'parent', onFailure: 'wait' } as const;

const importedJob = (id: string, fields: Partial<Imported<'job'>> = {}): ImportRecord => ({
  type: 'job',
  id,
  job: newBullJob(undefined),
  state: 'waiting',
  dueAtMs: 0,
  attemptsMade: 0,
  startCount: 0,
  stallCount: 0,
  processedAtMs: 0,
  finishedAtMs: 0,
  processedBy: undefined,
  failedReason: undefined,
  stacktrace: undefined,
  deferredFailure: undefined,
  progress: undefined,
  result: undefined,
  logs: [],
  ...fields,
});
const awaits = (id: string): ImportRecord => ({
  type: 'link',
  parentId: parent.id,
  child: { queue, id },
  status: 'unprocessed',
  value: undefined,
});
const importRecords = (...records: ImportRecord[]): Operation => ({
  op: 'bullmq.import',
  queue,
  records,
});
const setPaused = (isPaused: boolean): Operation => ({
  op: 'bullmq.configure',
  queue,
  change: { type: 'pause', isPaused },
});

function createLog(...records: ImportRecord[]): BullmqLog {
  const log = new BullmqLog();
  log.do(setPaused(true));
  log.do(importRecords(...records));
  return log;
}

function getAbortReason(log: BullmqLog, operation: Operation): string | undefined {
  const result = log.transact({ success: [operation] });
  return result.type === 'aborted' ? result.reason : undefined;
}

export const importCases: readonly Case[] = [
  {
    title: 'an import into a queue that is not paused aborts',
    run: () => {
      const reason = getAbortReason(new BullmqLog(), importRecords(importedJob('1')));
      assert.equal(reason, 'queueNotPaused');
    },
  },
  {
    title: 'an import with invalid JSON or an oversized log aborts, and stores none of its jobs',
    run: () => {
      const log = createLog();
      const invalidFields: Partial<Imported<'job'>>[] = [
        { job: newBullJob(undefined, { data: '{' }) },
        { job: newBullJob(undefined, { options: '{]' }) },
        { progress: 'half' },
        { state: 'completed', result: '' },
        { logs: new Array(17).fill('x'.repeat(4096)) },
      ];
      for (const fields of invalidFields) {
        const operation = importRecords(importedJob('1'), importedJob('2', fields));
        assert.equal(getAbortReason(log, operation), 'invalidImport');
      }
      assert.deepEqual(log.list('waiting'), []);
    },
  },
  {
    title: 'imported jobs emit no events, and never replace a job',
    run: () => {
      const log = createLog();
      const { cursor } = log.query('bullmq.queue', { queue });
      log.do(importRecords(importedJob('1', { state: 'completed' }), importedJob('1')));
      assert.equal(log.query('bullmq.queue', { queue }).cursor, cursor);
      assert.deepEqual([log.list('completed'), log.list('waiting')], [['1'], []]);
    },
  },
  {
    title: 'an imported parent waits only for the children that can still report to it',
    run: () => {
      const job = newBullJob(undefined, { parent });
      const log = createLog(
        importedJob(parent.id, { state: 'waiting-children' }),
        importedJob('child', { job }),
        importedJob('done', { job, state: 'completed' }),
        importedJob('stranger', { state: 'failed' }),
        ...['child', 'done', 'stranger', 'missing'].map(awaits),
      );
      log.restart();
      log.do(setPaused(false));
      assert.deepEqual([log.fetch(), log.fetch()], ['child', undefined]);
      log.do(finishBullJob('child'));
      assert.equal(log.fetch(), parent.id);
    },
  },
  {
    title: 'an imported deduplication key without a time limit needs an unfinished job',
    run: () => {
      const log = createLog(
        ...(['waiting', 'completed'] as const).flatMap((id): ImportRecord[] => [
          importedJob(id, {
            state: id,
            job: newBullJob(undefined, { deduplication: deduplicateBy(id) }),
          }),
          { type: 'key', id, jobId: id, ttlMs: 0, next: undefined },
        ]),
      );
      assert.equal(log.query('bullmq.key', { queue, id: 'waiting' }).jobId, 'waiting');
      assert.equal(log.query('bullmq.key', { queue, id: 'completed' }).jobId, undefined);
    },
  },
  {
    title: 'generated IDs continue after the imported counter, which never falls',
    run: () => {
      const rest = { window: undefined, completed: undefined, failed: undefined };
      const log = createLog(
        ...[41, 7].map((lastId): ImportRecord => ({ type: 'counters', lastId, ...rest })),
      );
      log.do(addBullJobs(newBullJob(undefined)));
      assert.deepEqual(log.list('waiting'), ['42']);
    },
  },
];
