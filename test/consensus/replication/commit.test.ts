import test from 'ava';
import type { Effect, Position } from '../../../src/consensus/state/types.ts';
import {
  at,
  fact,
  getResponses,
  makeLeader,
  nodeId,
  ofType,
  persistAll,
  receiveFacts,
  replica,
  stepAt,
} from '../fixtures.ts';

const getCommitPositions = (effects: readonly Effect[]): Position[] =>
  ofType(effects, 'tell').flatMap(({ event }) =>
    event.type === 'committed' ? [event.position] : [],
  );

test('a leader commits an entry once a majority holds it on disk, its own disk included', t => {
  const server = replica({ terms: [1] });
  makeLeader(server, 1000);
  const durable = at(2, 2);
  t.deepEqual(
    getCommitPositions(receiveFacts(server, 1001, fact('n1', { term: 2, sequence: 200, durable }))),
    [durable],
  );
});

test('the leader counts itself toward the commit quorum only once the entry is on its own disk', t => {
  const server = replica({ terms: [1] });
  makeLeader(server, 1000);
  stepAt(server, 1001, {
    type: 'propose',
    proposals: [{ id: 1, payload: new Uint8Array(1) }],
    wallMs: 5 as never,
  });
  const durable = at(2, 3);
  const effects = receiveFacts(server, 1002, fact('n1', { term: 2, sequence: 200, durable }));
  t.deepEqual(
    getCommitPositions(effects),
    [at(2, 2)],
    'two disks hold the no-op, one the proposal',
  );
  t.deepEqual(getCommitPositions(persistAll(server, 1003)), [at(2, 3)]);
});

test('a leader does not count a follower’s acknowledgement toward a commit if the follower sent it in an older term', t => {
  const server = replica({ terms: [1, 1] });
  makeLeader(server, 1000);
  const effects = receiveFacts(server, 1001, fact('n2', { term: 1, durable: at(2, 3) }));
  t.deepEqual(getCommitPositions(effects), []);
});

test('a leader does not commit an entry of an older term by counting replicas', t => {
  const server = replica({ terms: [1, 1] });
  makeLeader(server, 1000);
  const oldTermPosition = at(1, 2);
  const effects = receiveFacts(
    server,
    1001,
    fact('n1', { term: 2, sequence: 200, durable: oldTermPosition }),
    fact('n2', { term: 2, durable: oldTermPosition }),
  );
  t.deepEqual(getCommitPositions(effects), []);
});

test('a leader ignores an acknowledgement from a server with an unexpected data directory ID', t => {
  const server = replica({ terms: [1] });
  makeLeader(server, 1000);
  const wipedServerFact = {
    ...fact('n2', { term: 2, durable: at(2, 2) }),
    directoryId: 'new' as never,
  };
  t.deepEqual(getCommitPositions(receiveFacts(server, 1001, wipedServerFact)), []);
});

test('a leader counts a follower’s most recently reported log position, even if an earlier report was higher', t => {
  const server = replica({ terms: [1] });
  makeLeader(server, 1000);
  stepAt(server, 1001, {
    type: 'propose',
    proposals: [{ id: 1, payload: new Uint8Array(1) }],
    wallMs: 5 as never,
  });
  receiveFacts(server, 1002, fact('n1', { term: 2, sequence: 300, durable: at(1, 1) }));
  receiveFacts(server, 1003, fact('n1', { term: 2, sequence: 200, durable: at(2, 3) }));
  t.deepEqual(
    getCommitPositions(persistAll(server, 1004)),
    [],
    'the delayed report has an older sequence number',
  );
});

test('a leader ignores an acknowledgement beyond the end of its log', t => {
  const server = replica({ terms: [1] });
  makeLeader(server, 1000);
  t.deepEqual(
    getCommitPositions(
      receiveFacts(server, 1001, fact('n1', { term: 2, sequence: 200, durable: at(2, 99) })),
    ),
    [],
  );
});

test('a follower adopts a commit index only if its own entry at that index has the committed term', t => {
  const server = replica({ terms: [1, 1, 2] });
  receiveFacts(server, 1, fact('n1', { term: 3, commit: at(3, 2) }));
  t.is(server.commit.index, 0 as never);
  receiveFacts(server, 2, fact('n1', { term: 3, sequence: 2, commit: at(1, 2) }));
  t.deepEqual(server.commit, at(1, 2));
});

test('a follower commits its entire log when the commit position is beyond its last entry and in the same term', t => {
  const server = replica({ terms: [1, 2, 2] });
  receiveFacts(server, 1, fact('n1', { term: 2, commit: at(2, 9) }));
  t.deepEqual(server.commit, at(2, 3));
});

test('entries are applied only when committed and locally durable', t => {
  const server = replica({ terms: [1, 2, 2] });
  server.durableIndex = 2 as never;
  const effects = receiveFacts(server, 1, fact('n1', { term: 2, commit: at(2, 3) }));
  t.deepEqual(ofType(effects, 'apply'), [{ type: 'apply', upTo: 2 as never }]);
});

test('a linearizable read waits until a majority confirms a heartbeat round started after the read', t => {
  const server = replica({ terms: [1] });
  makeLeader(server, 1000);
  receiveFacts(server, 1001, fact('n1', { term: 2, sequence: 200, durable: at(2, 2) }));
  const begun = stepAt(server, 1002, { type: 'read', id: 7 });
  t.deepEqual(getResponses(begun), []);

  const seen = (round: number, sequence: number) =>
    fact('n1', {
      term: 2,
      sequence,
      leader: nodeId('n0'),
      seen: { term: server.term, round },
      durable: at(2, 2),
    });
  const round = server.leadership?.round ?? 0;
  const oldRoundEffects = receiveFacts(server, 1003, seen(round - 1, 201));
  t.deepEqual(getResponses(oldRoundEffects), [], 'a round from before the read proves nothing');
  stepAt(server, 1004, { type: 'tick' });
  const newRoundEffects = receiveFacts(server, 1005, seen(server.leadership?.round ?? 0, 202));
  t.deepEqual(ofType(newRoundEffects, 'answered'), [
    { type: 'answered', id: 7, result: { type: 'readable', index: 2 as never } },
  ]);
});

test('a deposed leader refuses its pending reads', t => {
  const server = replica({ terms: [1] });
  makeLeader(server, 1000);
  stepAt(server, 1002, { type: 'read', id: 7 });
  const effects = receiveFacts(server, 1003, fact('n2', { term: 9 }));
  t.deepEqual(ofType(effects, 'answered'), [
    {
      type: 'answered',
      id: 7,
      result: { type: 'refused', reason: 'notLeader', leader: undefined },
    },
  ]);
});

test('a leader accepts proposals of any size until its uncommitted entries reach the byte limit', t => {
  const server = replica({ terms: [1] });
  makeLeader(server, 1000);
  const propose = (id: number, sizeBytes: number) =>
    getResponses(
      stepAt(server, 1001, {
        type: 'propose',
        proposals: [{ id, payload: new Uint8Array(sizeBytes) }],
        wallMs: 5 as never,
      }),
    );
  t.is(propose(1, 1)[0]?.type, 'appended');
  t.is(propose(2, server.limits.uncommittedMaxBytes)[0]?.type, 'appended');
  t.deepEqual(propose(3, 1), [{ type: 'refused', reason: 'overloaded', leader: nodeId('n0') }]);
});
