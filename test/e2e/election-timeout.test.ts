import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

test('the election timeout of a follower that pauses is reported, and falls soon after it recovers', async t => {
  const cluster = await TestCluster.start(t, { timing: 'default' });
  const { leader } = await cluster.waitForHealth('GREEN');
  const follower = cluster.ids.find(id => id !== leader) ?? '';
  const readTimeoutMs = async (): Promise<number> =>
    (await cluster.view()).members.find(({ id }) => id === follower)?.election_timeout_ms ?? 0;
  await until(
    'pauses to lengthen the timeout',
    async () => {
      cluster.signal(follower, 'SIGSTOP');
      await sleep(1500);
      cluster.signal(follower, 'SIGCONT');
      return (await readTimeoutMs()) > 20_000;
    },
    60_000,
  );
  const metrics = await (await cluster.fetch('/metrics')).text();
  const pattern = `^gossip_raft_server_election_timeout_seconds{server="${follower}"} (.+)$`;
  t.true(Number(new RegExp(pattern, 'm').exec(metrics)?.[1]) > 1);
  // At a tenth of the configured timeout per heartbeat, this would take 30 s.
  await until('the timeout to fall', async () => (await readTimeoutMs()) < 5000, 15_000);
});
