import test from 'ava';
import { recordTruncation } from '../../../src/consensus/recovery/log-loss.ts';
import { noPosition } from '../../../src/consensus/state/position.ts';
import type { Replica } from '../../../src/consensus/state/replica.ts';
import type { Effect, Fact, Position, Term } from '../../../src/consensus/state/types.ts';
import {
  at,
  directoryIdFor,
  emittedTypes,
  fact,
  fireElectionTimer,
  makeEntries,
  monotonicMs,
  nodeId,
  ofType,
  persistAll,
  receive,
  receiveFacts,
  replica,
  sentMessages,
  stepAt,
  timings,
} from '../fixtures.ts';

const ownFact = (server: Replica): Fact | undefined => server.facts.get(nodeId('n0'))?.fact;
const metadataWrites = (effects: readonly Effect[]): unknown[] =>
  ofType(effects, 'remember').map(({ what }) => what);

/** Returns n0 restarted after losing all but two log entries. */
const recoveringReplica = (): Replica =>
  replica({ terms: [1, 1], remembered: { isRecovering: true } });

let sequence = 500;

/** Delivers a heartbeat reply to n0, by default from n1, the leader of term 1. */
function receiveReply(
  server: Replica,
  last: Position,
  fields: { probeMs?: number; from?: string } = {},
) {
  sequence += 1;
  const from = fields.from ?? 'n1';
  const role = from === 'n1' ? 'leader' : 'follower';
  const seen = { term: 1 as Term, round: sequence };
  return receive(
    server,
    60,
    { type: 'heartbeatReply', probeMs: fields.probeMs ?? 50, staleMs: 0, upTo: at(1, 1) },
    fact(from, { term: 1, sequence, role, leader: nodeId('n1'), last, commit: at(1, 2), seen }),
  );
}

/** Delivers entries with the given terms from n1 and persists them. */
function pull(server: Replica, terms: readonly number[]): Effect[] {
  const { pullId = 0 } = server.pulling.stream ?? {};
  const prev = at(1, server.log.lastIndex);
  receive(
    server,
    70,
    {
      type: 'pullBatch',
      pullId,
      prev,
      entries: makeEntries(terms, prev.index + 1),
      sourceLast: at(1, prev.index + terms.length),
      path: [nodeId('n1')],
    },
    fact('n1', { term: 1, sequence: 501, role: 'leader', leader: nodeId('n1') }),
  );
  return persistAll(server, 80);
}

test('a server recovering from log loss does not vote, pre-vote or campaign', t => {
  const server = recoveringReplica();
  const candidate = { term: 2, role: 'candidate', last: at(9, 9) } as const;
  receiveFacts(server, 10, fact('n1', candidate));
  t.is(server.vote, undefined);
  const preCandidate = { term: 2, role: 'preCandidate', last: at(9, 9) } as const;
  receiveFacts(server, 20, fact('n2', preCandidate));
  t.is(server.election.preVote, undefined);
  const transferee = {
    term: 2,
    role: 'leader',
    leader: nodeId('n1'),
    transferee: nodeId('n0'),
  } as const;
  receiveFacts(server, 30, fact('n1', { ...transferee, sequence: 2 }));
  t.deepEqual(ofType(fireElectionTimer(server, 5000), 'persistVote'), []);
  t.is(server.role, 'follower');
});

test('a server recovering from log loss does not report a durable log position', t => {
  const server = recoveringReplica();
  receiveFacts(server, 10, fact('n1', { term: 1 }));
  t.deepEqual(ownFact(server)?.durable, noPosition);
  t.deepEqual(ownFact(server)?.last, at(1, 2));
  t.true(ownFact(server)?.isRecovering);
});

test('a server recovering from log loss acknowledges entries again once it has persisted the leader’s log', t => {
  const server = recoveringReplica();
  receiveReply(server, at(1, 4));
  t.deepEqual(server.recovery.target, at(1, 4));
  t.deepEqual(metadataWrites(pull(server, [1])), [], 'only three of four entries are durable');
  receive(server, 90, { type: 'updatePositionReply' }, fact('n1', { term: 1 }));
  const effects = pull(server, [1]);
  t.deepEqual(metadataWrites(effects), [{ isRecovering: false }]);
  t.deepEqual(
    emittedTypes(effects).filter(type => type === 'logRecovered'),
    ['logRecovered'],
  );
  const kinds = effects.map(({ type }) => type);
  t.true(kinds.indexOf('remember') < kinds.indexOf('send'), 'persisted before any message');
  t.deepEqual(ownFact(server)?.durable, at(1, 4));
});

