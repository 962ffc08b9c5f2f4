import test from 'ava';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

/** Once the server listens, each iteration of its event loop takes 300 ms, without using the CPU. */
const starve = `
  import { subscribe } from 'node:diagnostics_channel';
  const pause = () => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 300);
    setImmediate(pause);
  };
  let first;
  subscribe('net.server.socket', () => (first ??= setImmediate(pause)));`;

test('secured peers connect to a server whose event loop is starved', async t => {
  const cluster = await TestCluster.start(t, { security: 'require', timing: 'default' });
  await cluster.waitForHealth('GREEN');
  const countLinks = async (): Promise<number> => {
    const read = (id: string) =>
      cluster.get<{ connected_peers?: string[] }>(`/v1/gossip?server=${id}`);
    const replies = await Promise.all(['n0', 'n1'].map(read));
    return replies.filter(({ body }) => body.connected_peers?.includes('n2')).length;
  };
  await cluster.kill('n2');
  await until('the links are down', async () => (await countLinks()) === 0);
  cluster.startServer('n2', [`--import=data:text/javascript,${encodeURIComponent(starve)}`]);
  await t.notThrowsAsync(until('both links are up', async () => (await countLinks()) === 2));
});
