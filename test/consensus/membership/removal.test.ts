import test from 'ava';
import { nextDeadline } from '../../../src/consensus/index.ts';
import { isVoter, type Replica } from '../../../src/consensus/state/replica.ts';
import type { Config, Effect, Fact, Term } from '../../../src/consensus/state/types.ts';
import {
  at,
  beat,
  directoryOf,
  fact,
  happen,
  hear,
  learn,
  moment,
  news,
  nodeId,
  ofType,
  replica,
  sent,
  threeServers,
  told,
  withoutUs,
} from '../fixtures.ts';

/** A configuration in which n0 has been replaced by a server with another data directory. */
const withAnother: Config = {
  ...threeServers,
  id: withoutUs.id,
  members: threeServers.members.map(member =>
    member.id === 'n0' ? { ...member, directoryId: directoryOf('another') } : member,
  ),
};

/** Creates a fact that acknowledges the configuration without n0 and an entry of its term. */
function knows(id: string, fields: Omit<Partial<Fact>, 'term'> & { term?: number } = {}): Fact {
  const current = { term: 3, durable: at(3, 4), configId: withoutUs.id };
  return news(id, { ...current, ...fields });
}

const isGone = (effects: readonly Effect[]): boolean => ofType(effects, 'removed').length > 0;

test('a removed server stops once a majority has the new configuration and its entries', t => {
  const server = replica({ terms: [1, 1, 2] });
  const effects = learn(server, 10, withoutUs);
  t.is(ofType(effects, 'persistConfig')[0]?.config, withoutUs);
  t.false(isGone(effects));
  const first = beat(server, 20);
  t.true(told(first).includes('notNamed'));
  t.deepEqual(
    sent(first).flatMap(({ type, to }) => (type === 'heartbeat' ? [to] : [])),
    ['n1', 'n2'],
    'n0 keeps sending heartbeats',
  );

  hear(server, 30, knows('n1'));
  t.false(isGone(beat(server, 40)), 'one of two voters is not a majority');
  for (const [what, missing] of [
    ['another configuration', knows('n2', { configId: threeServers.id })],
    ['moved on to a later term', knows('n2', { term: 4 })],
    ['may lack committed entries', knows('n2', { durable: at(2, 3) })],
    ['another data directory', knows('n2', { directoryId: directoryOf('other') })],
  ] as const) {
    hear(server, 50, missing);
    const effect = beat(server, 60);
    t.false(isGone(effect), what);
    t.false(told(effect).includes('notNamed'), 'the event is emitted only once');
  }
  hear(server, 70, knows('n2'));
  const last = beat(server, 80);
  t.true(isGone(last));
  t.true(told(last).includes('removed'));
  t.false(isGone(beat(server, 90)), 'once');
});

test('a removed server keeps running until a majority has its last entry', t => {
  const server = replica({ terms: [1, 3, 3, 3, 3] });
  learn(server, 10, withoutUs);
  hear(server, 20, knows('n1'));
  hear(server, 20, knows('n2'));
  t.false(isGone(beat(server, 30)));
  hear(server, 40, knows('n1', { durable: at(3, 5) }));
  hear(server, 40, knows('n2', { durable: at(3, 6) }));
  t.true(isGone(beat(server, 50)));
});

test('a server is a voter again when a newer configuration undoes its removal', t => {
  const server = replica({ terms: [1] });
  learn(server, 10, withoutUs);
  beat(server, 20);
  t.false(isVoter(server));
  const next = { ...threeServers, id: { term: 4 as Term, version: 1 } };
  learn(server, 30, next);
  t.true(isVoter(server));
  const effects = beat(server, 40);
  t.true(told(effects).includes('namedAgain'));
  t.false(isGone(effects));
  t.false(told(beat(server, 50)).includes('namedAgain'), 'once');
});

test('a server restarted during its removal keeps waiting, and neither votes nor campaigns', t => {
  const server = replica({ terms: [1], term: 3, config: withoutUs });
  t.is(server.role, 'follower');
  t.deepEqual([...server.peers.keys()], ['n1', 'n2']);
  server.election.deadline = moment(5);
  const effects = happen(server, 5, { type: 'tick' });
  t.true(told(effects).includes('notNamed'));
  t.false(sent(effects).some(({ type }) => type === 'requestVote'));
  t.is(nextDeadline(server), server.heartbeatDeadline, 'no election timer runs');
  hear(server, 10, knows('n1', { role: 'candidate', vote: nodeId('n1'), last: at(3, 9) }));
  t.is(server.vote, undefined);
});

/** Returns n0 restarted after its removal completed. */
const leftUnder = (config: Config): Replica =>
  replica({ terms: [1, 1], term: 3, config, remembered: { isDeparted: true } });

