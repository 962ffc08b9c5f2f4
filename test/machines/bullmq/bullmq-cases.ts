import assert from 'node:assert/strict';
import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import { codes } from '../../../src/machines/bullmq/job-view.ts';
import type { NewBullJob } from '../../../src/machines/bullmq/records.ts';
import { authorizeTransaction } from '../../../src/machines/runtime/access/authorize.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import {
  addBullJobs,
  deduplicateBy,
  finishBullJob,
  newBullJob,
  removeBullJob,
  scheduleBullJob,
} from '../../fixtures/bullmq-operations.ts';
import type { Case } from '../../fixtures/cases.ts';
import { txn } from '../../fixtures/commands.ts';
import { addJob, claimJobs, newJob } from '../../fixtures/state-fillers.ts';
import { admin, SecuredLog } from '../auth/secured-log.ts';
import { BullmqLog } from './bullmq-log.ts';
import { importCases } from './import-cases.ts';

/* BullMQ's safety rules as examples, which do not depend on the reference model. */

const ref = { queue: 'q', id: 'parent' };
const parent = newBullJob(ref.id, { hasChildren: true });
const child = (id: string, fields: Partial<NewBullJob> = {}): NewBullJob =>
  newBullJob(id, { parent: { ...ref, onFailure: 'wait' }, ...fields });
const addDependent = (id: string): Operation =>
  addJob('dependent', { queue: 'other', after: { ids: [`q:${id}`], ifDead: 'wait' } });

function createLog(...jobs: NewBullJob[]): BullmqLog {
  const log = new BullmqLog();
  log.do(addBullJobs(...jobs));
  return log;
}

const lockCases: readonly Case[] = [
  {
    title: 'jobs run by BullMQ priority after those without one, and a LIFO job runs first',
    run: () => {
      const log = createLog(
        newBullJob('last', { priority: 2 ** 21 }),
        newBullJob('urgent', { priority: 1 }),
        newBullJob('plain'),
        newBullJob('lifo', { isLifo: true }),
      );
      assert.deepEqual(
        [0, 1, 2, 3].map(() => log.fetch()),
        ['lifo', 'plain', 'urgent', 'last'],
      );
    },
  },
  {
    title:
      'only the holder of an unexpired lock can finish a job, and readers do not get its token',
    run: () => {
      const log = createLog(newBullJob('a'));
      log.fetch();
      assert.equal(log.query('bullmq.job', { queue: 'q', id: 'a' }).found?.bull.lock, undefined);
      assert.equal(log.code(finishBullJob('a', { token: 'other' })), codes.wrongLock);
      log.wallMs += 1000;
      assert.equal(log.code(finishBullJob('a')), codes.noLock);
      assert.deepEqual(log.list('active'), ['a']);
    },
  },
  {
    title: 'a job is neither recovered nor removed until its lock expires',
    run: () => {
      const log = createLog(newBullJob('a'));
      const recover: Operation = { op: 'bullmq.recover', queue: 'q', stallsMax: 1 };
      log.fetch();
      log.wallMs += 999;
      log.do(recover, removeBullJob('a'));
      assert.deepEqual(log.list('active'), ['a']);
      log.wallMs += 1;
      log.do(recover);
      assert.deepEqual(log.list('waiting'), ['a']);
    },
  },
  {
    title: "a worker's limiter allows its count of jobs per window",
    run: () => {
      const log = createLog(...['a', 'b', 'c'].map(id => newBullJob(id)));
      const fetch = () => log.fetch({ count: 2, perMs: 500 });
      assert.deepEqual([fetch(), fetch(), fetch()], ['a', 'b', undefined]);
      log.wallMs += 500;
      assert.equal(fetch(), 'c');
    },
  },
];

