import assert from 'node:assert/strict';
import { until } from '../../fixtures/until.ts';
import type { CheckedGateway } from './checked-gateway.ts';

/* Sequences of requests that get every successful response, with lists that are not empty. */

export async function tourJournal(api: CheckedGateway): Promise<void> {
  const put = { body: [{ a: 1 }], headers: { 'idempotency-key': 'once' } };
  await api.call('POST /put_all', put);
  await api.call('POST /put_all', put);
  const { batch } = await api.call<{ batch: string }>('POST /put_key', { body: { a: 2 } });
  await api.call('GET /v1/batches/{uuid}', { path: [batch] });
  await api.call('POST /put_all', { query: 'stream=a&after=0', body: [{ a: 2 }] });
  await api.call('GET /v1/entries', { query: 'stream=a&order=descend' });
  await api.call('GET /v1/streams');
  const run = (op: string, fields = {}) =>
    api.call('POST /v1/txn', {
      body: Object.fromEntries([['then', [{ op, name: 'c', ...fields }]]]),
    });
  await run('open_consumer', { prefix: 'a' });
  await run('move_consumer', { next: 2 });
  await run('fail_consumer', { next: 2, error: 'no price' });
  await api.call('POST /v1/entries/read', { body: { ranges: [{ limit: 1 }] } });
  await api.call('POST /v1/consumers/wait', {
    body: { consumers: [{ name: 'c', prefix: 'a', next: 2, from: 2 }], waitMs: 0 },
  });
  await api.call('GET /v1/consumers');
  await run('remove_consumer');
  await api.call('GET /v1/entries', { query: 'limit=1' });
  await api.call('GET /v1/entries', { query: 'server=n1' });
  await api.watch('GET /v1/entries/tail', { query: 'from=1' }, 'entry');
  await api.call('POST /v1/entries/trim', { body: { before: 2 } });
  await api.call('POST /v1/entries/lost', { body: { first: 1, last: 1 } });
  await api.call('POST /v1/txn', {
    body: Object.fromEntries([['then', [{ op: 'delete_stream', stream: 'a' }]]]),
  });
  await api.call('PUT /v1/retention', {
    body: { prefix: 'logs/', maxAgeMs: 60_000, maxBytes: 2 ** 30 },
  });
  await api.call('GET /v1/retention');
  await api.call('DELETE /v1/retention', { query: 'prefix=logs/' });
  await api.call('POST /v1/snapshots', { body: { erase: false } });
  await api.call('GET /v1/backup');
  await api.call('GET /v1/backup', { query: 'from=2' });
  await api.call('GET /v1/backup/log', { query: 'after=0' });
  await api.call('POST /v1/backup/record', { body: { kind: 'file', maxAgeMs: 0 } });
}

export async function tourKeys(api: CheckedGateway): Promise<void> {
  const path = ['a/b'];
  const put = (query: string, body: string | Uint8Array) =>
    api.call<{ revision: number }>('PUT /v1/kv/{key}', { path, query, body });
  const { revision } = await put('ttl=600&prev=true', Uint8Array.of(0xff));
  await api.call('GET /v1/kv/{key}', { path });
  await api.call('GET /v1/kv/{key}', { path, headers: { 'if-none-match': `"${revision}"` } });
  await put('prev=true', '1');
  await api.watch(
    'POST /v1/calls',
    { body: { calls: [{ method: 'GET', path: '/v1/kv' }] } },
    'results',
  );
  await api.send('PUT /v1/kv/{key}', { path, body: '2', headers: { 'if-none-match': '*' } });
  await api.call('POST /v1/kv/{key}/incr', { path });
  await api.call('POST /v1/kv/{key}/incr', { path: ['a/c'] });
  await api.call('GET /v1/kv', { query: 'limit=1&consistency=bounded&maxStalenessMs=60000' });
  await api.call('DELETE /v1/kv/{key}', { path, query: 'prev=true' });
  await api.call('DELETE /v1/kv', { query: 'prefix=a/&prev=true' });
  await api.watch('GET /v1/watch', { query: 'prefix=a/&from=1&prev=true' }, 'delete');
  await api.call('POST /v1/kv/compact', { body: { revision: revision + 2 } });
  assert.equal((await api.send('GET /v1/kv', { query: `revision=${revision}` })).status, 410);
  // A follower that has not applied the compaction yet still replays the history.
  await until('the watch to end', async () => {
    const { text } = await api.send('GET /v1/watch', { query: 'prefix=a/&from=1' }, 'delete');
    return text.includes('event:end\n');
  });
}

