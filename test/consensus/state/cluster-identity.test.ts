import test from 'ava';
import { createReplica, emptyMetadata } from '../../../src/consensus/create-replica.ts';
import { deriveClusterId } from '../../../src/consensus/state/cluster-identity.ts';
import type { Replica } from '../../../src/consensus/state/replica.ts';
import type { ClusterId, Effect, Envelope, Fact } from '../../../src/consensus/state/types.ts';
import {
  clusterId,
  directoryIdFor,
  fact,
  makeLeader,
  makeMessage,
  ofType,
  receiveFacts,
  replica,
  sentMessages,
  stepAt,
  threeServers,
} from '../fixtures.ts';

const otherClusterId = 'another cluster' as ClusterId;

/**
 * Delivers a heartbeat with the given envelope fields. The sender is the server that the first fact
 * describes.
 */
function receiveEnvelope(
  server: Replica,
  nowMs: number,
  fields: Partial<Envelope>,
  ...facts: readonly Fact[]
): Effect[] {
  const { envelope, body } = makeMessage({ type: 'heartbeat', probeMs: 0 }, facts);
  return stepAt(server, nowMs, {
    type: 'message',
    message: { envelope: { ...envelope, ...fields }, body },
  });
}

const eventsOfType = (effects: readonly Effect[], type: string): object[] =>
  ofType(effects, 'tell').flatMap(({ event }) => (event.type === type ? [event] : []));

test('a message with another cluster ID is dropped and reported once per minute', t => {
  const server = replica();
  const stateBefore = structuredClone({ ...server, lastEmittedAt: undefined });
  const config = {
    ...threeServers,
    clusterId: otherClusterId,
    id: { term: 9, version: 9 } as never,
  };
  const fields = { clusterId: otherClusterId, config, term: 9 as never };
  const foreignFact = fact('n1', { term: 9, directoryId: 'elsewhere' as never });
  const effects = receiveEnvelope(server, 10, fields, foreignFact);
  t.deepEqual(sentMessages(effects), []);
  t.like(eventsOfType(effects, 'foreignCluster')[0], { server: 'n1', clusterId: otherClusterId });
  t.deepEqual({ ...server, lastEmittedAt: undefined }, stateBefore, 'the replica is unchanged');
  t.deepEqual(receiveEnvelope(server, 11, fields, foreignFact), []);
  t.is(
    eventsOfType(receiveEnvelope(server, 70_000, fields, foreignFact), 'foreignCluster').length,
    1,
  );
});

test('a server accepts a message with a different cluster name if the cluster ID matches, and drops it if it has no cluster ID', t => {
  const server = replica();
  t.true(
    sentMessages(receiveEnvelope(server, 10, { clusterName: 'renamed' }, fact('n1'))).length > 0,
  );
  const withoutId = { clusterId: undefined, clusterName: 'renamed' };
  t.deepEqual(sentMessages(receiveEnvelope(server, 20, withoutId, fact('n2'))), []);
});

test('every leader derives the same cluster ID when the configuration has no cluster ID', t => {
  const legacyConfig = { ...threeServers, clusterId: undefined };
  const server = replica({ config: legacyConfig });
  makeLeader(server, 1000);
  t.is(server.config?.clusterId, deriveClusterId(legacyConfig));
  t.is(server.config?.clusterId, `of-${directoryIdFor('n0')}` as ClusterId);
  t.is(deriveClusterId(threeServers), clusterId, 'an existing ID is kept');
  const other = createReplica({
    identity: { ...server.identity, proposedClusterId: otherClusterId },
    persistent: {
      term: 0 as never,
      vote: undefined,
      config: legacyConfig,
      metadata: emptyMetadata,
      applied: server.commit,
      log: { base: server.commit, runs: [], lastIndex: 0 as never, tail: [] },
    },
    timings: server.timings,
    limits: server.limits,
    seed: 2,
    now: 0 as never,
  });
  makeLeader(other, 1000);
  t.is(other.config?.clusterId, server.config?.clusterId);
});

test('a server keeps its cluster ID when it adopts a configuration without one', t => {
  const server = replica();
  const newerConfig = {
    ...threeServers,
    clusterId: undefined,
    id: { term: 3, version: 1 } as never,
  };
  const effects = receiveEnvelope(
    server,
    10,
    { clusterId: undefined, config: newerConfig },
    fact('n1'),
  );
  t.like(ofType(effects, 'persistConfig')[0]?.config, { clusterId, id: newerConfig.id });
  t.true(sentMessages(receiveFacts(server, 20, fact('n1', { sequence: 2 }))).length > 0);
});
