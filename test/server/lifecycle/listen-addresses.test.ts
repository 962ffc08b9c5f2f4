import { mock } from 'node:test';
import test from 'ava';
import { type Endpoint, encodeAddress } from '../../../src/common/addresses.ts';
import { view } from '../../../src/consensus/index.ts';
import type { Config } from '../../../src/consensus/state/types.ts';
import { ListenAddresses } from '../../../src/server/lifecycle/listen-addresses.ts';
import { nodeId, replica, threeServers } from '../../consensus/fixtures.ts';

const movedTo = (address: string): Config => ({
  ...threeServers,
  members: threeServers.members.map(member =>
    member.id === 'n0' ? { ...member, address, hasMoved: true } : member,
  ),
});

/** Returns the listen addresses of a fake server, and a function that changes its address. */
function startListening() {
  const openAddresses = new Set<string>(['127.0.0.1:1']);
  const grpc = {
    listen: (endpoint: Endpoint) =>
      Promise.resolve(void openAddresses.add(encodeAddress(endpoint))),
    stopListening: (endpoint: Endpoint) => void openAddresses.delete(encodeAddress(endpoint)),
  };
  const addresses = new ListenAddresses(nodeId('n0'), { log: () => undefined } as never);
  const server = view(replica());
  addresses.start(server, grpc as never, { host: '127.0.0.1', port: 1 });
  const moveTo = async (address: string): Promise<void> => {
    addresses.update(view(replica({ config: movedTo(address) })));
    await new Promise(setImmediate);
  };
  return { open: openAddresses, moveTo };
}

test.serial(
  'a server whose address changes stops listening on the old address after 30 seconds',
  async t => {
    mock.timers.enable({ apis: ['setTimeout'] });
    t.teardown(() => mock.timers.reset());
    const { open: openAddresses, moveTo } = startListening();
    await moveTo('127.0.0.1:2');
    t.deepEqual([...openAddresses], ['127.0.0.1:1', '127.0.0.1:2']);
    mock.timers.tick(30_000);
    t.deepEqual([...openAddresses], ['127.0.0.1:2']);
  },
);

test.serial(
  'a server whose address changes and changes back within 30 seconds keeps listening on the original address',
  async t => {
    mock.timers.enable({ apis: ['setTimeout'] });
    t.teardown(() => mock.timers.reset());
    const { open: openAddresses, moveTo } = startListening();
    await moveTo('127.0.0.1:2');
    mock.timers.tick(10_000);
    await moveTo('127.0.0.1:1');
    mock.timers.tick(30_000);
    t.deepEqual([...openAddresses], ['127.0.0.1:1']);
  },
);
