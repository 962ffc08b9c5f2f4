import test from 'ava';
import { ClusterError } from '../../../src/common/errors/cluster-error.ts';
import { servedLevelMin } from '../../../src/common/feature-levels.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { applyToAllJobs, cleanJobPage } from '../../../src/requests/jobs/bulk-actions.ts';
import { addBullJobs, newBullJob } from '../../fixtures/bullmq-operations.ts';
import { QueueLog } from '../../machines/jobs/kept-cases.ts';
import { InMemoryGateway } from '../in-memory-gateway.ts';

/* Tests the cursors of the requests that cover more than one page of jobs. */

const cancelAll = { action: 'cancel', queue: 'q', state: 'ready' };

type Page = { readonly ids: readonly string[]; readonly cursor: string | null };

test('the pages of a clean leave the jobs that arrive between them', async t => {
  const app = new InMemoryGateway();
  const add = () => app.post('/v1/jobs', Array(1500).fill({ queue: 'q', payload: 1 }));
  await add();
  let removedCount = 0;
  for (let cursor: string | null | undefined; cursor !== null && removedCount < 5000;) {
    const page = (await app.post('/v1/queues/q/clean', { state: 'ready', cursor })).body as Page;
    removedCount += page.ids.length;
    ({ cursor } = page);
    await add();
  }
  t.is(removedCount, 1500);
});

test("a listing continues at a job with BullMQ's priority or at the front of its queue", async t => {
  const app = new InMemoryGateway();
  const jobs = [{}, { isLifo: true }, { isLifo: true }, { priority: 2_000_000 }];
  app.log.do(addBullJobs(...jobs.map((fields, index) => newBullJob(`job${index}`, fields))));
  let pageCount = 0;
  for (let query: string | undefined = ''; query !== undefined; pageCount += 1) {
    const { status, body } = await app.get(`/v1/jobs?queue=q&state=ready&limit=1${query}`);
    const { cursor } = body as Page;
    t.is(status, 200);
    query = cursor ? `&cursor=${cursor}` : undefined;
  }
  t.is(pageCount, jobs.length);
});

test('bulk actions cover all pages while the feature level is held', async t => {
  const log = new QueueLog(servedLevelMin);
  log.addMany('job', 1500);
  const execute = async (operation: Operation) => {
    if (operation.op.endsWith('Earlier')) throw new ClusterError('level', 'the level is held');
    return log.answer(operation);
  };
  t.is(
    await applyToAllJobs(execute, { action: 'cancel', queue: 'q', state: 'ready', olderThanMs: 0 }),
    1500,
  );
  const cursor = { line: 0, place: 0, startToken: 0 };
  const page = await cleanJobPage(execute, 'q', {
    state: 'cancelled',
    olderThanMs: 0,
    limit: 1000,
    cursor,
  });
  t.is(page.ids.length, 1000);
  t.regex(page.cursor ?? '', /^0\.\d+$/);
});

test('a bulk action that is repeated with its Idempotency-Key leaves the jobs added since', async t => {
  for (const count of [2, 2500]) {
    const app = new InMemoryGateway();
    const add = () => app.post('/v1/jobs', Array(count).fill({ queue: 'q', payload: 1 }));
    const send = () => app.post('/v1/jobs/bulk', cancelAll, { 'idempotency-key': 'k' });
    await add();
    t.like(await send(), { body: { count } });
    await add();
    const { body, headers } = await send();
    t.like(body, { count });
    t.true(headers.has('idempotent-replayed'));
    t.like(await app.get('/v1/queues/q'), { body: { jobs: { ready: count } } });
  }
});

test('a bulk action that has stopped halfway continues with the jobs of its first attempt', async t => {
  const app = new InMemoryGateway();
  const add = () => app.post('/v1/jobs', Array(2500).fill({ queue: 'q', payload: 1 }));
  const send = () => app.post('/v1/jobs/bulk', cancelAll, { 'idempotency-key': 'k' });
  await add();
  const { transact } = app.client;
  let pageCount = 0;
  app.client.transact = (...args) =>
    ++pageCount === 2
      ? Promise.reject(new ClusterError('noLeader', 'there is no leader'))
      : transact(...args);
  t.like(await send(), { body: { code: 'outcomeUnknown' } });
  await add();
  const { body, headers } = await send();
  t.like(body, { count: 2500 });
  t.false(headers.has('idempotent-replayed'));
  t.like(await app.get('/v1/queues/q'), { body: { jobs: { ready: 2500 } } });
});
