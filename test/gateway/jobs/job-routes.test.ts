import test from 'ava';
import type { InjectedResponse } from '../../fixtures/inject-request.ts';
import { InMemoryGateway } from '../in-memory-gateway.ts';

/* Tests the job routes against in-memory state machines. */

const ndjson = { 'content-type': 'application/x-ndjson' };
const getId = ({ body }: InjectedResponse): string => String(body['id']);

type ClaimedJob = { readonly id: string; readonly token: number };
async function claim(app: InMemoryGateway, fields: object = {}): Promise<ClaimedJob[]> {
  const { body } = await app.post('/v1/jobs/claim', { worker: 'w1', ...fields });
  return body['jobs'] as ClaimedJob[];
}
const settle = (
  app: InMemoryGateway,
  { id, token }: ClaimedJob,
  action: string,
  fields: object = {},
) => app.post(`/v1/jobs/${id}/${action}`, { token, ...fields });

test("the job routes return a job's JSON payload and result byte for byte as they were submitted", async t => {
  const app = new InMemoryGateway();
  const payload = '{"n":12345678901234567890, "n" : 1e400,"ü":[ ]}';
  const added = await app.post('/v1/jobs', `{"payload": ${payload} , "queue":"mail"}`, json);
  t.like(added, { status: 201, body: { state: 'ready', term: 1, leader: 'n0' } });
  t.regex(getId(added), /^j-\d+$/);
  const claimed = await app.post('/v1/jobs/claim', { worker: 'w1', queues: ['mail'] });
  t.true(claimed.text.includes(`"payload":${payload}`));
  const [job = { id: '', token: 0 }] = claimed.body['jobs'] as ClaimedJob[];
  const result = '[1.0, 1.00]';
  const path = `/v1/jobs/${job.id}`;
  const done = `{"result":${result},"token":${job.token}}`;
  t.like(await app.post(`${path}/complete`, done, json), { status: 200, body: { state: 'done' } });
  const { text, body } = await app.get(path);
  t.true(text.includes(`"payload":${payload}`) && text.includes(`"result":${result}`));
  t.like(body, { state: 'done', queue: 'mail', attempt: 1, max_attempts: 3, priority: 500 });
  t.like(body['attempts'], [{ worker: 'w1', end: 'done', error: null }]);
});
const json = { 'content-type': 'application/json' };

test('a batch of jobs can be added as a JSON array or as NDJSON', async t => {
  const app = new InMemoryGateway();
  const threeJobs = [{ payload: 1 }, { payload: null, delayMs: 5 }, { payload: 3, id: 'own' }];
  const added = await app.post('/v1/jobs', threeJobs);
  t.is(added.status, 201);
  const [first, second, third] = added.body['jobs'] as Record<string, unknown>[];
  t.like(first, { state: 'ready' });
  t.like(second, { state: 'scheduled' });
  t.deepEqual(third, { id: 'own', state: 'ready' });
  const fromNdjson = await app.post('/v1/jobs', '{"payload": 4}\r\n\n{"payload":\t5}\n', ndjson);
  t.is((fromNdjson.body['jobs'] as unknown[]).length, 2);
  const payloads = await Promise.all(
    (fromNdjson.body['jobs'] as ClaimedJob[]).map(
      async ({ id }) => (await app.get(`/v1/jobs/${id}`)).body,
    ),
  );
  t.deepEqual(
    payloads.map(({ payload }) => payload),
    [4, 5],
  );
});

test('POST /v1/jobs with an existing job ID reports a duplicate if the job is identical and returns 409 if its payload differs', async t => {
  const app = new InMemoryGateway();
  const job = { id: 'order-7', payload: { n: 1 } };
  t.like(await app.post('/v1/jobs', job), { status: 201, body: { id: 'order-7' } });
  const retryResponse = await app.post('/v1/jobs', job);
  t.like(retryResponse, { status: 200, body: { id: 'order-7', duplicate: true, state: 'ready' } });
  const other = { ...job, payload: { n: 2 } };
  const conflict = await app.post('/v1/jobs', other);
  t.like(conflict, { status: 409, body: { code: 'idConflict' } });
  t.notRegex(String(conflict.body['detail']), /job 0/);
  const batchConflict = await app.post('/v1/jobs', [{ payload: 1 }, job, other]);
  t.like(batchConflict, { status: 409, body: { code: 'idConflict' } });
  t.regex(String(batchConflict.body['detail']), /^job 2 \(counted from 0\)/);
  const mixedBatch = await app.post('/v1/jobs', [{ payload: 1 }, job]);
  t.is(mixedBatch.status, 201);
  t.like(mixedBatch.body['jobs'], [{ state: 'ready' }, { id: 'order-7', duplicate: true }]);
  t.is(((await app.get('/v1/jobs')).body['jobs'] as unknown[]).length, 2);
});