test('a server starts in log-loss recovery if its log ends before the commit index saved on its disk', t => {
  const shortLogServer = replica({ terms: [1, 1], remembered: { committed: at(1, 3) } });
  t.true(shortLogServer.recovery.isRecovering);
  const intact = replica({ terms: [1, 1, 1], remembered: { committed: at(1, 2) } });
  t.false(intact.recovery.isRecovering);
  t.deepEqual(intact.commit, at(1, 2), 'the commit position is restored');
});

test('a server periodically saves its commit index to disk, and skips the write if the index is unchanged', t => {
  const server = replica({ terms: [1, 1, 1] });
  receiveFacts(server, 10, fact('n1', { term: 1, commit: at(1, 2) }));
  const beat = (nowMs: number): unknown[] => {
    server.heartbeatDeadline = monotonicMs(nowMs);
    server.election.deadline = monotonicMs(nowMs + 1);
    return metadataWrites(stepAt(server, nowMs, { type: 'tick' }));
  };
  t.deepEqual(beat(100), []);
  const laterMs = 10 * timings.electionTimeoutMs;
  t.deepEqual(beat(laterMs), [{ committed: at(1, 2) }]);
  t.deepEqual(beat(2 * laterMs), [], 'the commit position is unchanged');
});

/** Creates a fact that n0 published in an earlier boot. */
const earlierBootFact = (fields: Partial<Fact>): Fact =>
  fact('n0', { incarnation: 0, sequence: 9, ...fields, term: 1 });

test('a server enters log-loss recovery when a peer remembers it having a longer log', t => {
  const server = replica({ terms: [1, 1] });
  const effects = receiveFacts(
    server,
    10,
    fact('n1', { term: 1 }),
    earlierBootFact({ durable: at(1, 3) }),
  );
  t.deepEqual(metadataWrites(effects), [{ isRecovering: true }]);
  t.true(emittedTypes(effects).includes('logLost'));
  t.true(server.recovery.isRecovering);
});

test('a server does not enter log-loss recovery when a peer remembers it holding entries that it deliberately truncated', t => {
  const server = replica({ terms: [1, 1], remembered: { removedFrom: at(1, 3) } });
  receiveFacts(server, 10, fact('n1', { term: 1 }), earlierBootFact({ durable: at(1, 4) }));
  t.false(server.recovery.isRecovering);
  receiveFacts(
    server,
    20,
    fact('n1', { term: 2, sequence: 2 }),
    earlierBootFact({ durable: at(2, 3) }),
  );
  t.true(server.recovery.isRecovering, 'entries written after the truncation count as lost');
});

test('recordTruncation keeps the higher term and the lower index when a second log truncation removes entries of an older term', t => {
  const truncateAfter = (removedFrom: ReturnType<typeof at>) => {
    const server = replica({ terms: [1, 2, 2], remembered: { removedFrom } });
    recordTruncation(server, { now: server.bootedAt, effects: [], outbox: [] }, at(2, 3).index);
    return server.recovery.removedFrom;
  };
  t.deepEqual(truncateAfter(at(3, 2)), at(3, 2));
  t.deepEqual(truncateAfter(at(3, 4)), at(3, 3));
  t.deepEqual(truncateAfter(at(1, 2)), at(2, 3), 'the record must not cover later writes');
});

test('recordTruncation keeps the first truncation’s start index if that truncation removed a later term than the log now ends in', t => {
  const server = replica({ terms: [1, 2, 2, 4], remembered: { removedFrom: at(3, 2) } });
  recordTruncation(server, { now: server.bootedAt, effects: [], outbox: [] }, at(4, 4).index);
  t.deepEqual(server.recovery.removedFrom, at(4, 2));
});

test('a server persists a record of a log truncation before it removes the entries', t => {
  const server = replica({ terms: [1, 2, 2] });
  receiveFacts(server, 10, fact('n1', { term: 3, role: 'leader', leader: nodeId('n1') }));
  server.pulling.stream = undefined;
  receive(
    server,
    20,
    { type: 'heartbeatReply', probeMs: 10, staleMs: undefined, upTo: at(0, 0) },
    fact('n1', { term: 3, sequence: 2, role: 'leader', leader: nodeId('n1'), last: at(3, 2) }),
  );
  const effects = receive(
    server,
    30,
    {
      type: 'pullBatch',
      pullId:
        server.pulling.stream === undefined
          ? 0
          : (server.pulling.stream as { pullId: number }).pullId,
      prev: at(1, 1),
      entries: makeEntries([3], 2),
      sourceLast: at(3, 2),
      path: [nodeId('n1')],
    },
    fact('n1', { term: 3, sequence: 3, role: 'leader', leader: nodeId('n1') }),
  );
  const kinds = effects.map(({ type }) => type);
  t.deepEqual(metadataWrites(effects), [{ removedFrom: at(2, 2) }]);
  t.true(kinds.indexOf('remember') < kinds.indexOf('truncate'));
});

