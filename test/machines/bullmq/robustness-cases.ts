import assert from 'node:assert/strict';
import type { ByteString } from '../../../src/common/codec/byte-string.ts';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import {
  retainedEventCount,
  retainedEventLength,
} from '../../../src/machines/bullmq/event-stream.ts';
import type { BullmqState } from '../../../src/machines/bullmq/state.ts';
import { QueryRefused } from '../../../src/machines/contract/machine.ts';
import {
  payloadMaxBytes,
  progressMaxBytes,
  resultMaxBytes,
} from '../../../src/machines/jobs/job.ts';
import { captureBackup } from '../../../src/machines/runtime/encoding/snapshot-records.ts';
import { changesAfter, getWatchCursor } from '../../../src/machines/runtime/query.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import {
  createRestoredState,
  restoreBaseIndex,
} from '../../../src/machines/runtime/restored-state.ts';
import {
  addBullJobs,
  deduplicateBy,
  finishBullJob,
  newBullJob,
  removeBullJob,
  scheduleBullJob,
} from '../../fixtures/bullmq-operations.ts';
import type { Case } from '../../fixtures/cases.ts';
import { addJob, claimJobs } from '../../fixtures/state-fillers.ts';
import { followerContext } from '../machine-harness.ts';
import { restoreState, serializeState } from '../runtime/log-harness.ts';
import { BullmqLog } from './bullmq-log.ts';

/* Unusual inputs that random operations do not reach, and the runtime's features. */

const childOf = (id: string) => ({ parent: { queue: 'q', id, onFailure: 'fail' } }) as const;
const invalidBytes = (length: number) => '\xff'.repeat(length) as ByteString;
const publish = (text: string): Operation => ({
  op: 'bullmq.configure',
  queue: 'q',
  change: { type: 'publish', fields: ['event', text] },
});
const getStream = ({ state }: BullmqLog) => (state.states['bullmq'] as BullmqState).stream;

const isForgotten = (
  { state }: BullmqLog,
  cursor: number,
  queue: string | undefined = 'q',
): boolean => {
  try {
    changesAfter(
      state.states,
      'bullmq',
      { cursor, maxBytes: 1 },
      { queue: queue || undefined },
      followerContext,
    );
    return false;
  } catch (error) {
    return error instanceof QueryRefused && error.reason === 'forgotten';
  }
};

const inputCases: readonly Case[] = [
  {
    title: "jobs that are their own or each other's parents can be failed and removed",
    run: () => {
      for (const ids of [['a'], ['a', 'b'], ['a', 'b', 'c']]) {
        const links = ids.map((id, index) => newBullJob(id, childOf(ids.at(index - 1) ?? '')));
        const cycle = addBullJobs(
          ...ids.map(id => newBullJob(id, { hasChildren: true })),
          ...links,
        );
        const log = new BullmqLog();
        log.do(cycle, removeBullJob('a', 'flow'));
        assert.equal(log.table.size, 0);
        log.do(cycle, { op: 'jobs.steer', action: 'cancel', ids: ['q:a'] });
        for (const id of ids) log.do(claimJobs(id, 1));
        assert.equal(log.list('failed').length, ids.length);
        log.restart();
      }
    },
  },
  {
    title: 'a flow that is 10,000 jobs deep is drained without recursion',
    run: () => {
      const log = new BullmqLog();
      const jobs = Array.from({ length: 10_000 }, (_, depth) =>
        newBullJob(`n${depth}`, {
          hasChildren: depth < 9999,
          ...(depth > 0 && childOf(`n${depth - 1}`)),
        }),
      );
      for (let start = 0; start < jobs.length; start += 1000)
        log.do(addBullJobs(...jobs.slice(start, start + 1000)));
      const action = { type: 'drain', includesDelayed: false } as const;
      log.do({ op: 'bullmq.steerMany', queue: 'q', atMs: 0, action, limit: 1 });
      assert.equal(log.table.size, 0);
    },
  },
  {
    title:
      'the ID that BullMQ derives for a job of our own API stays short, whichever IDs are taken',
    run: () => {
      const log = new BullmqLog();
      const ids = Array.from({ length: 200 }, (_, count) => `a${'#202'.repeat(count)}`);
      log.do(addBullJobs(...[...ids, 'b'].map(id => newBullJob(id, { delayMs: 1 }))), addJob('a'));
      assert.deepEqual(log.list('waiting'), ['a#203']);
      assert.equal(log.fetch(), 'a#203');
    },
  },
  {
    title:
      'the largest payload, progress and result of invalid UTF-8 still fit into results and snapshots',
    run: () => {
      const log = new BullmqLog();
      log.do(
        addJob('a', { payload: invalidBytes(payloadMaxBytes) }),
        claimJobs('claim', 1),
        publish(''),
      );
      const claim = { id: 'a', token: log.table.find('a')?.run.token ?? 0 };
      log.do({
        op: 'jobs.settle',
        words: [
          { type: 'heartbeat', ...claim, progress: invalidBytes(progressMaxBytes) },
          { type: 'complete', ...claim, result: invalidBytes(resultMaxBytes) },
        ],
      });
      log.restart();
      assert.equal(log.query('bullmq.job', { queue: 'q', id: 'a' }).found?.state, 'completed');
    },
  },
  {
    title: 'a scheduler stops at the largest job count',
    run: () => {
      const log = new BullmqLog();
      const job = newBullJob(undefined, { scheduler: { id: 's', count: Number.MAX_SAFE_INTEGER } });
      log.do({ ...scheduleBullJob('s'), job } as Operation, {
        op: 'jobs.steer',
        action: 'cancel',
        ids: ['q:repeat:s:2000'],
      });
      log.tick([{ op: 'bullmq.resume', queue: 'q', id: 's', lastAtMs: 2000, nextAtMs: undefined }]);
      log.restart();
      assert.deepEqual(log.list('delayed'), []);
    },
  },
];