export async function tourLeasesAndLocks(api: CheckedGateway): Promise<void> {
  const { lease } = await api.call<{ lease: number }>('POST /v1/leases', {
    body: { ttlMs: 600_000 },
  });
  const path = ['lock'];
  const acquire = 'POST /v1/locks/{name}/acquire';
  const { token } = await api.call<{ token: number }>(acquire, {
    path,
    body: { holder: 'a', ttl: 600 },
  });
  assert.equal((await api.send(acquire, { path, body: { holder: 'b', lease } })).status, 409);
  await api.call(acquire, { path: ['other'], body: { holder: 'b', lease } });
  await api.call('PUT /v1/kv/{key}', { path: ['leased'], query: `lease=${lease}`, body: '1' });
  const waiter = { op: 'acquire', lock: 'lock', holder: 'b', ttl: 600, wait: true };
  await runOperations(api, [waiter]);
  for (const ttl of [600, 700])
    await api.call('POST /v1/locks/{name}/renew', { path, body: { token, ttl } });
  await api.call('GET /v1/locks', { query: 'limit=1' });
  for (const name of ['lock', 'free']) await api.call('GET /v1/locks/{name}', { path: [name] });
  await api.watch('GET /v1/locks/{name}/watch', { path }, 'held');
  await api.watch('GET /v1/locks/{name}/watch', { path: ['free'] }, 'free');
  await api.call('POST /v1/locks/{name}/release', { path, body: { token } });
  await api.call('GET /v1/leases');
  await api.call('GET /v1/leases/{id}', { path: [lease] });
  await api.call('POST /v1/leases/{id}/keepalive', { path: [lease] });
  await api.call('POST /v1/leases/keepalive', { body: { leases: [lease, 999_999] } });
  await api.call('DELETE /v1/leases/{id}', { path: [lease] });
}

const runOperations = (api: CheckedGateway, operations: readonly object[]) =>
  api.call<{ results: { token?: number; lease?: number }[] }>('POST /v1/txn', {
    body: { compare: [{ key: 'missing', exists: true }], else: operations },
  });

async function claim(api: CheckedGateway, queue: string): Promise<{ id: string; token: number }> {
  const body = { worker: 'w', queues: [queue], waitMs: 30_000, leaseMs: 600_000 };
  const { jobs } = await api.call<{ jobs: { id: string; token: number }[] }>(
    'POST /v1/jobs/claim',
    { body },
  );
  const { id, token } = jobs[0] ?? assert.fail('no job was claimed');
  return { id, token };
}

export async function tourMachinesAndTransactions(api: CheckedGateway): Promise<void> {
  const command = 'POST /v1/machines/{machine}/commands/{command}';
  const path = ['counter', 'add'];
  await until(
    'the machine',
    async () => (await api.send(command, { path, body: { by: 1 } })).status === 200,
  );
  assert.equal((await api.send(command, { path, body: { by: 0 } })).status, 409);
  await api.call('GET /v1/machines');
  for (const method of ['GET', 'POST']) {
    await api.call(`${method} /v1/machines/{machine}/queries/{query}`, {
      path: ['counter', 'get'],
    });
  }
  const { results } = await runOperations(api, [
    { op: 'acquire', lock: 't', holder: 'h', ttl: 600 },
    { op: 'grant', ttlMs: 600_000 },
    { op: 'put', key: 't', value: '1', ttl: 600, prev: true },
    ...['t', 'missing'].map(key => ({ op: 'get', key })),
    { op: 'incr', key: 't' },
    { op: 'range', prefix: 't' },
    { op: 'delete', key: 't', prev: true },
    { op: 'delete', prefix: 't' },
    { op: 'put_all', entries: [{ a: 1 }] },
    { op: 'add_jobs', jobs: [{ queue: 't', payload: 1 }] },
    { op: 'call', machine: 'counter', command: 'add', input: { by: 1 } },
  ]);
  const lock = { lock: 't', token: results[0]?.token };
  const { id: job, token } = await claim(api, 't');
  const start = { action: 'start', id: job, token, name: 'a', maxAttempts: 1 };
  await api.call('POST /v1/steps', { body: { steps: [start] } });
  await runOperations(api, [
    { op: 'guard', ...lock },
    { op: 'renew', ...lock, ttl: 600 },
    { op: 'release', ...lock },
    { op: 'revoke', leases: [results[1]?.lease] },
    { op: 'guard', job, token },
    { op: 'send', job, name: 'a' },
    { op: 'complete_step', job, token, name: 'a' },
    { op: 'complete_job', job, token },
    { op: 'add_jobs', jobs: [{ id: 'later', queue: 'later', payload: 1, delayMs: 600_000 }] },
    { op: 'promote_job', job: 'later' },
    { op: 'cancel_job', job: 'later' },
  ]);
  await api.call('DELETE /v1/machines/{machine}', { path: ['counter'] });
}

