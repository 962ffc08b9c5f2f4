import test from 'ava';
import type { InjectedResponse } from '../../fixtures/inject-request.ts';
import { InMemoryGateway } from '../in-memory-gateway.ts';

/* Tests queue settings, job dependencies and jobs in transactions. */

type ClaimedJob = { readonly id: string; readonly token: number; readonly payload: unknown };
async function claim(app: InMemoryGateway, max = 10): Promise<ClaimedJob[]> {
  const { body } = await app.post('/v1/jobs/claim', { worker: 'w1', max });
  return body['jobs'] as ClaimedJob[];
}
const claimPayloads = async (app: InMemoryGateway, max = 10): Promise<unknown[]> =>
  (await claim(app, max)).map(({ payload }) => payload);
const patchSettings = (app: InMemoryGateway, body: object): Promise<InjectedResponse> =>
  app.request({ method: 'PATCH', path: '/v1/queues/default', body });

test('a paused queue accepts new jobs, but workers cannot claim them until the queue is resumed', async t => {
  const app = new InMemoryGateway();
  t.like(await patchSettings(app, { paused: true }), { status: 200, body: { paused: true } });
  t.is((await app.post('/v1/jobs', { payload: 1 })).status, 201);
  t.deepEqual(await claimPayloads(app), []);
  t.like((await patchSettings(app, { paused: false })).body, { paused: false });
  t.deepEqual(await claimPayloads(app), [1]);
});

test('PATCH /v1/queues/:queue changes only the settings in the body, and a null value resets a setting to its default', async t => {
  const app = new InMemoryGateway();
  const rate = { count: 5, perMs: 1000 };
  const defaults = { maxAttempts: 7, backoff: { kind: 'fixed', ms: 5 }, priority: 9 };
  await patchSettings(app, { concurrency: 4, rate, defaults, keep: { done: 3 }, maxJobs: 10 });
  await patchSettings(app, { rate: null, groupConcurrency: 2 });
  const { body } = await app.get('/v1/queues/default');
  const expected = {
    concurrency: 4,
    group_concurrency: 2,
    rate: null,
    max_jobs: 10,
    keep: { done: 3, dead: null, cancelled: null, expired: null },
    defaults: {
      priority: 9,
      max_attempts: 7,
      backoff: { kind: 'fixed', ms: 5, max_ms: 300_000 },
      lease_ms: null,
      timeout_ms: null,
    },
  };
  t.like(body, expected);
  const { id } = (await app.post('/v1/jobs', { payload: 1 })).body;
  t.like((await app.get(`/v1/jobs/${id}`)).body, { priority: 9, max_attempts: 7 });
  await patchSettings(app, { defaults: { leaseMs: 50, maxAttempts: null } });
  const { defaults: after } = (await app.get('/v1/queues/default')).body;
  t.like(after, { priority: 9, max_attempts: null, lease_ms: 50 });
});

test('reading an unused queue returns default settings, and GET /v1/queues lists an empty queue only once it has been configured', async t => {
  const app = new InMemoryGateway();
  t.like(await app.get('/v1/queues/new'), { status: 200, body: { queue: 'new', paused: false } });
  t.like((await app.get('/v1/queues')).body, { queues: [] });
  await patchSettings(app, { paused: true });
  t.like((await app.get('/v1/queues')).body, { queues: [{ queue: 'default', paused: true }] });
});

test("adding jobs to a full queue returns 429 and states the queue's job limit", async t => {
  const app = new InMemoryGateway();
  await patchSettings(app, { maxJobs: 2 });
  const threeJobs = [{ payload: 1 }, { payload: 2 }, { payload: 3 }];
  const { status, body } = await app.post('/v1/jobs', threeJobs);
  t.is(`${status} ${body['code']}`, '429 queueFull');
  t.regex(String(body['detail']), /at most 2 unfinished jobs/);
  t.is((await app.post('/v1/jobs', threeJobs.slice(1))).status, 201);
});

test('POST /v1/jobs/claim returns the jobs of a queue round-robin by their "group" field rather than in submission order', async t => {
  const app = new InMemoryGateway();
  const jobsInGroup = (group: string) => [1, 2, 3].map(n => ({ group, payload: `${group}${n}` }));
  await app.post('/v1/jobs', [...jobsInGroup('a'), ...jobsInGroup('b')]);
  t.deepEqual(await claimPayloads(app), ['a1', 'b1', 'a2', 'b2', 'a3', 'b3']);
});

test('a job stays blocked until the jobs it depends on are done, and GET /v1/jobs/:id/after returns their results', async t => {
  const app = new InMemoryGateway();
  const flow = [
    { id: 'fetch', payload: 1 },
    { id: 'parse', payload: 2 },
    { id: 'join', payload: 3, after: ['fetch', 'parse'], ifDead: 'cancel' },
  ];
  const { body } = await app.post('/v1/jobs', flow);
  t.like(body['jobs'], [{ state: 'ready' }, { state: 'ready' }, { state: 'blocked' }]);
  const jobs = await claim(app);
  t.is(jobs.length, 2);
  for (const { id, token } of jobs) {
    await app.post(`/v1/jobs/${id}/complete`, { token, result: { from: id } });
  }
  app.log.tick();
  t.deepEqual(await claimPayloads(app), [3]);
  const after = [
    { id: 'fetch', state: 'done' },
    { id: 'parse', state: 'done' },
  ];
  t.like((await app.get('/v1/jobs/join')).body, { state: 'claimed', after });
  const results = after.map(parent => ({ ...parent, result: { from: parent.id } }));
  t.deepEqual((await app.get('/v1/jobs/join/after')).body, { jobs: results, next: null });
});

test('POST /v1/txn can complete a job, write a key and add a job together, and has no effect when repeated with the same claim token', async t => {
  const app = new InMemoryGateway();
  await app.post('/v1/jobs', { id: 'first', payload: 1 });
  const [{ token } = { token: 0 }] = await claim(app);
  const transactionJson = `{"compare": [{"job": "first", "token": ${token}}], "then": [
    {"op": "complete_job", "job": "first", "token": ${token}, "result": 1.50},
    {"op": "put", "key": "outcome", "value": "fine"},
    {"op": "add_jobs", "jobs": [{"id": "next", "payload": {"n": 1e400}}]}
  ]}`;
  const json = { 'content-type': 'application/json' };
  const done = await app.post('/v1/txn', transactionJson, json);
  t.like(done, { status: 200, body: { succeeded: true } });
  t.deepEqual((done.body['results'] as object[])[2], {
    op: 'add_jobs',
    jobs: [{ id: 'next', state: 'ready' }],
  });
  t.true((await app.get('/v1/jobs/first')).text.includes('"result":1.50'));
  t.true((await app.get('/v1/jobs/next')).text.includes('"payload":{"n": 1e400}'));
  t.like((await app.post('/v1/txn', transactionJson, json)).body, { succeeded: false });
  const repeatCompletion = { op: 'complete_job', job: 'first', token };
  const increment = { op: 'incr', key: 'count' };
  // biome-ignore lint/suspicious/noThenProperty: `then` is a field of the transaction API.
  const refused = await app.post('/v1/txn', { then: [increment, repeatCompletion] });
  t.is(`${refused.status} ${refused.body['code']}`, '409 staleToken');
  t.regex(String(refused.body['detail']), /^operation 1 .*does not hold the job/);
  t.is(app.log.value('count'), undefined);
});
