import test from 'ava';
import { mebibyte } from '../../src/common/types.ts';
import { createClient } from '../../src/sdk/client/create-client.ts';
import { Queue, Worker } from '../../src/sdk/jobs/index.ts';
import { startCluster } from '../../src/testing/test-cluster.ts';
import { until } from '../fixtures/until.ts';

const edit = {
  success: [
    { op: 'get', key: 'document' },
    { op: 'increment', key: 'edits', by: 1 },
  ],
} as const;

test('large results never block the SDK, and a full idempotency table blocks no job and is reported', async t => {
  const limits = { memoryQuotaBytes: 16 * mebibyte, idempotencyMaxBytes: mebibyte };
  const cluster = await startCluster({ servers: 1, configuration: { timing: 'fast', limits } });
  t.teardown(() => cluster.stop());
  const [url = ''] = cluster.endpoints;
  const client = createClient({ endpoints: [url] });
  const queue = new Queue(url, 'mail');
  t.teardown(() => Promise.all([client.close(), queue.close()]).then(() => undefined));
  await client.kv.put('document', 'x'.repeat(60_000));
  for (let count = 0; count < 150; count += 1) await client.transaction(edit);
  t.is((await client.cluster.status()).health, 'GREEN');

  const send = (method: string, path: string, key: string, body?: object): Promise<Response> => {
    const headers = { 'idempotency-key': key, 'content-type': 'application/json' };
    return fetch(`${url}${path}`, { method, headers, body: body ? JSON.stringify(body) : null });
  };
  let count = 0;
  for (const valueBytes of [60_000, 1000]) {
    await client.kv.put('document', 'x'.repeat(valueBytes));
    while (await client.transaction(edit, { idempotencyKey: `edit-${count}` }).catch(() => false))
      count += 1;
  }
  await t.throwsAsync(client.kv.put('key', 'value', { idempotencyKey: 'new' }), {
    code: 'idempotencyFull',
  });
  await until(
    'health to show the full table',
    async () => (await client.cluster.status()).health !== 'GREEN',
  );
  await until('the log to name it', () => cluster.logs('n0').includes('condition idempotencyFull'));

  const first = await queue.add('send', null);
  const claim = await fetch(`${url}/v1/jobs/claim`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ worker: 'plain', queues: ['mail'] }),
  });
  const { jobs } = (await claim.json()) as { jobs: { token: number }[] };
  for (const action of ['heartbeat', 'complete'])
    t.is(
      (await send('POST', `/v1/jobs/${first.id}/${action}`, action, { token: jobs[0]?.token }))
        .status,
      200,
    );

  let runs = 0;
  const worker = new Worker(url, 'mail', () => {
    runs += 1;
  });
  t.teardown(() => worker.close());
  const { id } = await queue.add('send', null);
  await queue.finished(id);
  t.is(runs, 1);
  t.is((await send('PATCH', '/v1/queues/mail', 'pause', { paused: true })).status, 200);
  t.is((await send('DELETE', '/v1/kv/edits', 'delete')).status, 200);
});