/** Returns a later configuration with n1, n2 and the given entry for n0. */
const nextWith = (...own: Config['members']): Config => ({
  ...withoutUs,
  id: { term: 4 as Term, version: 11 },
  members: [...withoutUs.members, ...own],
});
const named = threeServers.members[0];
if (named === undefined) throw new Error('expected n0 to be a member');
const awaited = { ...named, directoryId: undefined, isVoter: false };

test('a removal is persisted before the server stops, and reported at the next start', t => {
  const server = replica({ terms: [1] });
  learn(server, 10, withoutUs);
  hear(server, 20, knows('n1'), knows('n2'));
  const effects = beat(server, 30).filter(({ type }) => type === 'remember' || type === 'removed');
  t.deepEqual(effects, [{ type: 'remember', what: { isDeparted: true } }, { type: 'removed' }]);

  const again = leftUnder(withoutUs);
  t.is(again.role, 'fresh');
  t.deepEqual([...again.peers.keys()], ['n1', 'n2'], 'n0 contacts the last known members');
  t.deepEqual(told(beat(again, 10)), ['leftBefore']);
  t.deepEqual(told(beat(again, 20)), [], 'once');
  t.false(isVoter(again));
});

test('a removed server rejoins with its log when it is added again', t => {
  const server = leftUnder(withoutUs);
  learn(server, 10, nextWith(awaited));
  t.is(server.role, 'fresh');
  t.deepEqual(
    server.newcomer.awaitedIn,
    nextWith().id,
    'n0 reports the configuration that added it',
  );
  const back = { ...nextWith(named), id: { term: 4 as Term, version: 12 } };
  const effects = learn(server, 20, back);
  t.is(server.role, 'follower');
  t.is(server.config, back);
  t.is(Number(server.log.lastIndex), 2);
  const kinds = effects.map(({ type }) => type);
  t.deepEqual(ofType(effects, 'remember'), [{ type: 'remember', what: { isDeparted: false } }]);
  t.true(kinds.indexOf('remember') < kinds.indexOf('persistConfig'));
});

test('a removed server neither adopts an old configuration nor bootstraps a new cluster', t => {
  const server = leftUnder(withoutUs);
  learn(server, 10, { ...threeServers, id: { term: 3 as Term, version: 8 } });
  t.is(server.role, 'fresh');
  for (const id of ['n1', 'n2']) {
    const founding = { role: 'fresh', sponsor: directoryOf('n0'), membersHash: 'three' } as const;
    hear(server, 20, fact(id, { ...founding, sequence: 2000 }));
  }
  beat(server, 30);
  t.is(server.config, undefined);
});

test('a replaced data directory rejoins only when a configuration lists it again', t => {
  const config = { ...nextWith(awaited), id: withoutUs.id };
  const server = leftUnder(config);
  beat(server, 10);
  t.is(server.facts.get(nodeId('n0'))?.fact.configId, config.id, 'n0 reports that it is joining');
  learn(server, 20, nextWith({ ...awaited, directoryId: directoryOf('another') }));
  t.is(server.role, 'fresh');
  learn(server, 30, { ...nextWith(named), id: { term: 4 as Term, version: 12 } });
  t.is(server.role, 'follower');
});

test('a replaced server does not count itself toward the quorum that confirms its removal', t => {
  const server = replica({ terms: [1] });
  learn(server, 10, withAnother);
  t.false(isVoter(server));
  const [event] = ofType(beat(server, 20), 'tell').flatMap(({ event: one }) =>
    one.type === 'notNamed' ? [one] : [],
  );
  t.true(event?.isReplaced);
  hear(server, 30, knows('n1'));
  t.false(isGone(beat(server, 40)), 'only one of three voters has confirmed');
  hear(server, 50, knows('n2'));
  t.true(isGone(beat(server, 60)));
});

test('a non-member is sent all facts and the configuration in every reply', t => {
  const server = replica({ config: withoutUs });
  const other = replica();
  hear(other, 10, knows('n1', { configId: threeServers.id }));
  hear(other, 20, fact('n2', { directoryId: directoryOf('wiped') }));
  const effects = hear(other, 30, fact('n2', { directoryId: directoryOf('wiped') }));
  const [reply] = ofType(effects, 'send').map(({ message }) => message.envelope);
  t.deepEqual(
    reply?.facts.map(entry => entry.fact.owner),
    [nodeId('n0'), nodeId('n1')],
  );
  t.is(reply?.config, other.config);
  // Facts relayed by a single server are enough to complete the removal.
  learn(server, 10, withoutUs);
  hear(server, 20, knows('n1'), knows('n2'));
  t.true(isGone(beat(server, 30)));
});
