import assert from 'node:assert/strict';
import { mebibyte } from '../../../src/common/types.ts';
import { sweptJobsMax } from '../../../src/machines/bullmq/bulk-operation.ts';
import type { NewBullJob } from '../../../src/machines/bullmq/records.ts';
import { flowPartTtlMs } from '../../../src/machines/bullmq/staged-flows.ts';
import { defaultJobsMaxBytes } from '../../../src/machines/jobs/state.ts';
import { changesAfter } from '../../../src/machines/runtime/query.ts';
import { memoryMetrics } from '../../../src/machines/runtime/quota/memory-usage.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import {
  addBullJobs,
  finishBullJob,
  newBullJob,
  removeBullJob,
} from '../../fixtures/bullmq-operations.ts';
import type { Case } from '../../fixtures/cases.ts';
import { addJob, jsonOfSize } from '../../fixtures/state-fillers.ts';
import { followerContext } from '../machine-harness.ts';
import { serializeState } from '../runtime/log-harness.ts';
import { BullmqLog } from './bullmq-log.ts';

function fill(log: BullmqLog, count: number, fields: Partial<NewBullJob> = {}): BullmqLog {
  for (let first = 0; first < count; first += 5000)
    log.do(
      addBullJobs(
        ...Array.from({ length: Math.min(5000, count - first) }, () =>
          newBullJob(undefined, fields),
        ),
      ),
    );
  return log;
}

/** Counts how many job records a call looks at. */
function countVisits({ table }: BullmqLog, call: () => unknown): number {
  let count = 0;
  const get = table.get.bind(table);
  table.get = number => {
    count += 1;
    return get(number);
  };
  call();
  Reflect.deleteProperty(table, 'get');
  return count;
}

const readEvents = (log: BullmqLog, queue: string, cursor = 0) =>
  changesAfter(
    log.state.states,
    'bullmq',
    { cursor, maxBytes: 100 * mebibyte },
    { queue },
    followerContext,
  ).changes;

const flow = { queue: 'q', id: 'flow' };
const stage = (index: number, ...jobs: NewBullJob[]): Operation => ({
  op: 'bullmq.stage',
  ...flow,
  index,
  jobs,
});
const addStaged = (partCount: number): Operation => ({
  op: 'bullmq.addStaged',
  ...flow,
  atMs: 1000,
  partCount,
});
const child = (id: string): NewBullJob =>
  newBullJob(id, { parent: { queue: 'q', id: 'root', onFailure: 'wait' } });

