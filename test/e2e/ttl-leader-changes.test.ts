import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

test('a key with a TTL expires despite repeated leader changes, while a key whose lease is renewed does not', async t => {
  const cluster = await TestCluster.start(t, { timing: 'default' });
  await cluster.waitForHealth('GREEN');
  const startedAtMs = performance.now();
  const { lease } = JSON.parse((await cluster.send('PUT', '/v1/kv/kept?ttl=6', 'x')).body);
  await cluster.send('PUT', '/v1/kv/token?ttl=6', 'x');
  await until('the key expires', async () => {
    t.is((await cluster.send('POST', `/v1/leases/${lease}/keepalive`)).status, 200);
    t.is((await cluster.send('POST', '/v1/leader/transfer')).status, 200);
    await sleep(2200);
    return (await cluster.send('GET', '/v1/kv/token')).status === 404;
  });
  t.true(performance.now() - startedAtMs >= 6000);
  t.is((await cluster.send('GET', '/v1/kv/kept')).status, 200);
});
