import { setImmediate as nextTurn } from 'node:timers/promises';
import test from 'ava';
import { LeaderFinder } from '../../../src/client/connection/leader-finder.ts';

type ProbeReply = { readonly description: { readonly leadsTerm?: number; readonly facts: [] } };
type Probe = { readonly leadsWithinMs: number; readonly reply: (leadsTerm?: number) => void };

const nearest = { getRoundTripMs: () => 0 };

/** Creates a finder over fake servers whose probes the test answers. */
function createFinder(ids: readonly string[]): {
  finder: LeaderFinder;
  probes: Map<string, Probe>;
} {
  const probes = new Map<string, Probe>();
  const connections = ids.map(id => ({
    id,
    path: { relays: [] },
    describe: (_: number, { leadsWithinMs = 0 }) =>
      new Promise<ProbeReply>(resolve => {
        const reply = (leadsTerm?: number): void =>
          resolve({ description: { facts: [], ...(leadsTerm !== undefined && { leadsTerm }) } });
        probes.set(id, { leadsWithinMs, reply });
      }),
  }));
  return {
    finder: new LeaderFinder({
      get: () => undefined,
      connections,
      voterConnections: connections,
      nearest,
    } as never),
    probes,
  };
}

test('after a failed search, LeaderFinder long-polls the servers and returns a new leader immediately', async t => {
  const { finder, probes } = createFinder(['n0', 'n1']);
  const first = finder.find();
  t.deepEqual(
    [...probes.values()].map(({ leadsWithinMs }) => leadsWithinMs),
    [0, 0],
    'the first search does not long-poll',
  );
  for (const { reply } of probes.values()) reply();
  t.truthy(await first, 'a non-leader is returned as a fallback');

  const second = finder.find();
  t.true([...probes.values()].every(({ leadsWithinMs }) => leadsWithinMs > 0));
  probes.get('n1')?.reply(7);
  t.is((await second)?.id, 'n1', 'the finder does not wait for n0');
});

test('the probe of a new path counts as the claim of its server, but only once', async t => {
  const path = { relays: [], probeReply: undefined as ProbeReply | undefined };
  const claim: ProbeReply = { description: { facts: [], leadsTerm: 7 } };
  const describe = async () => {
    path.probeReply = claim;
    throw new Error('the channel was replaced');
  };
  const connections = [{ id: 'n0', path, describe }];
  const finder = new LeaderFinder({
    get: () => undefined,
    connections,
    voterConnections: connections,
    nearest,
  } as never);
  await finder.find();
  t.is(finder.leader, 'n0');
  await finder.find();
  t.is(finder.leader, undefined);
});

test('LeaderFinder tries the relay that a follower names after its search has ended', async t => {
  const triedPaths: unknown[] = [];
  const path = { relays: [], tryPath: (relays: unknown) => triedPaths.push(relays) };
  let reply = (_: object): void => undefined;
  const lateReply = new Promise(resolve => {
    reply = resolve;
  });
  const follower = { id: 'n0', path, describe: () => lateReply };
  const leader = { id: 'n1', path, describe: () => new Promise(() => undefined) };
  const connections = [follower, leader];
  const finder = new LeaderFinder({
    get: (id: string) => connections.find(connection => connection.id === id),
    addresses: [{ id: 'n0' }, { id: 'n1' }],
    connections,
    voterConnections: connections,
    nearest,
  } as never);
  await finder.find();
  reply({ description: { facts: [], pathToLeader: ['n1'] } });
  await nextTurn();
  t.deepEqual(triedPaths, [[{ id: 'n0' }]]);
});
