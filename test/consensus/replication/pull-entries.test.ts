import test from 'ava';
import { nextDeadline } from '../../../src/consensus/index.ts';
import type { Replica } from '../../../src/consensus/state/replica.ts';
import type {
  Effect,
  Entry,
  Position,
  PullBatch,
  PullRefused,
  Term,
} from '../../../src/consensus/state/types.ts';
import {
  at,
  fact,
  makeEntries,
  monotonicMs,
  nodeId,
  ofType,
  receive,
  receiveFacts,
  replica,
  sentMessages,
  stepAt,
} from '../fixtures.ts';

const term = (value: number): Term => value as Term;

/** Returns n0 with an open pull stream to n1, the leader of `leaderTerm`. */
function createFollower(terms: readonly number[], leaderTerm: number): Replica {
  const server = replica({ terms });
  const leader = leaderFact(leaderTerm, 1);
  receiveFacts(server, 10, leader);
  const answer = {
    type: 'heartbeatReply',
    probeMs: 10,
    staleMs: undefined,
    upTo: at(0, 0),
  } as const;
  receive(server, 11, answer, leader);
  receive(server, 12, { type: 'updatePositionReply' }, leader);
  if (server.pulling.stream?.source !== 'n1')
    throw new Error('expected n0 to pull from the leader');
  return server;
}

const leaderFact = (leaderTerm: number, sequence: number, last: Position = at(leaderTerm, 99)) =>
  fact('n1', {
    term: leaderTerm,
    sequence,
    role: 'leader',
    leader: nodeId('n1'),
    seen: { term: term(leaderTerm), round: sequence },
    last,
  });

const deliver = (
  server: Replica,
  body: Partial<PullBatch> & { prev: Position; entries: Entry[] },
): Effect[] =>
  receive(
    server,
    20,
    {
      type: 'pullBatch',
      pullId: server.pulling.stream?.pullId ?? 0,
      sourceLast: at(9, 99),
      path: [nodeId('n1')],
      ...body,
    },
    leaderFact(server.term, 2),
  );

const refuse = (server: Replica, body: Partial<PullRefused>): Effect[] =>
  receive(
    server,
    20,
    {
      type: 'pullRefused',
      pullId: server.pulling.stream?.pullId ?? 0,
      prev: server.pulling.stream?.requestedPrev ?? at(0, 0),
      logGeneration: server.log.generation,
      reason: 'diverged',
      sourceLast: at(9, 99),
      hint: at(1, 1),
      ...body,
    },
    leaderFact(server.term, 2),
  );

const logTerms = (server: Replica): number[] => server.log.tail.map(entry => entry.term);

test('a follower appends entries that continue its log and acknowledges them only once they are on disk', t => {
  const server = createFollower([1, 1], 2);
  const effects = deliver(server, {
    prev: at(1, 2),
    entries: makeEntries([2, 2], 3),
    sourceLast: at(2, 4),
  });
  t.deepEqual(logTerms(server), [1, 1, 2, 2]);
  t.is(ofType(effects, 'append').length, 1);
  t.false(
    sentMessages(effects).some(({ type }) => type === 'updatePosition'),
    'not before it is on disk',
  );

  const persistEffects = stepAt(server, 21, {
    type: 'persisted',
    logGeneration: 0,
    index: 4 as never,
  });
  t.deepEqual(sentMessages(persistEffects), [{ type: 'updatePosition', isOneWay: true, to: 'n1' }]);
});

test('on a high-latency link, a follower sends each log acknowledgement (UpdatePosition) without waiting for a reply', t => {
  const server = createFollower([1, 1], 2);
  const leader = server.peers.get(nodeId('n1'));
  if (leader !== undefined) leader.roundTripMs = 90;
  deliver(server, { prev: at(1, 2), entries: makeEntries([2, 2], 3), sourceLast: at(2, 4) });
  const persistUpTo = (now: number, index: number): unknown[] =>
    sentMessages(
      stepAt(server, now, { type: 'persisted', logGeneration: 0, index: index as never }),
    );
  const report = { type: 'updatePosition', isOneWay: true, to: 'n1' };
  t.deepEqual(persistUpTo(21, 3), [report]);
  t.deepEqual(persistUpTo(22, 4), [report]);
});

