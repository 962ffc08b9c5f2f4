import { mock } from 'node:test';
import test from 'ava';
import { addressText, type Endpoint } from '../../../src/common/addresses.ts';
import { view } from '../../../src/consensus/index.ts';
import type { Config } from '../../../src/consensus/state/types.ts';
import { ListeningPlaces } from '../../../src/server/lifecycle/listen-addresses.ts';
import { nodeId, replica, threeServers } from '../../consensus/fixtures.ts';

const movedTo = (address: string): Config => ({
  ...threeServers,
  members: threeServers.members.map(member =>
    member.id === 'n0' ? { ...member, address, hasMoved: true } : member,
  ),
});

/** Returns the open addresses of a fake server, and a function that moves the server. */
function listening() {
  const open = new Set<string>(['127.0.0.1:1']);
  const grpc = {
    listen: (place: Endpoint) => Promise.resolve(void open.add(addressText(place))),
    leave: (place: Endpoint) => void open.delete(addressText(place)),
  };
  const places = new ListeningPlaces(nodeId('n0'), { say: () => undefined } as never);
  const server = view(replica());
  places.start(server, grpc as never, { host: '127.0.0.1', port: 1 });
  const send = async (address: string): Promise<void> => {
    places.follow(view(replica({ config: movedTo(address) })));
    await new Promise(setImmediate);
  };
  return { open, send };
}

test.serial('a moved server closes its old address after 30 seconds', async t => {
  mock.timers.enable({ apis: ['setTimeout'] });
  t.teardown(() => mock.timers.reset());
  const { open, send } = listening();
  await send('127.0.0.1:2');
  t.deepEqual([...open], ['127.0.0.1:1', '127.0.0.1:2']);
  mock.timers.tick(30_000);
  t.deepEqual([...open], ['127.0.0.1:2']);
});

test.serial(
  'a server moved back within the grace period keeps its original address open',
  async t => {
    mock.timers.enable({ apis: ['setTimeout'] });
    t.teardown(() => mock.timers.reset());
    const { open, send } = listening();
    await send('127.0.0.1:2');
    mock.timers.tick(10_000);
    await send('127.0.0.1:1');
    mock.timers.tick(30_000);
    t.deepEqual([...open], ['127.0.0.1:1']);
  },
);