const runtimeCases: readonly Case[] = [
  {
    title:
      'the event stream drops its oldest events at either limit, and a restored replica does the same',
    run: () => {
      for (const [text, batchSize, keptCount] of [
        ['x', 1000, retainedEventCount],
        ['x'.repeat(2 ** 16 - 'event'.length), 1, retainedEventLength / 2 ** 16],
      ] as const) {
        const logs = [new BullmqLog(), new BullmqLog()] as const;
        const batch = Array.from({ length: batchSize }, () => publish(text));
        for (const log of logs) {
          for (let count = 0; count < 1.25 * keptCount; count += batchSize) log.do(...batch);
          assert.ok(!isForgotten(log, 0));
          if (log === logs[0]) log.restart();
          log.do(publish(text));
          assert.equal(getStream(log).events.length, keptCount);
          // The feed of all queues has no archive.
          assert.deepEqual([isForgotten(log, 0, ''), isForgotten(log, 0)], [true, false]);
        }
        assert.ok(serializeState(logs[0].state) === serializeState(logs[1].state));
      }
    },
  },
  {
    title: "erase removes a removed job's result from the event stream, which then continues",
    run: () => {
      const log = new BullmqLog();
      log.do(addBullJobs(newBullJob('a', { data: '"a secret"' })));
      log.fetch();
      log.do(finishBullJob('a', { result: '"a secret"' }), removeBullJob('a'));
      const cursor = getWatchCursor(log.state.states, 'bullmq');
      assert.ok(serializeState(log.state).includes('a secret'));
      log.run({ type: 'erase' });
      assert.ok(!serializeState(log.state).includes('a secret'));
      log.restart();
      assert.equal(getWatchCursor(log.state.states, 'bullmq'), cursor);
      assert.deepEqual([isForgotten(log, cursor - 1), isForgotten(log, cursor)], [true, false]);
    },
  },
  {
    title:
      'a cluster restored from a backup keeps flows, keys and schedulers, and reissues no job ID or event cursor',
    run: () => {
      const log = new BullmqLog();
      const deduplication = deduplicateBy('key');
      log.do(
        scheduleBullJob('s'),
        addBullJobs(
          newBullJob('parent', { hasChildren: true }),
          newBullJob('a', { ...childOf('parent'), deduplication }),
        ),
      );
      const cursor = getWatchCursor(log.state.states, 'bullmq');
      const baseIndex = restoreBaseIndex(log.state.appliedIndex);
      log.state = createRestoredState(restoreState(captureBackup(log.state), log.state), baseIndex);
      log.restart();
      log.open();
      const floor = log.state.token;
      assert.ok(floor > baseIndex);
      assert.ok(isForgotten(log, cursor + 1));
      log.do(
        addBullJobs(
          newBullJob(undefined),
          newBullJob(undefined, { deduplication }),
          newBullJob('first', { isLifo: true }),
        ),
      );
      assert.deepEqual([log.fetch(), log.fetch()], ['first', 'a']);
      log.do(finishBullJob('a'));
      assert.deepEqual(log.list('waiting'), ['parent', `${floor + 1}`]);
      assert.equal(log.query('bullmq.scheduler', { queue: 'q', id: 's' }).found?.nextAtMs, 2000);
    },
  },
  {
    title: 'a restored cluster reissues no job ID at a level at which its counters do not jump',
    run: () => {
      const log = new BullmqLog(featureLevels.restoreJump - 1);
      log.do(addBullJobs(newBullJob(undefined)));
      const baseIndex = restoreBaseIndex(log.state.appliedIndex);
      log.state = createRestoredState(restoreState(captureBackup(log.state), log.state), baseIndex);
      log.restart();
      log.open();
      log.do(addBullJobs(newBullJob(undefined)));
      assert.deepEqual(log.list('waiting'), ['1', `${baseIndex + 1}`]);
    },
  },
];

export const robustnessCases: readonly Case[] = [...inputCases, ...runtimeCases];