const flowCases: readonly Case[] = [
  {
    title: 'a parent waits for all its children, including one that is added while it runs',
    run: () => {
      const log = createLog(parent, child('a'), child('b'));
      assert.deepEqual([log.fetch(), log.fetch()], ['a', 'b']);
      log.do(finishBullJob('a'));
      assert.equal(log.fetch(), undefined);
      log.do(finishBullJob('b'));
      assert.equal(log.fetch(), 'parent');
      log.do(addBullJobs(child('late')));
      assert.equal(log.code(finishBullJob('parent')), codes.pendingChildren);
    },
  },
  {
    title:
      'a parent gets the result of every child that one transaction finishes, despite their retention',
    run: () => {
      const ids = ['a', 'b', 'c'];
      const keepCompleted = { count: 1, ageMs: undefined, limit: undefined };
      const log = createLog(parent, ...ids.map(id => child(id, { keepCompleted })));
      log.do(claimJobs('claim', 3));
      const words = log.table
        .claimed('claim')
        .map(
          ({ name = '', run: { token } }) =>
            ({ type: 'complete', id: name, token, result: encodeUtf8('1') }) as const,
        );
      log.do({ op: 'jobs.settle', words });
      const { items } = log.query('bullmq.children', {
        ...ref,
        status: 'processed',
        skip: 0,
        limit: 9,
      });
      assert.deepEqual(
        items.map(({ id }) => id),
        ids,
      );
      assert.deepEqual(log.list('completed'), ['c']);
    },
  },
  {
    title:
      'a debounced job of our own API still releases its BullMQ parent after it is overwritten',
    run: () => {
      const log = createLog(parent);
      const deduplication = { id: 'key', mode: 'debounce', windowMs: 1 } as const;
      const job = { ...newJob('', { delayMs: 100 }), name: undefined, deduplication };
      const debounce: Operation = { op: 'jobs.addDeduplicated', jobs: [job] };
      log.do(debounce);
      const [id = ''] = log.list('delayed');
      log.do(addBullJobs(child(id)), debounce);
      log.wallMs += 100;
      log.do(finishBullJob(log.fetch() ?? ''));
      assert.equal(log.fetch(), 'parent');
    },
  },
  ...[0, 1].map(count => ({
    title: `a retention count of ${count} spares a job that a job of our own API depends on`,
    run: () => {
      const keepCompleted = { count, ageMs: undefined, limit: undefined };
      const log = createLog(newBullJob('a', { keepCompleted }), newBullJob('b', { keepCompleted }));
      log.do(addDependent('a'));
      for (const id of [log.fetch(), log.fetch()]) log.do(finishBullJob(id ?? ''));
      assert.equal(log.list('completed')[0], 'a');
    },
  })),
  {
    title: 'schedulers and replacing duplicates keep a delayed job that another job depends on',
    run: () => {
      const delayed = { delayMs: 1000, deduplication: deduplicateBy('key', { replaces: true }) };
      const scheduledId = 'repeat:s:2000';
      for (const [id, first, second] of [
        ['a', addBullJobs(newBullJob('a', delayed)), addBullJobs(newBullJob('b', delayed))],
        [scheduledId, scheduleBullJob('s'), scheduleBullJob('s')],
        [scheduledId, scheduleBullJob('s'), { op: 'bullmq.unschedule', queue: 'q', id: 's' }],
      ] as const) {
        const log = new BullmqLog();
        log.do(first, addDependent(id));
        const job = log.table.find(`q:${id}`);
        log.do(second);
        assert.equal(log.table.find(`q:${id}`), job);
      }
    },
  },
];

