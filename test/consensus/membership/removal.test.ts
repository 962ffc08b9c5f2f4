import test from 'ava';
import { nextDeadline } from '../../../src/consensus/index.ts';
import { isVoter, type Replica } from '../../../src/consensus/state/replica.ts';
import type { Config, Effect, Fact, Term } from '../../../src/consensus/state/types.ts';
import {
  at,
  configWithoutN0,
  directoryIdFor,
  emittedTypes,
  fact,
  fireHeartbeatTimer,
  monotonicMs,
  nextFact,
  nodeId,
  ofType,
  receiveConfig,
  receiveFacts,
  replica,
  sentMessages,
  stepAt,
  threeServers,
} from '../fixtures.ts';

/** A configuration in which n0 has been replaced by a server with another data directory. */
const configWithN0Replaced: Config = {
  ...threeServers,
  id: configWithoutN0.id,
  members: threeServers.members.map(member =>
    member.id === 'n0' ? { ...member, directoryId: directoryIdFor('another') } : member,
  ),
};

/** Creates a fact that acknowledges the configuration without n0 and an entry of its term. */
function ackFact(id: string, fields: Omit<Partial<Fact>, 'term'> & { term?: number } = {}): Fact {
  const current = { term: 3, durable: at(3, 4), configId: configWithoutN0.id };
  return nextFact(id, { ...current, ...fields });
}

const isRemoved = (effects: readonly Effect[]): boolean => ofType(effects, 'removed').length > 0;

test('a removed server stops once a majority has both the new configuration and that server’s log entries', t => {
  const server = replica({ terms: [1, 1, 2] });
  const effects = receiveConfig(server, 10, configWithoutN0);
  t.is(ofType(effects, 'persistConfig')[0]?.config, configWithoutN0);
  t.false(isRemoved(effects));
  const firstEffects = fireHeartbeatTimer(server, 20);
  t.true(emittedTypes(firstEffects).includes('notNamed'));
  t.deepEqual(
    sentMessages(firstEffects).flatMap(({ type, to }) => (type === 'heartbeat' ? [to] : [])),
    ['n1', 'n2'],
    'n0 keeps sending heartbeats',
  );

  receiveFacts(server, 30, ackFact('n1'));
  t.false(isRemoved(fireHeartbeatTimer(server, 40)), 'one of two voters is not a majority');
  for (const [label, missing] of [
    ['another configuration', ackFact('n2', { configId: threeServers.id })],
    ['moved on to a later term', ackFact('n2', { term: 4 })],
    ['may lack committed entries', ackFact('n2', { durable: at(2, 3) })],
    ['another data directory', ackFact('n2', { directoryId: directoryIdFor('other') })],
  ] as const) {
    receiveFacts(server, 50, missing);
    const effect = fireHeartbeatTimer(server, 60);
    t.false(isRemoved(effect), label);
    t.false(emittedTypes(effect).includes('notNamed'), 'the event is emitted only once');
  }
  receiveFacts(server, 70, ackFact('n2'));
  const lastEffects = fireHeartbeatTimer(server, 80);
  t.true(isRemoved(lastEffects));
  t.true(emittedTypes(lastEffects).includes('removed'));
  t.false(isRemoved(fireHeartbeatTimer(server, 90)), 'once');
});

test('a removed server keeps running until a majority of the remaining voters has persisted its last log entry', t => {
  const server = replica({ terms: [1, 3, 3, 3, 3] });
  receiveConfig(server, 10, configWithoutN0);
  receiveFacts(server, 20, ackFact('n1'));
  receiveFacts(server, 20, ackFact('n2'));
  t.false(isRemoved(fireHeartbeatTimer(server, 30)));
  receiveFacts(server, 40, ackFact('n1', { durable: at(3, 5) }));
  receiveFacts(server, 40, ackFact('n2', { durable: at(3, 6) }));
  t.true(isRemoved(fireHeartbeatTimer(server, 50)));
});

test('a server is a voter again when a newer configuration undoes its removal', t => {
  const server = replica({ terms: [1] });
  receiveConfig(server, 10, configWithoutN0);
  fireHeartbeatTimer(server, 20);
  t.false(isVoter(server));
  const nextConfig = { ...threeServers, id: { term: 4 as Term, version: 1 } };
  receiveConfig(server, 30, nextConfig);
  t.true(isVoter(server));
  const effects = fireHeartbeatTimer(server, 40);
  t.true(emittedTypes(effects).includes('namedAgain'));
  t.false(isRemoved(effects));
  t.false(emittedTypes(fireHeartbeatTimer(server, 50)).includes('namedAgain'), 'once');
});

test('a server restarted before its removal is confirmed stays a follower, and neither votes nor starts an election', t => {
  const server = replica({ terms: [1], term: 3, config: configWithoutN0 });
  t.is(server.role, 'follower');
  t.deepEqual([...server.peers.keys()], ['n1', 'n2']);
  server.election.deadline = monotonicMs(5);
  const effects = stepAt(server, 5, { type: 'tick' });
  t.true(emittedTypes(effects).includes('notNamed'));
  t.false(sentMessages(effects).some(({ type }) => type === 'requestVote'));
  t.is(nextDeadline(server), server.heartbeatDeadline, 'no election timer runs');
  receiveFacts(
    server,
    10,
    ackFact('n1', { role: 'candidate', vote: nodeId('n1'), last: at(3, 9) }),
  );
  t.is(server.vote, undefined);
});

/** Returns n0 restarted after its removal completed. */
const restartRemoved = (config: Config): Replica =>
  replica({ terms: [1, 1], term: 3, config, remembered: { isDeparted: true } });