test('a server sends a new commit index in an empty batch to a follower that replicates from it, if it has no entries to send', t => {
  const source = createFollower([1, 1], 1);
  const puller = fact('n2', { term: 1, durable: at(1, 2), last: at(1, 2) });
  const flow = { logGeneration: 0, consumedBytes: 0, windowBytes: 4000 };
  stepAt(source, 25, { type: 'tick' });
  receive(source, 30, { type: 'pullEntries', pullId: 1, prev: at(1, 2), ...flow }, puller);
  const effects = receiveFacts(source, 32, { ...leaderFact(1, 4), commit: at(1, 2) });
  t.false(sentMessages(effects).some(({ type }) => type === 'pullBatch'));
  t.is(nextDeadline(source), monotonicMs(55));
  const [commitUpdate] = sentMessages(stepAt(source, 55, { type: 'tick' }));
  t.like(commitUpdate, { type: 'pullBatch', to: 'n2', entries: [] });
  t.true(nextDeadline(source) > 55);
});

test('a follower appends nothing when it receives the same batch of log entries twice', t => {
  const server = createFollower([1, 1], 2);
  const batch = { prev: at(1, 2), entries: makeEntries([2, 2], 3), sourceLast: at(2, 4) };
  deliver(server, batch);
  t.deepEqual(ofType(deliver(server, batch), 'append'), []);
  t.deepEqual(logTerms(server), [1, 1, 2, 2]);
});

test('a follower that misses a batch of log entries opens a new replication stream from the end of its log', t => {
  const server = createFollower([1, 1], 2);
  const previousPullId = server.pulling.stream?.pullId ?? 0;
  const laterBatch = { prev: at(2, 5), entries: makeEntries([2], 6), sourceLast: at(2, 6) };
  t.deepEqual(sentMessages(deliver(server, laterBatch)), [], 'once per heartbeat at most');
  t.deepEqual(logTerms(server), [1, 1]);
  const effects = sentMessages(stepAt(server, 400, { type: 'tick' }));
  const request = effects.find(({ type }) => type === 'pullEntries');
  t.like(request, { type: 'pullEntries', prev: at(1, 2), pullId: previousPullId + 1 });
});

test('a step of the search for a common entry counts as progress of the sync source', t => {
  const server = createFollower([1, 1, 2], 3);
  const stream = server.pulling.stream ?? t.fail('expected a stream');
  stream.stalledAt = monotonicMs(12);
  refuse(server, {});
  t.deepEqual(server.pulling.stream?.requestedPrev, at(1, 1));
  t.not(server.pulling.stream?.stalledAt, monotonicMs(12));
});

test('a follower ignores log entries that arrive on an earlier replication stream than its current one', t => {
  const server = createFollower([1, 1], 2);
  deliver(server, {
    pullId: (server.pulling.stream?.pullId ?? 0) - 1,
    prev: at(1, 2),
    entries: makeEntries([2], 3),
  });
  t.deepEqual(logTerms(server), [1, 1]);
});

test('a follower truncates only its conflicting log entries when the sending server’s log ends in a later term', t => {
  const server = createFollower([1, 2, 2], 3);
  const effects = deliver(server, {
    prev: at(1, 1),
    entries: makeEntries([3], 2),
    sourceLast: at(3, 2),
  });
  t.deepEqual(logTerms(server), [1, 3]);
  t.deepEqual(ofType(effects, 'truncate'), [
    { type: 'truncate', fromIndex: 2 as never, logGeneration: 1 },
  ]);
});

test('a follower keeps its conflicting entries and stops replicating from a server whose log does not end in a later term', t => {
  const server = createFollower([1, 2, 2], 3);
  deliver(server, { prev: at(1, 1), entries: makeEntries([1], 2), sourceLast: at(2, 9) });
  t.deepEqual(logTerms(server), [1, 2, 2]);
  t.not(server.pulling.stream?.source, nodeId('n1'), 'the source is dropped');
});

test('a follower never truncates committed entries', t => {
  const server = createFollower([1, 2, 2], 3);
  receiveFacts(server, 15, fact('n2', { term: 3, commit: at(2, 2) }));
  const effects = deliver(server, {
    prev: at(1, 1),
    entries: makeEntries([3], 2),
    sourceLast: at(3, 2),
  });
  t.deepEqual(logTerms(server), [1, 2, 2]);
  t.true(ofType(effects, 'tell').some(({ event }) => event.type === 'truncationRefused'));
});

