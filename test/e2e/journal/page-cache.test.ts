import test from 'ava';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { openClient } from '../../sdk/client/conformance.ts';

test('repeated reads hit the cache, and the first trim empties it', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  const client = openClient(cluster, 'http');
  t.teardown(() => client.close());
  const { log } = client;
  const readSeqs = async (options: Parameters<typeof log.read>[0]) =>
    (await log.read({ allowTruncated: true, ...options })).entries.map(({ seq }) => seq);
  const untilCounted = (result: string, count: number) =>
    until(`${count} reads with the result ${result}`, async () => {
      const metrics = await (await fetch(`${cluster.url}/metrics`)).text();
      return metrics.includes(`page_cache_reads_total{server="n0",result="${result}"} ${count}\n`);
    });
  for (const stream of ['a', 'b', 'a']) await log.append([{}], { stream });
  for (let count = 0; count < 3; count += 1) {
    t.deepEqual(await readSeqs({ stream: 'a' }), [1, 3]);
    t.deepEqual(await readSeqs({ from: 2, limit: 1 }), [2]);
  }
  await untilCounted('hit', 3);
  await log.trim({ stream: 'b', before: 3 });
  t.deepEqual(await readSeqs({ stream: 'a' }), [1, 3]);
  t.deepEqual(await readSeqs({ from: 2, limit: 1 }), [3]);
  await untilCounted('miss', 5);
});
