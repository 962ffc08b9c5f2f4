import test from 'ava';
import { InMemoryGateway } from '../in-memory-gateway.ts';

/* Deduplication, logs and removal over plain HTTP. The SDK's conformance suite covers the rest. */

const deduplicated = { payload: 1, deduplication: { id: 'x' } };

test('a deduplicated job gets 200 instead of 201, and transactions deduplicate too', async t => {
  const app = new InMemoryGateway();
  const { status, body } = await app.post('/v1/jobs', deduplicated);
  const duplicate = { id: body['id'], duplicate: true };
  t.is(status, 201);
  t.like(await app.post('/v1/jobs', deduplicated), { status: 200, body: duplicate });
  const transaction = JSON.stringify([{ op: 'add_jobs', jobs: [deduplicated] }]);
  t.like(await app.post('/v1/txn', JSON.parse(`{"then":${transaction}}`)), {
    body: { results: [{ jobs: [duplicate] }] },
  });
});

test('invalid deduplication, log and clean requests get 422 and name the field', async t => {
  const app = new InMemoryGateway();
  const { body: job } = await app.post('/v1/jobs', { payload: 1 });
  const debounced = { payload: 1, deduplication: { id: 'x', debounceMs: 5 } };
  const requests = [
    ['/v1/jobs', { ...deduplicated, id: 'a' }, /"id"/],
    ['/v1/jobs', { ...debounced, delayMs: 5 }, /debounceMs/],
    [
      '/v1/jobs',
      { payload: 1, deduplication: { id: 'x', debounceMs: 5, throttleMs: 5 } },
      /only one/,
    ],
    ['/v1/jobs', { payload: 1, deduplication: {} }, /deduplication\.id/],
    [`/v1/jobs/${job['id']}/logs`, { token: 1, lines: ['x'.repeat(4097)] }, /4096 bytes/],
    [`/v1/jobs/${job['id']}/logs`, { token: 0, lines: ['x'] }, /token/],
    ['/v1/queues/default/clean', {}, /state/],
    ['/v1/queues/default/clean', { state: 'claimed' }, /state/],
    ['/v1/queues/default/clean', { state: 'ready', olderThan: 5 }, /olderThan/],
  ] as const;
  for (const [path, body, detail] of requests) {
    const response = await app.post(path, body);
    t.is(response.status, 422, path);
    t.regex(String(response.body['detail']), detail);
  }
  t.like(await app.post('/v1/queues/default/clean', { state: 'ready' }), {
    body: { ids: [job['id']], cursor: null },
  });
});