test('repeating POST /v1/jobs with the same Idempotency-Key adds the job only once and returns the original response', async t => {
  const app = new InMemoryGateway();
  const job = { payload: 1, runAt: app.log.wallMs + 1000 };
  const add = () => app.post('/v1/jobs', job, { 'idempotency-key': 'k' });
  const first = await add();
  t.is(first.body['state'], 'scheduled');
  // The response is replayed even after `runAt` has passed.
  app.log.wallMs += 2000;
  const retryResponse = await add();
  t.deepEqual(retryResponse.body, first.body);
  t.is(retryResponse.headers.get('idempotent-replayed'), 'true');
  t.is(((await app.get('/v1/jobs')).body['jobs'] as unknown[]).length, 1);
});

test('adding a job returns 429 with the byte limit when job storage is full', async t => {
  const app = new InMemoryGateway();
  app.log.tick([{ op: 'jobs.limit', bytesMax: 1000 }]);
  t.is((await app.post('/v1/jobs', { payload: 1 })).status, 201);
  const fullResponse = await app.post('/v1/jobs', { payload: 'x'.repeat(1000) });
  t.like(fullResponse, { status: 429, body: { code: 'queueFull' } });
  t.regex(String(fullResponse.body['detail']), /1000 bytes/);
});

test('after a worker completes or releases a job, reusing its claim token returns 409 unless it repeats the same completion request', async t => {
  const app = new InMemoryGateway();
  await app.post('/v1/jobs', [{ payload: 1 }, { payload: 2 }, { payload: 3 }]);
  const [job1, job2, threeJobs] = (await claim(app, { max: 5 })) as [
    ClaimedJob,
    ClaimedJob,
    ClaimedJob,
  ];
  t.like(await settle(app, job1, 'heartbeat', { progress: 0.5 }), {
    status: 200,
    body: { state: 'claimed', cancelled: false },
  });
  const complete = () => settle(app, job1, 'complete', { result: 'ok' });
  t.like(await complete(), { status: 200, body: { state: 'done' } });
  t.like(await complete(), { status: 200, body: { state: 'done' } });
  const stale = { status: 409, body: { code: 'staleToken' } };
  t.like(await settle(app, job1, 'complete', { result: 'other' }), stale);
  t.like(await settle(app, job1, 'heartbeat'), stale);
  t.like(await settle(app, { id: job2.id, token: threeJobs.token }, 'complete'), stale);
  t.like(await settle(app, job2, 'fail', { error: 'no', retry: false }), {
    body: { state: 'dead' },
  });
  t.like(await settle(app, threeJobs, 'release'), { body: { state: 'ready' } });
  const [retryResponse] = await claim(app);
  t.is(retryResponse?.id, threeJobs.id);
  t.true(Number(retryResponse?.token) > threeJobs.token);
  t.like(await settle(app, threeJobs, 'complete'), stale);
});

test("when a claimed job is cancelled, the worker's next heartbeat reports the cancellation and completing the job returns 409", async t => {
  const app = new InMemoryGateway();
  const { id } = (await app.post('/v1/jobs', { payload: 1 })).body as ClaimedJob;
  const [job] = (await claim(app)) as [ClaimedJob];
  const cancel = () => app.request({ method: 'DELETE', path: `/v1/jobs/${id}` });
  t.like(await cancel(), { status: 200, body: { id, state: 'cancelled' } });
  t.like(await cancel(), { status: 200, body: { id, state: 'cancelled' } });
  t.like(await settle(app, job, 'heartbeat'), { status: 200, body: { cancelled: true } });
  const lateCompletion = await settle(app, job, 'complete');
  t.like(lateCompletion, { status: 409, body: { code: 'staleToken' } });
  t.regex(String(lateCompletion.body['detail']), /was cancelled/);
  t.like(await app.post(`/v1/jobs/${id}/retry`), { status: 200, body: { state: 'ready' } });
  const wrongState = { status: 409, body: { code: 'wrongState' } };
  t.like(await app.post(`/v1/jobs/${id}/promote`), wrongState);
  const [retryResponse] = (await claim(app)) as [ClaimedJob];
  await settle(app, retryResponse, 'complete');
  t.like(await cancel(), wrongState);
});

test('POST /v1/jobs/settle accepts or rejects each complete, fail, release or heartbeat action in a batch independently', async t => {
  const app = new InMemoryGateway();
  await app.post('/v1/jobs', [{ payload: 1 }, { payload: 2 }]);
  const [job1, job2] = (await claim(app, { max: 2 })) as [ClaimedJob, ClaimedJob];
  const jobs = [
    { id: job1.id, token: job1.token, action: 'complete', result: { a: 1 } },
    { id: job2.id, token: job1.token, action: 'release' },
    { id: 'nobody', token: 1, action: 'heartbeat' },
    { id: job2.id, token: job2.token, action: 'fail', error: 'no', delayMs: 9 },
  ];
  const { status, body } = await app.post('/v1/jobs/settle', { jobs });
  t.is(status, 200);
  t.deepEqual(body['jobs'], [
    { id: job1.id, accepted: true, cancelled: false, state: 'done' },
    { id: job2.id, accepted: false, cancelled: false, state: 'claimed', code: 'staleToken' },
    { id: 'nobody', accepted: false, cancelled: false, state: null, code: 'jobNotFound' },
    { id: job2.id, accepted: true, cancelled: false, state: 'failed' },
  ]);
  t.like((await app.get(`/v1/jobs/${job1.id}`)).body, { result: { a: 1 } });
});