/** Returns a later configuration with n1, n2 and the given entry for n0. */
const nextConfigWith = (...own: Config['members']): Config => ({
  ...configWithoutN0,
  id: { term: 4 as Term, version: 11 },
  members: [...configWithoutN0.members, ...own],
});
const votingN0 = threeServers.members[0];
if (votingN0 === undefined) throw new Error('expected n0 to be a member');
const pendingN0 = { ...votingN0, directoryId: undefined, isVoter: false };

test('a removed server persists its removal before it stops, and logs the removal at its next start', t => {
  const server = replica({ terms: [1] });
  receiveConfig(server, 10, configWithoutN0);
  receiveFacts(server, 20, ackFact('n1'), ackFact('n2'));
  const effects = fireHeartbeatTimer(server, 30).filter(
    ({ type }) => type === 'remember' || type === 'removed',
  );
  t.deepEqual(effects, [{ type: 'remember', what: { isDeparted: true } }, { type: 'removed' }]);

  const restartedServer = restartRemoved(configWithoutN0);
  t.is(restartedServer.role, 'fresh');
  t.deepEqual(
    [...restartedServer.peers.keys()],
    ['n1', 'n2'],
    'n0 contacts the last known members',
  );
  t.deepEqual(emittedTypes(fireHeartbeatTimer(restartedServer, 10)), ['leftBefore']);
  t.deepEqual(emittedTypes(fireHeartbeatTimer(restartedServer, 20)), [], 'once');
  t.false(isVoter(restartedServer));
});

test('a removed server rejoins with its log when it is added again', t => {
  const server = restartRemoved(configWithoutN0);
  receiveConfig(server, 10, nextConfigWith(pendingN0));
  t.is(server.role, 'fresh');
  t.deepEqual(
    server.newcomer.pendingConfigId,
    nextConfigWith().id,
    'n0 reports the configuration that added it',
  );
  const rejoinConfig = { ...nextConfigWith(votingN0), id: { term: 4 as Term, version: 12 } };
  const effects = receiveConfig(server, 20, rejoinConfig);
  t.is(server.role, 'follower');
  t.is(server.config, rejoinConfig);
  t.is(Number(server.log.lastIndex), 2);
  const kinds = effects.map(({ type }) => type);
  t.deepEqual(ofType(effects, 'remember'), [{ type: 'remember', what: { isDeparted: false } }]);
  t.true(kinds.indexOf('remember') < kinds.indexOf('persistConfig'));
});

test('a server restarted after its removal neither adopts an older configuration that lists it nor bootstraps a new cluster', t => {
  const server = restartRemoved(configWithoutN0);
  receiveConfig(server, 10, { ...threeServers, id: { term: 3 as Term, version: 8 } });
  t.is(server.role, 'fresh');
  for (const id of ['n1', 'n2']) {
    const bootstrapFields = {
      role: 'fresh',
      sponsor: directoryIdFor('n0'),
      membersHash: 'three',
    } as const;
    receiveFacts(server, 20, fact(id, { ...bootstrapFields, sequence: 2000 }));
  }
  fireHeartbeatTimer(server, 30);
  t.is(server.config, undefined);
});

test('a replaced server rejoins only when a new configuration lists its data directory again', t => {
  const config = { ...nextConfigWith(pendingN0), id: configWithoutN0.id };
  const server = restartRemoved(config);
  fireHeartbeatTimer(server, 10);
  t.is(server.facts.get(nodeId('n0'))?.fact.configId, config.id, 'n0 reports that it is joining');
  receiveConfig(
    server,
    20,
    nextConfigWith({ ...pendingN0, directoryId: directoryIdFor('another') }),
  );
  t.is(server.role, 'fresh');
  receiveConfig(server, 30, { ...nextConfigWith(votingN0), id: { term: 4 as Term, version: 12 } });
  t.is(server.role, 'follower');
});

test('a replaced server does not count itself toward the quorum that confirms its removal', t => {
  const server = replica({ terms: [1] });
  receiveConfig(server, 10, configWithN0Replaced);
  t.false(isVoter(server));
  const [event] = ofType(fireHeartbeatTimer(server, 20), 'tell').flatMap(({ event: emitted }) =>
    emitted.type === 'notNamed' ? [emitted] : [],
  );
  t.true(event?.isReplaced);
  receiveFacts(server, 30, ackFact('n1'));
  t.false(isRemoved(fireHeartbeatTimer(server, 40)), 'only one of three voters has confirmed');
  receiveFacts(server, 50, ackFact('n2'));
  t.true(isRemoved(fireHeartbeatTimer(server, 60)));
});

test('a server replies to a non-member with the configuration and all gossiped server states, so a removed server can confirm its removal', t => {
  const server = replica({ config: configWithoutN0 });
  const other = replica();
  receiveFacts(other, 10, ackFact('n1', { configId: threeServers.id }));
  receiveFacts(other, 20, fact('n2', { directoryId: directoryIdFor('wiped') }));
  const effects = receiveFacts(other, 30, fact('n2', { directoryId: directoryIdFor('wiped') }));
  const [reply] = ofType(effects, 'send').map(({ message }) => message.envelope);
  t.deepEqual(
    reply?.facts.map(entry => entry.fact.owner),
    [nodeId('n0'), nodeId('n1')],
  );
  t.is(reply?.config, other.config);
  // Facts relayed by a single server are enough to complete the removal.
  receiveConfig(server, 10, configWithoutN0);
  receiveFacts(server, 20, ackFact('n1'), ackFact('n2'));
  t.true(isRemoved(fireHeartbeatTimer(server, 30)));
});
