import test from 'ava';
import { LeaderFinder } from '../../../src/client/connection/leader-finder.ts';
import { ServerCalls } from '../../../src/client/connection/server-calls.ts';
import { ServerConnection } from '../../../src/client/connection/server-connection.ts';
import { ServerDirectory } from '../../../src/client/connection/server-directory.ts';
import { replaceSystem, wait } from '../../../src/common/platform/system.ts';
import { writeConfig } from '../../../src/transport/wire/gossip.ts';
import { threeServers } from '../../consensus/fixtures.ts';

/** Creates a directory of 3 voters and 47 non-voters, whose status requests are recorded. */
function createDirectory(isUp: (id: string) => boolean) {
  const [template] = threeServers.members;
  const members = Array.from({ length: 50 }, (_, index) => ({
    ...template,
    ...{ id: `n${index}`, isVoter: index < 3, staysNonVoter: index >= 3 },
  }));
  const config = writeConfig({ ...threeServers, members } as never);
  const seeds = members.map(({ id, isVoter }) => ({
    id,
    host: 'localhost',
    port: 1,
    isNonVoter: !isVoter,
  }));
  const directory = new ServerDirectory('test', seeds);
  const asked = new Set<string>();
  for (const connection of directory.connections) {
    connection.describe = () => {
      asked.add(connection.id);
      const description = { config, facts: [], leadsTerm: connection.id === 'n1' ? 1 : undefined };
      return isUp(connection.id)
        ? Promise.resolve({ description } as never)
        : Promise.reject(new Error('down'));
    };
  }
  return { directory, asked };
}

test('a client asks only the voters for the cluster ID and the leader', async t => {
  const { directory, asked } = createDirectory(() => true);
  t.teardown(() => directory.close());
  await directory.identify();
  t.is((await new LeaderFinder(directory).find())?.id, 'n1');
  t.deepEqual([...asked], ['n0', 'n1', 'n2']);
});

test('a client finds a promoted leader that its file still lists as a non-voter', async t => {
  const { directory } = createDirectory(() => true);
  t.teardown(() => directory.close());
  directory.setSeeds(
    directory.addresses.map(seed => (seed.id === 'n1' ? { ...seed, isNonVoter: true } : seed)),
  );
  await directory.identify();
  t.is((await new LeaderFinder(directory).find())?.id, 'n1');
});

test('a client learns the cluster ID from a non-voter if no voter responds', async t => {
  const { directory } = createDirectory(id => id === 'n7');
  t.teardown(() => directory.close());
  await directory.identify();
  t.is(directory.cluster.clusterId, 'cluster');
});

test.serial(
  'a client spreads its reads over 7 of 50 servers, and asks no other non-voter',
  async t => {
    t.teardown(replaceSystem({ now: () => 0 }));
    const { directory, asked } = createDirectory(() => true);
    t.teardown(() => directory.close());
    const calls = new ServerCalls(directory);
    await directory.identify();
    await directory.nearest.measureNonVoters();
    const used = new Set<string>();
    for (let count = 0; count < 100; count += 1) {
      await calls.callAny(1000, ({ id }) => {
        used.add(id);
        return Promise.resolve({});
      });
    }
    t.is(used.size, 7);
    t.deepEqual(
      [...asked].slice(3).filter(id => !used.has(id)),
      [],
    );
  },
);

test.serial('the first watches of many clients use all servers but a silent one', async t => {
  t.teardown(replaceSystem({ now: () => 0 }));
  const picked = new Set<string | undefined>();
  for (let client = 0; client < 50; client += 1) {
    const restore = replaceSystem({ random: () => (client + 0.5) / 50 });
    const { directory } = createDirectory(id => id !== 'n0');
    restore();
    await directory.identify();
    await directory.nearest.measureNonVoters();
    picked.add(directory.nearest.list('current')[0]?.id);
    directory.close();
  }
  t.false(picked.has('n0'));
  t.true(picked.size > 40);
});

test.serial(
  'a client asks its other seeds once all members that it knows were removed',
  async t => {
    const withMembers = (at: number) => ({
      ...threeServers,
      id: { ...threeServers.id, version: threeServers.id.version + at },
      members: threeServers.members.slice(at, at + 2),
    });
    let config = withMembers(0);
    const { describe } = ServerConnection.prototype;
    ServerConnection.prototype.describe = async function () {
      const isMember = config.members.some(({ id }) => id === this.id);
      return { description: { config: isMember ? writeConfig(config) : null } } as never;
    };
    const seeds = threeServers.members.map(({ id }) => ({ id, host: 'localhost', port: 1 }));
    const directory = new ServerDirectory('test', seeds);
    t.teardown(() => {
      directory.close();
      ServerConnection.prototype.describe = describe;
    });
    await directory.identify();
    t.deepEqual(directory.config?.id, config.id);
    config = withMembers(2);
    directory.start();
    while (directory.get(seeds[2]?.id) === undefined) await wait(50);
    t.is(directory.connections.length, 1);
  },
);
