import assert from 'node:assert/strict';
import { lastPosition } from '../../../src/consensus/state/log.ts';
import type { Replica } from '../../../src/consensus/state/replica.ts';
import type { Effect, Position } from '../../../src/consensus/state/types.ts';
import type { Case } from '../../fixtures/cases.ts';
import {
  at,
  fireElectionTimer,
  getResponses,
  makeLeader,
  nextFact,
  nodeId,
  ofType,
  persistAll,
  persistedMetadata,
  receive,
  receiveFacts,
  replica,
  sentMessages,
  stepAt,
  threeServers,
} from '../fixtures.ts';

const divergence = { index: 2, agreeing: [nodeId('n1'), nodeId('n2')] };
const heartbeatReply = {
  type: 'heartbeatReply',
  probeMs: 10,
  staleMs: undefined,
  upTo: at(0, 0),
} as const;

/** Returns n0 after a restart with the mark, with entries 1 to 3 of term 1. */
const divergedServer = (): Replica => replica({ terms: [1, 1, 1], remembered: { divergence } });

const leaderFact = (fields: Parameters<typeof nextFact>[1] = {}) =>
  nextFact('n1', {
    term: 1,
    role: 'leader',
    leader: nodeId('n1'),
    seen: { term: at(1, 0).term, round: 3 },
    last: at(1, 3),
    commit: at(1, 2),
    ...fields,
  });

/** Returns a diverged follower of n1 that has begun to download the snapshot of n2. */
function repairingServer(): { server: Replica; effects: Effect[] } {
  const server = divergedServer();
  receiveFacts(server, 10, leaderFact());
  receive(server, 11, heartbeatReply, leaderFact());
  assert.notEqual(server.pulling.stream, undefined);
  return { server, effects: stepAt(server, 12, { type: 'repair', source: nodeId('n2') }) };
}

const finishDownload = (server: Replica, position: Position): Effect[] =>
  stepAt(server, 20, { type: 'snapshotFetched', position, isRepair: true });

function pullFrom(server: Replica, prev: Position): Effect[] {
  const request = { pullId: 1, prev, logGeneration: 0, consumedBytes: 0, windowBytes: 4000 };
  return receive(server, 10, { type: 'pullEntries', ...request }, nextFact('n2', { term: 1 }));
}

const sentIndexes = (effects: readonly Effect[]): number[] =>
  sentMessages(effects).flatMap(body =>
    body.type === 'pullBatch' ? body.entries.map(({ index }) => index) : [],
  );

export const divergenceCases: readonly Case[] = [
  {
    title: 'a leader that diverges persists the mark, steps down and tells its followers',
    run() {
      const server = replica({ terms: [1, 1, 1] });
      makeLeader(server, 10);
      const effects = stepAt(server, 20, { type: 'diverged', divergence });
      assert.equal(server.role, 'follower');
      assert.deepEqual(persistedMetadata(effects), { divergence });
      assert.equal(ofType(effects, 'deposed').length, 1);
      assert.equal(ofType(effects, 'send')[0]?.message.envelope.facts[0]?.fact.divergedAt, 2);
    },
  },
  {
    title: 'a diverged server does not campaign after a restart and an election timeout',
    run() {
      const server = divergedServer();
      fireElectionTimer(server, 5000);
      assert.equal(server.role, 'follower');
    },
  },
  {
    title: 'a diverged server does not campaign as the target of a leadership transfer',
    run() {
      const server = divergedServer();
      receiveFacts(server, 10, leaderFact({ transferee: nodeId('n0') }));
      assert.equal(server.role, 'follower');
    },
  },
  {
    title: 'a diverged server still votes',
    run() {
      const server = divergedServer();
      const candidacy = {
        term: 2,
        role: 'candidate',
        last: at(1, 3),
        configId: threeServers.id,
      } as const;
      receiveFacts(server, 10, nextFact('n1', candidacy));
      assert.equal(server.vote, 'n1');
    },
  },
  {
    title: 'a leader neither accepts nor chooses a diverged server as a transfer target',
    run() {
      const server = replica({ terms: [1, 1, 1] });
      makeLeader(server, 10);
      receive(server, 11, heartbeatReply, nextFact('n1', { term: 2, divergedAt: 2 }));
      const transferTo = (to: string | undefined): string => {
        const event = {
          type: 'transferLeadership',
          id: 1,
          to: to === undefined ? to : nodeId(to),
        } as const;
        return JSON.stringify(getResponses(stepAt(server, 12, event)));
      };
      assert.match(transferTo('n1'), /differs from the majority/);
      assert.match(transferTo(undefined), /no other voter/);
    },
  },
  {
    title: 'a diverged server serves only the entries after its divergence',
    run() {
      assert.deepEqual(sentIndexes(pullFrom(divergedServer(), at(1, 1))), []);
      assert.deepEqual(sentIndexes(pullFrom(divergedServer(), at(1, 2))), [3]);
    },
  },
  {
    title: 'a repair stops pulling and asks for a snapshot that covers the whole log',
    run() {
      const { server, effects } = repairingServer();
      const fetches = ofType(effects, 'fetchSnapshot');
      assert.deepEqual(fetches, [{ type: 'fetchSnapshot', source: 'n2', replacesThrough: 3 }]);
      assert.equal(server.pulling.stream, undefined);
    },
  },
  {
    title: 'a repair keeps the log if the snapshot lacks an acknowledged entry',
    run() {
      const { server } = repairingServer();
      assert.deepEqual(ofType(finishDownload(server, at(1, 2)), 'resetLog'), []);
      assert.deepEqual(lastPosition(server.log), at(1, 3));
    },
  },
  {
    title: 'a repair discards a log that matches the snapshot, and keeps the term and the mark',
    run() {
      const { server } = repairingServer();
      const effects = finishDownload(server, at(1, 3));
      assert.equal(ofType(effects, 'resetLog').length, 1);
      assert.equal(ofType(effects, 'loadSnapshot').length, 1);
      assert.deepEqual(ofType(effects, 'persistVote'), []);
      assert.deepEqual(server.recovery.divergence, divergence);
    },
  },
  {
    title: 'the mark is removed only after the old log is gone from the disk',
    run() {
      const { server } = repairingServer();
      finishDownload(server, at(1, 3));
      stepAt(server, 30, { type: 'repaired', index: 3 });
      assert.deepEqual(server.recovery.divergence, divergence);
      persistAll(server, 31);
      const effects = stepAt(server, 32, { type: 'repaired', index: 3 });
      assert.deepEqual(persistedMetadata(effects), { divergence: undefined });
    },
  },
];
