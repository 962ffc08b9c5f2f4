import test from 'ava';
import { fetchLeaderConfig } from '../../../src/cli/run/held-edit.ts';
import { ServerCalls } from '../../../src/client/connection/server-calls.ts';
import { ServerDirectory } from '../../../src/client/connection/server-directory.ts';
import { writeConfig } from '../../../src/transport/wire/gossip.ts';
import { threeServers } from '../../consensus/fixtures.ts';
import { connectToFakeServers, type FakeServer } from '../../fixtures/fake-servers.ts';

const describeAfter = (delayMs: number, fields: object): FakeServer => ({
  DescribeServer: (_, callback) =>
    void setTimeout(() => callback(null, { description: { facts: [], ...fields } }), delayMs),
});

test('the members are read from a leader that is too slow for the first search', async t => {
  const outdated = { ...threeServers, members: threeServers.members.slice(0, 2) };
  const client = await connectToFakeServers(t, [
    describeAfter(0, { server: 'n0', config: writeConfig(outdated) }),
    describeAfter(700, { server: 'n1', config: writeConfig(threeServers), leadsTerm: 1 }),
  ]);
  const directory = new ServerDirectory('test', client.servers);
  t.teardown(() => directory.close());
  const { members } = await fetchLeaderConfig(new ServerCalls(directory), 20_000);
  t.is(members.length, 3);
});