const duplicateCases: readonly Case[] = [
  {
    title: 'an ID is unique within its queue only, and generated IDs skip those that are taken',
    run: () => {
      const log = createLog(
        newBullJob('3'),
        newBullJob('3', { data: '"again"' }),
        newBullJob(undefined),
        newBullJob('3', { queue: 'other' }),
      );
      assert.deepEqual(log.list('waiting'), ['3', '4']);
      assert.equal(log.query('bullmq.job', { queue: 'q', id: '3' }).found?.data, '{}');
      assert.equal(log.table.size, 3);
    },
  },
  {
    title: 'a deduplication key refuses duplicates until its job finishes',
    run: () => {
      const deduplication = deduplicateBy('key');
      const log = createLog(newBullJob('a', { deduplication }), newBullJob('b', { deduplication }));
      assert.deepEqual([log.fetch(), log.fetch()], ['a', undefined]);
      log.do(finishBullJob('a'), addBullJobs(newBullJob('c', { deduplication })));
      assert.equal(log.fetch(), 'c');
    },
  },
  ...[false, true].map(isIdReused => ({
    title: `a duplicate leaves the time limit on a key whose job is gone${isIdReused ? ', even if its ID is reused' : ''}`,
    run: () => {
      const keepCompleted = { count: 0, ageMs: undefined, limit: undefined };
      const log = createLog(
        newBullJob('a', { keepCompleted, deduplication: deduplicateBy('key', { ttlMs: 500 }) }),
      );
      log.fetch();
      log.do(finishBullJob('a'), addBullJobs(newBullJob(isIdReused ? 'a' : 'b')));
      log.fetch();
      const deduplication = deduplicateBy('key', { ttlMs: 500, extends: true, keepsLast: true });
      log.do(addBullJobs(newBullJob('c', { deduplication })));
      log.wallMs += 500;
      log.tick();
      assert.equal(log.query('bullmq.key', { queue: 'q', id: 'key' }).jobId, undefined);
    },
  })),
  {
    title: 'a scheduler adds one job after each of its jobs, however often that is requested',
    run: () => {
      const log = new BullmqLog();
      const scheduler = { queue: 'q', id: 's' };
      const advance: Operation = {
        op: 'bullmq.advance',
        ...scheduler,
        atMs: 2000,
        startedId: 'repeat:s:2000',
        nextAtMs: 0,
        job: newBullJob(undefined),
      };
      const resume = (lastAtMs: number): Operation => ({
        op: 'bullmq.resume',
        ...scheduler,
        lastAtMs,
        nextAtMs: undefined,
      });
      log.do(scheduleBullJob('s'), advance, advance);
      log.tick([resume(3000)]);
      assert.deepEqual(log.list('delayed'), ['repeat:s:2000', 'repeat:s:3000']);
      log.do({ op: 'jobs.steer', action: 'cancel', ids: ['q:repeat:s:3000'] });
      log.tick([resume(3000), resume(3000)]);
      assert.deepEqual(log.list('delayed'), ['repeat:s:2000', 'repeat:s:4000']);
    },
  },
];

/** Returns a function that tells whether a user with the given grants may run an operation. */
function createAuthorizer(): (operation: Operation, ...granted: string[]) => boolean {
  const log = new SecuredLog();
  log.run({ type: 'raiseLevel', level: supportedFeatureLevel });
  log.expect('done', admin, addBullJobs(parent, child('a', { queue: 'other' })));
  return (operation, ...granted) => {
    const user = log.addUser(`user${log.state.appliedIndex}`, ...granted);
    return authorizeTransaction(log.at, user, txn(operation)) === undefined;
  };
}

const permissionCases: readonly Case[] = [
  {
    title: 'adding a child and removing a flow need a grant on every queue involved',
    run: () => {
      const allows = createAuthorizer();
      for (const [operation, action] of [
        [addBullJobs(child('b', { queue: 'other' })), 'submit'],
        [removeBullJob('parent', 'flow'), 'manage'],
        [removeBullJob('parent', 'unprocessed'), 'manage'],
      ] as const) {
        const granted = ['q', 'other'].map(queue => `queues:${action}:${queue}`);
        assert.ok(allows(operation, ...granted));
        for (const grant of granted) assert.ok(!allows(operation, grant), grant);
      }
    },
  },
  {
    title:
      'the changes that handlers and producers make need their action or manage, on that queue',
    run: () => {
      const allows = createAuthorizer();
      const configure = (type: string) => ({
        op: 'bullmq.configure',
        queue: 'q',
        change: { type },
      });
      const cases = [
        ...[
          { op: 'bullmq.update', ...ref },
          { op: 'bullmq.steer', ...ref },
          ...['closeWindow', 'releaseKey', 'publish'].map(configure),
        ].map(operation => [operation, 'work'] as const),
        [configure('meta'), 'submit'] as const,
      ];
      for (const [input, ownAction] of cases) {
        for (const action of ['read', 'submit', 'work', 'manage']) {
          const isAllowed = action === ownAction || action === 'manage';
          assert.equal(
            allows(input as Operation, `queues:${action}:q`),
            isAllowed,
            `${JSON.stringify(input)} with ${action}`,
          );
          assert.ok(!allows(input as Operation, `queues:${action}:other`));
        }
      }
    },
  },
];

export const bullmqCases: readonly Case[] = [
  ...lockCases,
  ...flowCases,
  ...duplicateCases,
  ...permissionCases,
  ...importCases,
];