export const backlogCases: readonly Case[] = [
  {
    title: 'a page at any position and in either order looks only at its own jobs',
    run: () => {
      for (const [state, fields] of [
        ['waiting', {}],
        ['prioritized', { priority: 3 }],
        ['delayed', { delayMs: 9 }],
      ] as const) {
        const log = fill(new BullmqLog(), 5000, fields);
        const visits = countVisits(log, () => {
          const read = (isAscending: boolean, skip: number) =>
            log.query('bullmq.range', { queue: 'q', state, isAscending, skip, limit: 2 }).items;
          assert.deepEqual(
            [
              read(true, 4097),
              read(true, 4999),
              read(true, 5000),
              read(false, 0),
              read(false, 4999),
            ],
            [['4098', '4099'], ['5000'], [], ['5000', '4999'], ['1']],
          );
        });
        assert.ok(visits < 20, `${visits} ${state} jobs were visited`);
      }
    },
  },
  {
    title: 'a clean examines a bounded number of jobs per entry, and continues although jobs leave',
    run: () => {
      const log = fill(new BullmqLog(), sweptJobsMax + 10, { timestampMs: 5000 });
      log.do(addBullJobs(newBullJob('old')));
      const action = { type: 'clean', state: 'waiting', untilMs: 1000 } as const;
      const request = { op: 'bullmq.sweep', queue: 'q', atMs: 1000, action, limit: 10 } as const;
      const first = log.answer({ ...request, from: undefined });
      assert.ok(first.op === 'bullmq.sweep' && first.count === 0 && first.next !== undefined);
      for (let count = 0; count < 20; count += 1) log.fetch();
      assert.deepEqual(log.answer({ ...request, from: first.next }), {
        op: 'bullmq.sweep',
        count: 1,
        ids: ['old'],
        next: undefined,
      });
    },
  },
  {
    title: 'a million small jobs fit into the default size limit and a quota of 1 GiB',
    run: () => {
      const data = JSON.stringify({ user: 123_456, template: 'welcome' });
      const log = new BullmqLog();
      const jobs = Array.from({ length: 5000 }, (_, index) =>
        newBullJob(`${1e6 + index}`, { data, options: '{"attempts":0}' }),
      );
      log.do(addBullJobs(...jobs));
      const { bytes, memoryBytes } = log.table;
      assert.ok(200 * bytes < defaultJobsMaxBytes, `${bytes / 5000} bytes per job`);
      assert.ok(
        200 * memoryBytes < 940 * mebibyte,
        `${memoryBytes / 5000} bytes of memory per job`,
      );
      log.restart();
      assert.deepEqual([log.table.bytes, log.table.memoryBytes], [bytes, memoryBytes]);
    },
  },
  {
    title: "a busy queue drops only its own events, and a restart keeps the others'",
    run: () => {
      const log = new BullmqLog();
      log.do(addBullJobs(newBullJob('a')), addJob('own', { queue: 'own' }));
      const expected = readEvents(log, 'q');
      fill(log, 45_000, { queue: 'busy' });
      const from = { cursor: 0, maxBytes: mebibyte };
      const own = changesAfter(
        log.state.states,
        'jobs',
        from,
        { queue: 'own', id: undefined },
        followerContext,
      );
      assert.deepEqual(
        own.changes.map(({ name }) => name),
        ['own'],
      );
      const before = serializeState(log.state);
      log.restart();
      assert.equal(serializeState(log.state), before);
      assert.deepEqual(readEvents(log, 'q'), expected);
      assert.deepEqual(readEvents(log, 'unused'), []);
      assert.throws(() => readEvents(log, 'busy'), { reason: 'forgotten' });
      log.do({ op: 'bullmq.configure', queue: 'q', change: { type: 'trimEvents', keptCount: 1 } });
      assert.deepEqual(readEvents(log, 'q'), expected.slice(-1));
    },
  },
  {
    title:
      'a large result outlives the event stream while its job exists, and its loss is reported',
    run: () => {
      const log = fill(new BullmqLog(), 12);
      const result = jsonOfSize(mebibyte);
      for (let id = log.fetch(); id !== undefined; id = log.fetch())
        log.do(finishBullJob(id, { result }));
      const results = () => readEvents(log, 'q').filter(({ fields }) => fields[5] === result);
      const [first, second] = results();
      assert.equal(results().length, 12);
      log.do(removeBullJob('1'));
      assert.throws(() => readEvents(log, 'q', (first?.cursor ?? 0) - 1), {
        oldest: first?.cursor,
      });
      assert.ok(
        readEvents(log, 'q', first?.cursor).some(({ cursor }) => cursor === second?.cursor),
      );
    },
  },
  {
    title: 'a flow that arrives in parts is added whole, also after a restart, or not at all',
    run: () => {
      const log = new BullmqLog();
      log.do(stage(0, newBullJob('root', { hasChildren: true }), child('a')), stage(2, child('c')));
      assert.equal(log.transact({ success: [addStaged(2)] }).type, 'aborted');
      log.do(stage(1, child('b')));
      assert.equal(log.table.size, 0);
      log.restart();
      assert.deepEqual(log.answer(addStaged(3)), { op: 'bullmq.addStaged', jobs: [] });
      assert.deepEqual(
        [log.list('waiting-children'), log.list('waiting')],
        [['root'], ['a', 'b', 'c']],
      );
      assert.equal(log.transact({ success: [addStaged(3)] }).type, 'aborted');
    },
  },
  {
    title: 'the parts of an abandoned flow count towards the quota until they expire',
    run: () => {
      const log = new BullmqLog();
      log.do(stage(0, newBullJob('root', { data: jsonOfSize(100_000) })));
      assert.ok((memoryMetrics(log.state)['bullmqBytes'] ?? 0) > 100_000);
      log.wallMs += flowPartTtlMs;
      log.tick();
      assert.equal(memoryMetrics(log.state)['bullmqBytes'], 0);
    },
  },
];
