import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { ServerConnection } from '../../src/client/connection/server-connection.ts';
import { readKeyFrom } from '../fixtures/commands.ts';
import { identityWithoutId, TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

/**
 * Timing for the followers. The leader's election timeout and lease are both 5 s, so a voter that
 * used its own lease duration would vote 4 s too early.
 */
const shorterTiming = { profile: 'default', electionMs: 2000, leaseMs: 500 };

test('a partitioned leader serves no stale lease read while followers have shorter timeouts', async t => {
  t.timeout(90_000);
  const cluster = await TestCluster.start(t, { timing: 'wan', hasProxies: true });
  const leader = await cluster.leader();
  const others = cluster.ids.filter(id => id !== leader);
  // Restart the followers with a much shorter lease than the leader's.
  for (const id of others) {
    const path = join(cluster.folder, `${id}.json`);
    const file = JSON.parse(readFileSync(path, 'utf8'));
    await cluster.kill(id);
    writeFileSync(path, JSON.stringify({ ...file, timing: shorterTiming }));
    // With this timing, the gossip of the killed process still says that it follows.
    await cluster.put([{ id }]);
    cluster.startServer(id);
    await cluster.entriesPerServer();
  }
  t.is(await cluster.leader(), leader);
  t.is((await cluster.send('PUT', '/v1/kv/a', 'old')).status, 201);
  const connection = new ServerConnection(cluster.addressOf(leader), () => identityWithoutId);
  const read = async (): Promise<string | undefined> =>
    (await readKeyFrom(connection, 'a', 'CONSISTENCY_LEASE', 1000))?.value;
  await until('a lease read from the leader', async () => (await read()) === 'old');
  for (const id of cluster.ids) if (id !== leader) cluster.partition(leader, id);
  let isWritten = false;
  const majorityWrite = until('the majority to accept a write', async () => {
    const { status } = await cluster.send('PUT', '/v1/kv/a', 'new');
    isWritten = status < 300;
    return isWritten;
  });
  let leaseReadCount = 0;
  while (!isWritten) if ((await read()) !== undefined) leaseReadCount += 1;
  await majorityWrite;
  for (let attempt = 0; attempt < 50; attempt += 1) {
    const value = await read();
    t.true(value === undefined || value === 'new', `read ${attempt} after the write: ${value}`);
  }
  t.log(`the partitioned leader served ${leaseReadCount} lease reads, all before the write`);
  connection.close();
});