test('the job list is paginated and filters by queue, state, type and worker', async t => {
  const app = new InMemoryGateway();
  const jobs = Array.from({ length: 7 }, (_, n) => ({
    ...{ queue: n % 2 === 0 ? 'even' : 'odd', type: n === 3 ? 'three' : 'other', payload: n },
  }));
  await app.post('/v1/jobs', jobs);
  await claim(app, { queues: ['odd'], max: 2 });
  const countJobs = async (query: string): Promise<number> => {
    let count = 0;
    for (let cursor: unknown = ''; cursor !== null;) {
      const from = cursor === '' ? '' : `&cursor=${String(cursor)}`;
      const { body } = await app.get(`/v1/jobs?limit=2${query}${from}`);
      count += (body['jobs'] as unknown[]).length;
      cursor = body['cursor'] as string | null;
    }
    return count;
  };
  t.is(await countJobs(''), 7);
  t.is(await countJobs('&queue=even&state=ready'), 4);
  t.is(await countJobs('&worker=w1'), 2);
  t.is(await countJobs('&type=three'), 1);
  const queues = (await app.get('/v1/queues')).body;
  t.like(queues['queues'], [
    { queue: 'even', jobs: { ready: 4, claimed: 0 } },
    { queue: 'odd', jobs: { ready: 1, claimed: 2 } },
  ]);
  t.deepEqual((await app.get('/v1/workers')).body, {
    workers: [{ worker: 'w1', jobs: 2, role: 'worker' }],
    waiting_here: 0,
  });
});

test('POST /v1/jobs/bulk cancels all 2,500 matching jobs in one request, and only counts them when dryRun is set', async t => {
  const app = new InMemoryGateway();
  await app.post(
    '/v1/jobs',
    Array.from({ length: 2500 }, () => ({ queue: 'mail', payload: 0 })),
  );
  const cancel = { action: 'cancel', queue: 'mail', state: 'ready' };
  const dryRun = await app.post('/v1/jobs/bulk', { ...cancel, dryRun: true });
  t.deepEqual(dryRun.body, { action: 'cancel', count: 2500, dry_run: true });
  const done = await app.post('/v1/jobs/bulk', cancel);
  t.deepEqual(done.body, { action: 'cancel', count: 2500, dry_run: false });
  t.is((await app.post('/v1/jobs/bulk', cancel)).body['count'], 0);
});

test('concurrent GET /v1/jobs/:id?wait= requests share one subscription to job events, and each responds when its job finishes', async t => {
  const app = new InMemoryGateway();
  const ids = [
    await app.post('/v1/jobs', { payload: 1 }),
    await app.post('/v1/jobs', { payload: 2 }),
  ];
  const responses = ids.map(added => app.get(`/v1/jobs/${getId(added)}?wait=60`));
  const [job1, job2] = (await claim(app, { max: 2 })) as [ClaimedJob, ClaimedJob];
  t.is(app.watchCount, 1);
  await settle(app, job1, 'fail', { error: 'once' });
  await settle(app, job2, 'complete');
  t.like(await responses[1], { status: 200, body: { state: 'done' } });
  t.is(app.watchCount, 1);
  await app.post(`/v1/jobs/${job1.id}/promote`);
  const [retryResponse] = (await claim(app)) as [ClaimedJob];
  await settle(app, retryResponse, 'complete');
  t.like(await responses[0], { status: 200, body: { state: 'done', attempt: 2 } });
  t.is(app.watchCount, 0);
  t.like(await app.get(`/v1/jobs/${job1.id}?wait=60`), { body: { state: 'done' } });
  t.is((await app.get('/v1/jobs/nobody?wait=60')).status, 404);
});

test('POST /v1/jobs/{id}/fail and /postpone reject oversized details and a missing delay', async t => {
  const app = new InMemoryGateway();
  await app.post('/v1/jobs', { payload: 1 });
  const [job] = (await claim(app)) as [ClaimedJob];
  const large = await settle(app, job, 'fail', { error: 'no', stack: 'x'.repeat(8192) });
  t.regex(String(large.body['detail']), /"stack" and "causes" has \d+ bytes; the limit is 8192/);
  t.regex(String((await settle(app, job, 'postpone')).body['detail']), /"delayMs"/);
  t.like((await settle(app, job, 'postpone', { delayMs: 9 })).body, { state: 'scheduled' });
});
