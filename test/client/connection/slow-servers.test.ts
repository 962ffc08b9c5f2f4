import { setTimeout as wait } from 'node:timers/promises';
import test from 'ava';
import { fetchClusterView } from '../../../src/client/cluster/cluster-view.ts';
import { LeaderFinder } from '../../../src/client/connection/leader-finder.ts';
import { ServerCalls } from '../../../src/client/connection/server-calls.ts';
import type { ServerDirectory } from '../../../src/client/connection/server-directory.ts';
import { writeConfig } from '../../../src/transport/wire/gossip.ts';
import { threeServers } from '../../consensus/fixtures.ts';
import { connectToFakeServers } from '../../fixtures/fake-servers.ts';

const latencyMs = 1200;

async function respond<Reply>(reply: Reply, limitMs: number): Promise<Reply> {
  await wait(Math.min(latencyMs, limitMs));
  if (limitMs < latencyMs) throw new Error('timed out');
  return reply;
}

const leader = {
  id: 'n0',
  path: { relays: [] },
  describe: (limitMs: number) => respond({ description: { facts: [], leadsTerm: 1 } }, limitMs),
};
const directory = {
  connections: [leader],
  voterConnections: [leader],
  nearest: { list: () => [leader], getRoundTripMs: () => 0, recordRead: () => undefined },
  identify: () => Promise.resolve(),
  get: (id: string) => (id === leader.id ? leader : undefined),
} as unknown as ServerDirectory;

test('a leader that responds more slowly than one search is found by a later one', async t => {
  const finder = new LeaderFinder(directory);
  for (let count = 0; count < 20 && finder.leader === undefined; count += 1) await finder.find();
  t.is(finder.leader, 'n0');
});

for (const method of ['callLeader', 'callAny'] as const) {
  test(`${method} succeeds on a server that is slower than the first attempt`, async t => {
    const calls = new ServerCalls(directory);
    t.deepEqual(await calls[method](30_000, (_, limitMs) => respond({}, limitMs)), {});
  });
}

test('the membership and the status are read from a server that is slower than the first attempt', async t => {
  const config = writeConfig({ ...threeServers, members: threeServers.members.slice(0, 1) });
  const reply = { description: { server: 'n0', facts: [], config } };
  const client = await connectToFakeServers(t, [
    { DescribeServer: (_, callback) => void setTimeout(() => callback(null, reply), latencyMs) },
  ]);
  t.is((await client.currentConfig(10_000)).clusterId, threeServers.clusterId);
  t.true((await fetchClusterView(client)).members[0]?.reachable);
});