test('a follower advances its current term before appending entries from a later term', t => {
  const server = createFollower([1], 1);
  const effects = receive(
    server,
    20,
    {
      type: 'pullBatch',
      pullId: server.pulling.stream?.pullId ?? 0,
      prev: at(1, 1),
      entries: makeEntries([4], 2),
      sourceLast: at(4, 2),
      path: [nodeId('n1')],
    },
    leaderFact(1, 2),
  );
  t.is(server.term, term(4));
  const kinds = effects.map(({ type }) => type);
  t.true(
    kinds.indexOf('persistVote') >= 0 && kinds.indexOf('persistVote') < kinds.indexOf('append'),
  );
});

test('a follower rejects a batch of log entries with an index gap or decreasing terms', t => {
  for (const entries of [
    makeEntries([2, 1], 3),
    makeEntries([2], 4),
    makeEntries([1], 3).concat(makeEntries([2], 5)),
  ]) {
    const server = createFollower([1, 2], 2);
    deliver(server, { prev: at(2, 2), entries });
    t.deepEqual(logTerms(server), [1, 2]);
  }
});

test('a follower whose log has diverged requests entries from an earlier index without truncating its log yet', t => {
  const server = createFollower([1, 1, 2, 2], 3);
  const effects = refuse(server, { hint: at(1, 3) });
  t.deepEqual(logTerms(server), [1, 1, 2, 2]);
  t.like(sentMessages(effects)[0], { type: 'pullEntries', prev: at(1, 2) });
});

test('a follower stops replicating from a server whose log is behind its own, instead of searching for a common entry', t => {
  const server = createFollower([1, 1, 2, 2], 3);
  refuse(server, { sourceLast: at(2, 3) });
  t.not(server.pulling.stream?.source, nodeId('n1'));
});

test('a follower ignores a log-mismatch reply and requests entries from its last index if its log has grown since the request', t => {
  const server = createFollower([1, 1], 2);
  const request = { prev: at(1, 2), logGeneration: 0 };
  deliver(server, { prev: at(1, 2), entries: makeEntries([2, 2], 3), sourceLast: at(2, 4) });
  const effects = refuse(server, { ...request, hint: at(0, 0) });
  t.deepEqual(logTerms(server), [1, 1, 2, 2]);
  t.like(
    sentMessages(effects)[0],
    { type: 'pullEntries', prev: at(2, 4) },
    'the follower pulls again from its last entry',
  );
});

test('a follower stops replicating from a server that itself replicates, indirectly, from that follower', t => {
  const server = createFollower([1, 1], 2);
  deliver(server, {
    prev: at(1, 2),
    entries: [],
    path: [nodeId('n1'), nodeId('n2'), nodeId('n0')],
  });
  t.not(server.pulling.stream?.source, nodeId('n1'));
});

test('a server streams log entries to a follower from the requested index and pauses when the flow-control window is full', t => {
  const server = replica({ terms: Array<number>(60).fill(1) });
  const pull = (body: object, nowMs = 10) =>
    sentMessages(
      receive(
        server,
        nowMs,
        {
          type: 'pullEntries',
          pullId: 5,
          prev: at(1, 10),
          logGeneration: 0,
          consumedBytes: 0,
          windowBytes: 2000,
          ...body,
        },
        fact('n1', { term: 1 }),
      ),
    );
  const batches = pull({}).map(body =>
    body.type === 'pullBatch' ? body.entries.map(({ index }) => index) : [],
  );
  t.is(batches.length, 2, 'two batches of 1,000 bytes fill the window');
  t.is(batches[0]?.[0], 11 as never);
  t.is(batches[1]?.[0], ((batches[0]?.at(-1) ?? 0) + 1) as never);
  t.deepEqual(pull({ consumedBytes: 1000 }).length, 1, 'consumed bytes reopen the window');
  t.deepEqual(pull({ consumedBytes: 1000 }).length, 0, 'a duplicate window update has no effect');
});

test('a server refuses to send entries to a follower whose log has diverged, and returns a term and index where their logs may match', t => {
  const server = replica({ terms: [1, 1, 3] });
  const [body] = sentMessages(
    receive(
      server,
      10,
      {
        type: 'pullEntries',
        pullId: 5,
        prev: at(2, 3),
        logGeneration: 8,
        consumedBytes: 0,
        windowBytes: 2000,
      },
      fact('n1', { term: 3 }),
    ),
  );
  t.like(body, {
    type: 'pullRefused',
    reason: 'diverged',
    prev: at(2, 3),
    logGeneration: 8,
    hint: at(1, 2),
  });
});