export async function tourJobs(api: CheckedGateway): Promise<void> {
  const path = ['job'];
  const job = {
    id: 'job',
    queue: 'q',
    payload: { a: 1 },
    backoff: { ms: 600_000 },
    trace: { a: 'b' },
  };
  const act = async (action: string, fields: object = {}): Promise<void> => {
    const { token } = await claim(api, 'q');
    await api.call('POST /v1/jobs/{id}/heartbeat', { path, body: { token, progress: 1 } });
    await api.call('POST /v1/jobs/{id}/logs', { path, body: { token, lines: ['a'] } });
    const step = { id: 'job', token, name: action };
    const steps = [
      { action: 'start', ...step, maxAttempts: 1 },
      { action: 'fail', ...step, attempt: 1, error: { message: 'a' } },
      { action: 'sleep', ...step, delayMs: 600_000 },
      { action: 'receive', ...step, index: 0 },
      { action: 'receive', ...step, index: 1 },
    ];
    await api.call('POST /v1/jobs/{id}/messages', { path, body: { name: action, data: 1 } });
    await api.call('POST /v1/steps', { body: { steps } });
    await api.call('GET /v1/jobs/{id}/steps', { path });
    await api.call('POST /v1/jobs/held', { body: { jobs: [{ id: 'job', token }] } });
    const jobs = ['job', 'missing'].map(id => ({ id, token, action: 'heartbeat' }));
    await api.call('POST /v1/jobs/settle', {
      body: { jobs, claim: { worker: 'w', queues: ['none'] } },
    });
    for (const query of ['', 'idle=true']) await api.call('GET /v1/workers', { query });
    await api.call('GET /v1/jobs/{id}', { path });
    await api.call(`POST /v1/jobs/{id}/${action}`, { path, body: { token, ...fields } });
  };
  await api.call('POST /v1/jobs', { body: job });
  await api.call('POST /v1/jobs', { body: [job] });
  const child = JSON.stringify({ id: 'child', payload: 1, after: ['job'] });
  await api.call('POST /v1/jobs', {
    body: child,
    headers: { 'content-type': 'application/x-ndjson' },
  });
  await act('release');
  await act('postpone', { delayMs: 600_000 });
  await api.call('POST /v1/jobs/{id}/promote', { path });
  await act('fail', { error: 'failed', stack: 'at a', causes: ['b'] });
  await api.call('GET /v1/jobs');
  await api.call('POST /v1/jobs/{id}/promote', { path });
  await act('complete', { result: [1] });
  await api.call('GET /v1/jobs');
  await api.call('GET /v1/jobs/{id}/logs', { path });
  await api.watch('GET /v1/jobs/events', { query: 'id=job&after=0&details=true' }, 'done');
  for (const request of [
    'GET {}',
    'GET {}/after',
    'DELETE {}',
    'POST {}/retry',
    'POST {}/remove',
  ]) {
    await api.call(request.replace('{}', '/v1/jobs/{id}'), { path: ['child'] });
  }
  await api.call('POST /submit', { body: { id: 1, command: 'x' } });
  await api.call('POST /v1/jobs/bulk', {
    body: { action: 'cancel', queue: 'submitted', state: 'ready' },
  });
}

export async function tourQueues(api: CheckedGateway): Promise<void> {
  const path = ['q'];
  const settings = { rate: { count: 5, perMs: 1000 }, keep: {}, defaults: { backoff: {} } };
  await api.call('PATCH /v1/queues/{queue}', { path, body: settings });
  await api.call('GET /v1/queues/{queue}', { path });
  for (const query of ['', 'limit=1']) await api.call('GET /v1/queues', { query });
  await api.call('POST /v1/queues/{queue}/clean', { path, body: { state: 'done' } });
  await api.call('DELETE /v1/queues/{queue}/deduplication/{id}', { path: ['q', 'id'] });
  await api.call('PUT /v1/schedules/{id}', { path, body: { cron: '0 8 * * *', payload: 1 } });
  await api.call('GET /v1/schedules');
  await api.call('GET /v1/bullmq/schedulers');
  await api.call('PUT /v1/schedules/{id}', { path, body: { everyMs: 1000, payload: 1 } });
  await until('an occurrence', async () => {
    const { fires } = await api.call<{ fires: unknown[] }>('GET /v1/schedules/{id}', { path });
    return fires.length > 0;
  });
  await api.call('DELETE /v1/schedules/{id}', { path });
  const operations = [{ op: 'bullmq.configure', queue: 'b', change: { type: 'pause' } }];
  const queries = [{ query: 'bullmq.queue', queue: 'b' }];
  await api.call('POST /v1/bullmq/write', { body: { operations } });
  await api.call('POST /v1/bullmq/read', { body: { queries } });
  await api.call('POST /v1/bullmq/events', { body: { queue: 'b', after: 0, waitMs: 1000 } });
}
