import test from 'ava';
import { mebibyte } from '../../src/common/types.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

const binaryHeaders = { 'content-type': 'application/octet-stream', 'X-Deadline-Ms': '60000' };

/* Replicating one value takes two seconds, which is twice the election timeout. */
test.serial('consecutive 8 MiB writes over slow links succeed without a leader change', async t => {
  const cluster = await TestCluster.start(t, {
    timing: 'default',
    hasProxies: true,
    linkBytesPerSecond: 4 * mebibyte,
  });
  const leader = await cluster.leader();
  const { term } = await cluster.view();
  const values = [1, 2, 3].map(fill => Buffer.alloc(8 * mebibyte, fill));
  for (const [index, value] of values.entries()) {
    const { status, body } = await cluster.send('PUT', `/v1/kv/${index}`, value, binaryHeaders);
    t.is(status, 201, body);
  }
  const view = await cluster.view();
  t.is(view.leader, leader);
  t.is(view.term, term);
  for (const id of cluster.ids) {
    for (const [index, value] of values.entries()) {
      await until(`value ${index} at ${id}`, async () => {
        const path = `/v1/kv/${index}?consistency=local&server=${id}`;
        const response = await fetch(`${cluster.url}${path}`);
        return Buffer.from(await response.arrayBuffer()).equals(value);
      });
    }
  }
});
