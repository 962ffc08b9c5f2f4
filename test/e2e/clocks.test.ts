import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import test from 'ava';
import { type ClusterError, connect, type TransactResponse } from '../../src/sdk/client.ts';
import { append, txn } from '../fixtures/commands.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

const asText = { 'content-type': 'text/plain' };
const aheadMs = 25 * 60 * 60 * 1000;
/** A Node.js flag that moves `Date.now()` 25 hours ahead. */
const clockAheadFlag = `--import=data:text/javascript,const now=Date.now;Date.now=()=>now()+${aheadMs}`;

const transferTo = (cluster: TestCluster, id: string): Promise<string> =>
  until(`${id} leads`, async () => {
    const leader = await cluster.leader();
    if (leader === id) return id;
    await cluster.send('POST', '/v1/leader/transfer', JSON.stringify({ to: id }));
    return undefined;
  });

test.serial(
  'a leader whose clock is 25 hours ahead neither delays the expiry of keys and locks nor expires idempotency keys early',
  async t => {
    const cluster = await TestCluster.create(t, { timing: 'fast' });
    cluster.startServer('n0', [clockAheadFlag]);
    cluster.startServer('n1');
    cluster.startServer('n2');
    cluster.startGateway();
    await transferTo(cluster, 'n1');
    const idempotencyHeaders = { 'idempotency-key': 'order 66' };
    const first = await cluster.put([{ order: 66 }], idempotencyHeaders);
    t.is(first.headers.get('idempotency-window-seconds'), String(24 * 60 * 60));
    await transferTo(cluster, 'n0');
    const ttl = { method: 'PUT', path: '/v1/kv/soon?ttl=2' } as const;
    t.is((await cluster.send(ttl.method, ttl.path, 'gone', asText)).status, 201);
    t.is((await cluster.send('POST', '/v1/locks/l/acquire', '{"holder":"x","ttl":2}')).status, 200);
    await transferTo(cluster, 'n2');
    // Expiry may be delayed by the time without a leader, but not by the clock skew.
    await until('the key to expire', async () => {
      const { status } = await cluster.send('GET', '/v1/kv/soon');
      return status === 404;
    });
    await until('another holder to acquire the lock', async () => {
      const { status } = await cluster.send(
        'POST',
        '/v1/locks/l/acquire',
        '{"holder":"y","ttl":2}',
      );
      return status === 200;
    });
    const retriedPut = await cluster.put([{ order: 66 }], idempotencyHeaders);
    t.is(retriedPut.headers.get('idempotent-replayed'), 'true');
    t.is(retriedPut.body['first'], first.body['first']);
  },
);

test.serial(
  'at idempotencyMaxBytes, writes with a new idempotency key get 429, while retries with a stored key are still deduplicated',
  async t => {
    const mebibyte = 1024 * 1024;
    // Each key takes 76 bytes including its stored result.
    const attemptCount = mebibyte / 64;
    // The rest of the table stays free for other callers.
    const shareBytes = (mebibyte * 7) / 8;
    const cluster = await TestCluster.start(t, {
      timing: 'fast',
      limits: { idempotencyMaxBytes: mebibyte },
    });
    const client = connect({ config: join(cluster.folder, 'client.json') });
    t.teardown(async () => client.close());
    const post = (name: string, timeoutMs = 30_000): Promise<TransactResponse> => {
      const idempotency = { key: name, fingerprint: 'empty' };
      return client.transact(txn(append(randomUUID(), 1, '[{}]')), { timeoutMs, idempotency });
    };
    const codes = new Map<string, number>();
    let nextIndex = 0;
    const writer = async (): Promise<void> => {
      while (nextIndex < attemptCount) {
        nextIndex += 1;
        const code = await post(`key ${nextIndex}`).then(
          () => 'done',
          (error: ClusterError) => error.code,
        );
        codes.set(code, (codes.get(code) ?? 0) + 1);
      }
    };
    await Promise.all(Array.from({ length: 500 }, writer));
    const capacity = codes.get('done') ?? 0;
    t.true(capacity > shareBytes / 80 && capacity < shareBytes / 70, `${capacity}`);
    t.deepEqual(Object.fromEntries(codes), {
      done: capacity,
      idempotencyFull: nextIndex - capacity,
    });

    const rejectedPut = await cluster.put([{ the: 'next' }], { 'idempotency-key': 'the next' });
    t.is(rejectedPut.status, 429);
    t.like(rejectedPut.body, { code: 'idempotencyFull', outcome: 'rejected' });
    t.is((await cluster.put([{ without: 'a key' }])).body['first'], capacity + 1);
    const { result, isReplay } = await post('key 1');
    t.true(isReplay);
    t.like(result.type === 'done' ? result.answers[0] : undefined, { first: 1, last: 1 });
    const { body: metrics } = await cluster.send('GET', '/metrics');
    const leader = await cluster.leader();
    const readMetric = (name: string): string | undefined =>
      new RegExp(`idempotency_${name}{server="${leader}"} (.*)`).exec(metrics)?.[1];
    t.is(readMetric('keys'), String(capacity));
    t.true(Number(readMetric('bytes')) > 0.99 * shareBytes);
    t.true(Number(readMetric('bytes')) <= 1.01 * shareBytes);
    t.is(readMetric('window_seconds'), '86400');
  },
);
