import test from 'ava';
import { createClient } from '../../src/sdk/client.ts';
import { startCluster } from '../../src/testing/index.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

/** Reads how many requests of a route a gateway has served. */
async function countRequests(url: string, route = '/v1/txn'): Promise<number> {
  const lines = (await (await fetch(`${url}/metrics`)).text()).split('\n');
  return lines
    .filter(line => line.startsWith('gossip_raft_http_request_seconds_count{'))
    .filter(line => line.includes(`"${route}"`))
    .reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0);
}

test("a client's journal reads and writes reach the leader's gateway, also after that leader is killed", async t => {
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
      const before = await countRequests(url);
      for (let left = 5; left > 0; left -= 1) {
        count += 1;
        t.is(await client.kv.increment('count'), count);
      }
      return (await countRequests(url)) === before + 5;
    });
  await until("a read at the leader's gateway", async () => {
    await client.log.read();
    return (await countRequests(firstUrl, '/v1/entries')) > 0;
  });
  await writeUntilAt(firstUrl);
  await cluster.killLeader();
  await writeUntilAt(await getLeaderUrl());
});

test("a new leader's gateway reports its role before any write has passed through it", async t => {
  const cluster = await TestCluster.create(t);
  const ports = await freePorts(cluster.ids.length);
  for (const [index, id] of cluster.ids.entries()) {
    cluster.extraFlags.set(id, ['--http', String(ports[index])]);
    cluster.startServer(id);
  }
  cluster.startGateway();
  const leader = await cluster.leader();
  const others = ports
    .filter((_, index) => cluster.ids[index] !== leader)
    .map(port => `http://127.0.0.1:${port}`);
  for (const url of others) {
    const put = () => fetch(`${url}/v1/kv/key`, { method: 'PUT', body: 'value' });
    await until(`a write at ${url}`, async () => (await put().catch(() => undefined))?.ok === true);
  }
  const leads = async (url: string) =>
    (await fetch(`${url}/livez`)).headers.get('x-raft-gateway')?.startsWith('leader');

  // Unlike a kill, this leaves the connections of the other gateways open.
  cluster.signal(leader, 'SIGSTOP');

  await t.notThrowsAsync(
    until('a successor', async () => (await Promise.all(others.map(leads))).includes(true)),
  );
  cluster.signal(leader, 'SIGCONT');
});
