import test from 'ava';
import { view } from '../../src/consensus/index.ts';
import {
  configWithoutN0,
  fact,
  makeLeader,
  monotonicMs,
  nodeId,
  receiveConfig,
  receiveFacts,
  replica,
  stepAt,
  threeServers,
} from './fixtures.ts';

test('reading a replica’s state through view() does not modify the replica', t => {
  const server = replica({ terms: [1, 1] });
  makeLeader(server, 1000);
  receiveFacts(server, 1001, fact('n1', { term: 2, sequence: 200 }));
  stepAt(server, 1002, { type: 'applied', index: 0 as never, commandLevel: 1 });
  const stateBefore = structuredClone(server);
  const replicaView = view(server);
  for (const key of Object.keys(replicaView)) t.notThrows(() => Reflect.get(replicaView, key), key);
  replicaView.leaseRemainingMs(monotonicMs(1003));
  replicaView.beginLeaseRead(monotonicMs(1003));
  replicaView.stamp(monotonicMs(1003));
  replicaView.envelopeTo(nodeId('n1'));
  const { facts } = replicaView.describe(monotonicMs(1003));
  t.deepEqual(server, stateBefore);
  t.deepEqual(
    facts.map(({ fact: { owner, term } }) => [owner, term]),
    [
      [nodeId('n0'), server.term],
      [nodeId('n1'), server.term],
    ],
  );
});

test('describe() returns the server’s current state even before that state is gossiped', t => {
  const server = replica({ terms: [1] });
  server.durableIndex = 0 as never;
  stepAt(server, 5, { type: 'persisted', logGeneration: 0, index: 1 as never });
  const [own] = view(server).describe(monotonicMs(6)).facts;
  t.is(own?.fact.durable.index, 1 as never);
});

test('the only server in a cluster keeps updating its gossiped state although it has no peers', t => {
  const members = threeServers.members.slice(0, 1);
  const server = replica({ terms: [1], config: { ...threeServers, members } });
  const publishNote = (nowMs: number) => {
    stepAt(server, nowMs, { type: 'note', note: `${nowMs}` });
    stepAt(server, nowMs, { type: 'tick' });
    return view(server).memberFacts()[0];
  };
  const first = publishNote(5000);
  const second = publishNote(6000);
  t.deepEqual([first?.note, second?.note], ['5000', '6000']);
  t.true((second?.sequence ?? 0) > (first?.sequence ?? 0));
});

test('membersBelow lists members whose feature level is unknown, except for the voters of a newly created cluster', t => {
  const [own, voter] = threeServers.members;
  const joiner = { ...voter, id: nodeId('n3'), isVoter: false, directoryId: undefined };
  const members = [own, voter, joiner] as typeof threeServers.members;
  const server = replica({ terms: [1], config: { ...threeServers, members } });
  t.deepEqual(view(server).membersBelow(1, { isBeginning: true }), [nodeId('n3')]);
  t.deepEqual(view(server).membersBelow(1), [nodeId('n1'), nodeId('n3')]);
});

test('a server awaits the first leader only while it has no log and knows of no cluster', t => {
  const newServer = replica();
  t.true(view(newServer).isAwaitingFirstLeader);
  receiveConfig(newServer, 10, configWithoutN0);
  t.false(view(newServer).isAwaitingFirstLeader);
  t.false(view(replica({ terms: [1] })).isAwaitingFirstLeader);
  const joiner = replica();
  joiner.config = undefined;
  joiner.role = 'fresh';
  t.true(view(joiner).isAwaitingFirstLeader);
  receiveConfig(joiner, 10, configWithoutN0);
  t.false(view(joiner).isAwaitingFirstLeader);
});
