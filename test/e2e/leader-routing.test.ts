import test from 'ava';
import { createClient } from '../../src/sdk/client.ts';
import { startCluster } from '../../src/testing/index.ts';
import { until } from '../fixtures/until.ts';

/** Reads how many transactions a gateway has served. */
async function countWrites(url: string): Promise<number> {
  const lines = (await (await fetch(`${url}/metrics`)).text()).split('\n');
  return lines
    .filter(line => /^gossip_raft_http_request_seconds_count\{.*"\/v1\/txn"/.test(line))
    .reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0);
}

test("a client's writes reach the leader's gateway, also after that leader is killed", async t => {
  const cluster = await startCluster();
  t.teardown(() => cluster.stop());
  const getLeaderUrl = async () =>
    cluster.endpoints[cluster.servers.indexOf(await cluster.leader())] ?? '';
  const firstUrl = await getLeaderUrl();
  const client = createClient({
    endpoints: [...cluster.endpoints.filter(url => url !== firstUrl), firstUrl],
  });
  t.teardown(() => client.close());
  let count = 0;
  const writeUntilAt = (url: string) =>
    until(`five writes in a row at ${url}`, async () => {
      const before = await countWrites(url);
      for (let left = 5; left > 0; left -= 1) {
        count += 1;
        t.is(await client.kv.increment('count'), count);
      }
      return (await countWrites(url)) === before + 5;
    });
  await writeUntilAt(firstUrl);
  await cluster.killLeader();
  await writeUntilAt(await getLeaderUrl());
});