test('a server halts without voting when gossip reveals that its data directory was restored from an older copy', t => {
  const candidate = fact('n1', { term: 2, role: 'candidate', last: at(9, 9) });
  for (const newer of [
    { incarnation: 2, sequence: 1 },
    { incarnation: 1, sequence: 99 },
  ]) {
    const effects = receiveFacts(
      replica({ term: 1 }),
      10,
      candidate,
      fact('n0', { ...newer, term: 2 }),
    );
    t.regex(ofType(effects, 'halt')[0]?.reason ?? '', /restored from an older copy/);
    t.deepEqual(ofType(effects, 'persistVote'), []);
  }
  const otherDirectoryFact = fact('n0', { incarnation: 9, directoryId: directoryIdFor('another') });
  t.deepEqual(
    ofType(receiveFacts(replica({ term: 1 }), 20, candidate, otherDirectoryFact), 'halt'),
    [],
  );
});

test('a server echoes a reconnecting peer’s last gossiped state to it, for rollback detection, until the peer reports state at least as new', t => {
  const server = replica({ term: 1 });
  const echoesN1Fact = (effects: readonly Effect[]): boolean[] =>
    ofType(effects, 'send')
      .filter(({ message }) => message.envelope.to === 'n1')
      .map(({ message }) => message.envelope.facts.some(({ fact: { owner } }) => owner === 'n1'));
  const knownPeerFact = fact('n1', { term: 1, incarnation: 3, sequence: 7 });
  receiveFacts(server, 10, fact('n2', { term: 1 }), knownPeerFact);
  const connect = (nowMs: number): Effect[] =>
    stepAt(server, nowMs, { type: 'connected', peer: nodeId('n1') });
  t.deepEqual(echoesN1Fact(connect(20)), [true]);
  receiveFacts(server, 30, fact('n1', { term: 1, incarnation: 2, sequence: 8 }));
  t.deepEqual(echoesN1Fact(connect(35)), [true], 'a fact from an older incarnation is not enough');
  const shown = receiveFacts(server, 40, fact('n1', { term: 1, incarnation: 3, sequence: 8 }));
  t.deepEqual(echoesN1Fact(shown), [false]);
  t.deepEqual(echoesN1Fact(connect(50)), [true], 'a new connection may lead to another process');
  t.true(sentMessages(shown).length > 0);
});

test('majorityLost is emitted once when a majority of voters has lost log entries', t => {
  const server = recoveringReplica();
  const beat = (nowMs: number): string[] => {
    server.heartbeatDeadline = monotonicMs(nowMs);
    return emittedTypes(stepAt(server, nowMs, { type: 'tick' }));
  };
  t.false(beat(100).includes('majorityLost'));
  receiveFacts(server, 150, fact('n2', { term: 1, isRecovering: true }));
  t.true(beat(200).includes('majorityLost'));
  t.false(beat(300).includes('majorityLost'), 'once');
});

test('a server halts instead of truncating a committed entry', t => {
  const server = replica({ terms: [1, 1, 1], remembered: { committed: at(1, 3) } });
  const leader = { term: 2, role: 'leader', leader: nodeId('n1') } as const;
  receive(
    server,
    10,
    { type: 'heartbeatReply', probeMs: 5, staleMs: undefined, upTo: at(0, 0) },
    fact('n1', { ...leader, last: at(2, 3) }),
  );
  const pullId = server.pulling.stream?.pullId ?? 0;
  const effects = receive(
    server,
    20,
    {
      type: 'pullBatch',
      pullId,
      prev: at(1, 2),
      entries: makeEntries([2], 3),
      sourceLast: at(2 as Term, 3),
      path: [nodeId('n1')],
    },
    fact('n1', { ...leader, sequence: 2, last: at(2, 3) }),
  );
  t.regex(ofType(effects, 'halt')[0]?.reason ?? '', /lost or altered data/);
  t.deepEqual(ofType(effects, 'truncate'), []);
});
