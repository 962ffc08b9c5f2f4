import test from 'ava';
import { createReplica, emptyMetadata } from '../../../src/consensus/create-replica.ts';
import { noPosition } from '../../../src/consensus/state/position.ts';
import type { Replica } from '../../../src/consensus/state/replica.ts';
import type { Config, DirectoryId, Effect, Fact } from '../../../src/consensus/state/types.ts';
import { step } from '../../../src/consensus/step.ts';
import {
  clusterId,
  directoryIdFor,
  fact,
  limits,
  listedServers,
  makeMessage,
  monotonicMs,
  nodeId,
  ofType,
  receiveFacts,
  sentMessages,
  stepAt,
  threeServers,
  timings,
} from '../fixtures.ts';

function freshServer(id = 'n0'): Replica {
  return createReplica({
    identity: {
      clusterName: 'test',
      proposedClusterId: clusterId,
      id: nodeId(id),
      directoryId: directoryIdFor(id),
      incarnation: 1,
      listedServers,
      membersHash: 'three',
      commandLevel: 1,
    },
    persistent: {
      term: 0 as never,
      vote: undefined,
      config: undefined,
      metadata: emptyMetadata,
      applied: noPosition,
      log: { base: noPosition, runs: [], lastIndex: 0 as never, tail: [] },
    },
    timings,
    limits,
    seed: 1,
    now: monotonicMs(0),
  });
}
const freshFact = (id: string, fields: Partial<Fact> = {}): Fact =>
  fact(id, {
    role: 'fresh',
    sponsor: directoryIdFor('n0'),
    membersHash: 'three',
    configId: { term: 0 as never, version: 0 },
    ...fields,
  } as never);

test('the first server in the initial server list bootstraps the cluster only once all listed servers are ready, not just a majority', t => {
  const server = freshServer();
  receiveFacts(server, 1, freshFact('n1'));
  stepAt(server, 100, { type: 'tick' });
  t.is(server.config, undefined, 'a majority is not enough');
  receiveFacts(server, 101, freshFact('n2'));
  const effects = stepAt(server, 200, { type: 'tick' });
  t.deepEqual(server.config, threeServers);
  t.is(ofType(effects, 'persistConfig').length, 1);
});

test('bootstrap is blocked if a listed server already belongs to a cluster, or disagrees on the server list or on which server bootstraps', t => {
  const others = [
    freshFact('n2', { role: 'follower' }),
    freshFact('n2', { membersHash: 'other' }),
    freshFact('n2', { sponsor: 'older' as never }),
  ];
  for (const other of others) {
    const server = freshServer();
    receiveFacts(server, 1, freshFact('n1'));
    receiveFacts(server, 2, other);
    stepAt(server, 100, { type: 'tick' });
    stepAt(server, 200, { type: 'tick' });
    t.is(server.config, undefined);
  }
});

/** Sends the bootstrap configuration to a fresh n1 and returns its resulting role. */
function receiveBootstrapConfig(from: string, sponsor: string | undefined): string {
  const server = freshServer('n1');
  server.newcomer.sponsor = sponsor as never;
  const message = makeMessage({ type: 'heartbeat', probeMs: 0 }, [fact(from)]);
  const envelope = { ...message.envelope, to: nodeId('n1'), config: threeServers };
  step(server, { type: 'message', message: { ...message, envelope } }, monotonicMs(1));
  return server.role;
}

test('a new server rejects the initial configuration if the bootstrapping server’s data directory ID has changed since first contact', t => {
  t.is(receiveBootstrapConfig('n0', 'another founder'), 'fresh');
  t.is(receiveBootstrapConfig('n0', directoryIdFor('n0')), 'follower');
});

test('a new server accepts the initial configuration if a joined member relays it, or if it has not yet met a bootstrapping server', t => {
  t.is(receiveBootstrapConfig('n2', 'another founder'), 'follower', 'n2 has already joined');
  t.is(
    receiveBootstrapConfig('n0', undefined),
    'follower',
    'no bootstrap server was accepted since startup',
  );
});

test('a wiped server emits foreignDirectory and does not join when the configuration still lists its old data directory ID', t => {
  const server = freshServer();
  const heartbeatMessage = makeMessage({ type: 'heartbeat', probeMs: 0 }, [
    fact('n1', { term: 7, role: 'leader' }),
  ]);
  const members = threeServers.members.map(member =>
    member.id === 'n0' ? { ...member, directoryId: 'the old one' as never } : member,
  );
  const envelope = { ...heartbeatMessage.envelope, config: { ...threeServers, members } };
  const effects = step(
    server,
    { type: 'message', message: { ...heartbeatMessage, envelope } },
    monotonicMs(1),
  );
  t.true(ofType(effects, 'tell').some(({ event }) => event.type === 'foreignDirectory'));
  for (let nowMs = 100; nowMs < 9000; nowMs += 100) stepAt(server, nowMs, { type: 'tick' });
  t.is(server.role, 'fresh');
  t.is(server.term, 0 as never);
});

test('a new server ignores messages that carry another cluster name or are addressed to another server', t => {
  const server = freshServer();
  const message = makeMessage({ type: 'heartbeat', probeMs: 0 }, [freshFact('n1')]);
  for (const change of [{ clusterName: 'other' }, { to: nodeId('n2') }]) {
    const envelope = { ...message.envelope, ...change };
    const event = { type: 'message', message: { ...message, envelope } } as const;
    t.deepEqual(sentMessages(step(server, event, monotonicMs(1))), []);
  }
  t.is(server.facts.size, 0);
  t.true(sentMessages(receiveFacts(server, 2, freshFact('n1'))).length > 0);
});

test('a joining server gossips the ID of the configuration that added it and ignores older configurations', t => {
  const server = freshServer();
  const receiveConfig = (nowMs: number, config: Config): Effect[] => {
    const { envelope, body } = makeMessage({ type: 'heartbeat', probeMs: 0 }, [fact('n1')]);
    const message = { envelope: { ...envelope, config }, body };
    return step(server, { type: 'message', message }, monotonicMs(nowMs));
  };
  const withOwnDirectory = (id: Config['id'], directoryId: DirectoryId | undefined): Config => ({
    clusterId,
    id,
    members: threeServers.members.map(member =>
      member.id === 'n0' ? { ...member, directoryId, isVoter: false } : member,
    ),
  });
  const newerConfigId = { term: 4, version: 3 } as Config['id'];
  const [reply] = ofType(receiveConfig(10, withOwnDirectory(newerConfigId, undefined)), 'send');
  t.deepEqual(reply?.message.envelope.facts[0]?.fact.configId, newerConfigId);
  receiveConfig(
    20,
    withOwnDirectory({ term: 3, version: 9 } as Config['id'], directoryIdFor('n0')),
  );
  t.is(server.config, undefined, 'the older configuration is obsolete');
  receiveConfig(30, withOwnDirectory({ ...newerConfigId, version: 4 }, directoryIdFor('n0')));
  t.deepEqual(server.config?.id, { ...newerConfigId, version: 4 });
});

test('a new server accepts a bootstrap server that returns with a new data directory', t => {
  const server = freshServer('n1');
  receiveFacts(server, 1, freshFact('n0'));
  stepAt(server, 100, { type: 'tick' });
  t.is(server.newcomer.sponsor, directoryIdFor('n0'));
  const directoryId = directoryIdFor('new');
  receiveFacts(server, 101, freshFact('n0', { directoryId, sponsor: directoryId }));
  stepAt(server, 200, { type: 'tick' });
  t.is(server.newcomer.sponsor, directoryId);
});
