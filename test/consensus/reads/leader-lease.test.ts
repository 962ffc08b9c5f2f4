import test from 'ava';
import { nextDeadline } from '../../../src/consensus/index.ts';
import {
  getFreshnessBound,
  getStalenessMs,
  updateFreshnessBound,
} from '../../../src/consensus/reads/bounded-staleness.ts';
import { leaseRemainingMs } from '../../../src/consensus/reads/leader-lease.ts';
import type { Replica } from '../../../src/consensus/state/replica.ts';
import type { Term } from '../../../src/consensus/state/types.ts';
import {
  at,
  fact,
  fireElectionTimer,
  getResponses,
  makeLeader,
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

const leaseMs = (timings.leaseMs * 0.99) / 1.01;
const term = (value: number): Term => value as Term;

/** Makes n1 acknowledge n0's current heartbeat round and entire log. */
const acknowledge = (server: Replica, nowMs: number, sequence: number): void => {
  const { term, log, leadership } = server;
  receiveFacts(
    server,
    nowMs,
    fact('n1', {
      term,
      sequence,
      leader: nodeId('n0'),
      seen: { term, round: leadership?.round ?? 0 },
      durable: at(term, log.lastIndex),
    }),
  );
};

/** Returns n0 as a leader with n1 reachable and caught up. */
function leaderWithTransferee(): Replica {
  const server = replica();
  makeLeader(server, 1000);
  acknowledge(server, 1010, 200);
  receive(
    server,
    1011,
    { type: 'heartbeatReply', probeMs: 1010, staleMs: undefined, upTo: at(0, 0) },
    fact('n1', { term: server.term, sequence: 201, durable: at(server.term, 1) }),
  );
  return server;
}

test('the leader lease starts when a heartbeat round is sent, not when it is confirmed', t => {
  const server = replica();
  makeLeader(server, 1000);
  t.is(leaseRemainingMs(server, monotonicMs(1000)), 0, 'no round is confirmed yet');
  acknowledge(server, 1300, 200);
  t.is(server.commit.term, server.term);
  const startedAt = server.leadership?.confirmedAt ?? 0;
  t.is(startedAt, 1000);
  t.is(leaseRemainingMs(server, monotonicMs(1300)), startedAt + leaseMs - 1300);
  t.is(leaseRemainingMs(server, monotonicMs(startedAt + timings.leaseMs)), 0);
});

test('a clock jump invalidates the leader lease until the next heartbeat round is confirmed', t => {
  const server = replica();
  makeLeader(server, 1000);
  acknowledge(server, 1010, 200);
  t.true(leaseRemainingMs(server, monotonicMs(1020)) > 0);
  stepAt(server, 1020, { type: 'clockJumped' });
  t.is(leaseRemainingMs(server, monotonicMs(1020)), 0);
  server.heartbeatDeadline = monotonicMs(1030);
  stepAt(server, 1030, { type: 'tick' });
  acknowledge(server, 1040, 201);
  t.true(leaseRemainingMs(server, monotonicMs(1040)) > 0);
});

test('replies to heartbeats sent before a clock jump are not used to bound read staleness', t => {
  const server = replica();
  const heartbeatReply = { type: 'heartbeatReply', staleMs: 5, upTo: at(0, 0) } as const;
  updateFreshnessBound(server, { ...heartbeatReply, probeMs: 1000 });
  t.not(getFreshnessBound(server), undefined);
  stepAt(server, 1020, { type: 'clockJumped' });
  t.is(getFreshnessBound(server), undefined);
  updateFreshnessBound(server, { ...heartbeatReply, probeMs: 1010 });
  t.is(getFreshnessBound(server), undefined);
  updateFreshnessBound(server, { ...heartbeatReply, probeMs: 1030 });
  t.not(getFreshnessBound(server), undefined);
});

test('after a clock jump, a leader cannot bound read staleness until a heartbeat round is confirmed', t => {
  const server = replica();
  makeLeader(server, 1000);
  acknowledge(server, 1010, 200);
  t.not(getFreshnessBound(server), undefined);
  stepAt(server, 1020, { type: 'clockJumped' });
  t.is(getFreshnessBound(server), undefined);
  server.heartbeatDeadline = monotonicMs(1030);
  stepAt(server, 1030, { type: 'tick' });
  acknowledge(server, 1040, 201);
  t.is(getFreshnessBound(server)?.asOf, monotonicMs(1030));
});

test('a new leader defers commits until a timer signals that the previous leader’s lease has expired', t => {
  const server = replica({ term: 1 });
  server.leases.seenAt = monotonicMs(0);
  fireElectionTimer(server, 2000);
  receiveFacts(server, 2000, fact('n1', { term: 1, sequence: 100, support: nodeId('n0') }));
  const vote = { term: 2, sequence: 101, vote: nodeId('n0'), olderLeaseMs: 500 };
  receiveFacts(server, 2000, fact('n1', vote));
  t.is(server.role, 'leader');
  persistAll(server, 2001);
  acknowledge(server, 2010, 102);
  t.is(Number(server.commit.index), 0);
  const deadline = 2000 + (500 * 1.01) / 0.99;
  t.is(server.leases.deferCommitUntil, monotonicMs(deadline));
  server.heartbeatDeadline = monotonicMs(9999);
  t.is(nextDeadline(server), monotonicMs(deadline));
  stepAt(server, deadline, { type: 'tick' });
  t.is(Number(server.commit.index), 1);
});

test('a restarted server’s vote reports a leader lease as if one began at the restart, unless the server was still in term 0', t => {
  const candidate = fact('n1', { term: 2, role: 'candidate', last: at(9, 9) });
  const restartedVoter = replica({ term: 1 });
  receiveFacts(restartedVoter, 100, candidate);
  t.is(restartedVoter.vote, nodeId('n1'));
  t.is(restartedVoter.facts.get(nodeId('n0'))?.fact.olderLeaseMs, timings.leaseMs - 100);
  const newVoter = replica();
  receiveFacts(newVoter, 100, candidate);
  t.is(newVoter.facts.get(nodeId('n0'))?.fact.olderLeaseMs, 0);
});

/** Returns n0 after it has received a heartbeat from a leader with the given lease duration. */
function followerWithLease(leaseMs: number, options: Parameters<typeof replica>[0] = {}): Replica {
  const server = replica({ term: 1, remembered: { leaseOwedMs: 0 }, ...options });
  const seen = { term: term(1), round: 1 };
  const leader = { term: 1, leader: nodeId('n1'), seen, seenLeaseMs: leaseMs };
  receiveFacts(server, 100, fact('n1', { ...leader, role: 'leader' }));
  return server;
}

test('a vote reports the time left on the old leader’s lease based on that leader’s lease duration, not the voter’s own setting', t => {
  for (const leaseMs of [5000, 10]) {
    const server = followerWithLease(leaseMs);
    receiveFacts(server, 200, fact('n2', { term: 2, role: 'candidate', last: at(9, 9) }));
    t.is(server.vote, nodeId('n2'));
    t.is(server.facts.get(nodeId('n0'))?.fact.olderLeaseMs, Math.max(0, 100 + leaseMs - 200));
  }
});

test('a follower that learns the leader’s lease duration from another follower gossips it on and reports the time left when voting', t => {
  const server = replica({ term: 1, remembered: { leaseOwedMs: 0 } });
  const seen = { term: term(1), round: 1 };
  receiveFacts(server, 100, fact('n2', { term: 1, leader: nodeId('n1'), seen, seenLeaseMs: 5000 }));
  t.is(server.facts.get(nodeId('n0'))?.fact.seenLeaseMs, 5000);
  receiveFacts(
    server,
    200,
    fact('n2', { term: 2, sequence: 2, role: 'candidate', last: at(9, 9) }),
  );
  t.is(server.facts.get(nodeId('n0'))?.fact.olderLeaseMs, 4900);
});

test('a follower persists an increased leader lease duration before it acknowledges the heartbeat', t => {
  const server = replica({ term: 1, remembered: { leaseOwedMs: 900 } });
  const seen = { term: term(1), round: 1 };
  const leader = { term: 1, leader: nodeId('n1'), seen, seenLeaseMs: 5000 };
  const effects = receiveFacts(server, 100, fact('n1', { ...leader, role: 'leader' }));
  t.deepEqual(ofType(effects, 'remember'), [{ type: 'remember', what: { leaseOwedMs: 5000 } }]);
  const kinds = effects.map(({ type }) => type);
  t.true(kinds.indexOf('remember') < kinds.indexOf('send'));
  const nextRoundFact = { ...leader, seen: { ...seen, round: 2 }, sequence: 2 };
  t.deepEqual(
    ofType(receiveFacts(server, 110, fact('n1', nextRoundFact)), 'remember'),
    [],
    'persisted only once',
  );
});

test('a restarted voter keeps honouring a persisted 5 s leader lease until it expires, although the current leader’s lease is shorter', t => {
  const server = followerWithLease(900, { remembered: { leaseOwedMs: 5000 } });
  receiveFacts(server, 200, fact('n2', { term: 2, role: 'candidate', last: at(9, 9) }));
  t.is(server.facts.get(nodeId('n0'))?.fact.olderLeaseMs, 4800);

  const restartedFollower = followerWithLease(900, { remembered: { leaseOwedMs: 5000 } });
  const beat = (nowMs: number): unknown[] => {
    restartedFollower.heartbeatDeadline = monotonicMs(nowMs);
    restartedFollower.election.deadline = monotonicMs(9999);
    return ofType(stepAt(restartedFollower, nowMs, { type: 'tick' }), 'remember');
  };
  t.deepEqual(beat(4999), []);
  t.deepEqual(beat(5000), [{ type: 'remember', what: { leaseOwedMs: 900 } }]);
});

test('a leader persists its own lease duration when it starts its first heartbeat round', t => {
  const server = replica({ term: 1, remembered: { leaseOwedMs: 0 } });
  makeLeader(server, 1000);
  t.is(server.leases.persistedMs, timings.leaseMs);
});

test('a server emits timingDiffers only once for a peer configured with a different leader lease duration', t => {
  const server = replica({ term: 1 });
  const timing = { ...timings, leaseMs: 5000 };
  const timingEvents = (sequence: number): unknown[] =>
    ofType(receiveFacts(server, 100, fact('n1', { term: 1, sequence, timing })), 'tell').filter(
      ({ event }) => event.type === 'timingDiffers',
    );
  t.is(timingEvents(2).length, 1);
  t.is(timingEvents(3).length, 0);
});

test('leadership is not transferred to a server that is recovering from log loss', t => {
  const server = leaderWithTransferee();
  const { term } = server;
  for (const id of ['n1', 'n2']) {
    receiveFacts(
      server,
      1011,
      fact(id, { term, sequence: 300, isRecovering: true, durable: at(1, 1) }),
    );
  }
  const effects = stepAt(server, 1012, { type: 'transferLeadership', id: 7, to: undefined });
  t.like(getResponses(effects)[0], {
    reason: 'noTransfer',
    problem: 'no other voter can be reached',
  });
});

test('a transfer to the leader succeeds at once, unless it is handing over', t => {
  const server = leaderWithTransferee();
  const transfer = (id: number, to: string) =>
    getResponses(stepAt(server, 1012, { type: 'transferLeadership', id, to: nodeId(to) }));
  t.deepEqual(transfer(7, 'n0'), [{ type: 'transferred' }]);
  t.is(server.leadership?.transfer, undefined);
  transfer(8, 'n1');
  t.like(transfer(9, 'n0'), [{ problem: 'a transfer to n1 is already in progress' }]);
});

test('during a leadership transfer, the leader releases its lease and refuses writes, then steps down when the target campaigns', t => {
  const server = leaderWithTransferee();
  const effects = stepAt(server, 1012, { type: 'transferLeadership', id: 7, to: nodeId('n1') });
  t.is(leaseRemainingMs(server, monotonicMs(1012)), 0);
  const messages = sentMessages(effects).filter(({ to }) => to === 'n1');
  t.true(messages.length > 0);
  t.is(server.facts.get(nodeId('n0'))?.fact.transferee, nodeId('n1'));
  const refusalEffects = stepAt(server, 1013, {
    type: 'propose',
    proposals: [{ id: 1, payload: new Uint8Array(1) }],
    wallMs: 1 as never,
  });
  t.like(getResponses(refusalEffects)[0], { type: 'refused', reason: 'transferring' });
  const stepDownEffects = receiveFacts(
    server,
    1014,
    fact('n1', { term: server.term + 1, sequence: 202, role: 'candidate', isTransferee: true }),
  );
  t.deepEqual(ofType(stepDownEffects, 'answered'), [
    { type: 'answered', id: 7, result: { type: 'transferred' } },
  ]);
  t.is(server.role, 'follower');
});

test('after a leadership transfer times out, the leader stays leader but holds no read lease', t => {
  const server = leaderWithTransferee();
  stepAt(server, 1012, { type: 'transferLeadership', id: 7, to: nodeId('n1') });
  // Keep a quorum acknowledging heartbeats, so that the leader does not step down.
  server.heartbeatDeadline = monotonicMs(1500);
  stepAt(server, 1500, { type: 'tick' });
  acknowledge(server, 1510, 250);
  server.heartbeatDeadline = monotonicMs(1012 + timings.electionTimeoutMs);
  const [timeoutResponse] = getResponses(
    stepAt(server, 1012 + timings.electionTimeoutMs, { type: 'tick' }),
  );
  t.is(timeoutResponse?.type, 'refused');
  t.regex(
    timeoutResponse !== undefined && 'problem' in timeoutResponse ? timeoutResponse.problem : '',
    /did not take over/,
  );
  acknowledge(server, 2020, 300);
  t.is(server.role, 'leader');
  t.is(leaseRemainingMs(server, monotonicMs(2020)), 0);
});

test('a leadership transfer target campaigns immediately, and voters report no remaining lease for the old leader', t => {
  const transferee = replica({ term: 1 });
  receiveFacts(
    transferee,
    10,
    fact('n1', { term: 1, role: 'leader', leader: nodeId('n1'), transferee: nodeId('n0') }),
  );
  t.is(transferee.role, 'candidate');
  t.is(transferee.term, 2 as Term);
  const voter = replica({ term: 1 });
  receiveFacts(
    voter,
    10,
    fact('n1', { term: 2, role: 'candidate', isTransferee: true, last: at(9, 9) }),
  );
  t.is(voter.vote, nodeId('n1'));
  t.is(voter.facts.get(nodeId('n0'))?.fact.olderLeaseMs, 0);
});

test('a follower computes read staleness as the time since it sent a heartbeat plus the staleness in the reply, allowing for clock drift', t => {
  const server = replica({ terms: [1] });
  const leader = fact('n1', { term: 1, role: 'leader', leader: nodeId('n1'), sequence: 2 });
  receiveFacts(server, 900, leader);
  receive(
    server,
    1000,
    { type: 'heartbeatReply', probeMs: 800, staleMs: 100, upTo: at(1, 1) },
    leader,
  );
  const horizon = getFreshnessBound(server);
  if (horizon === undefined) return t.fail('expected a horizon');
  t.is(horizon.asOf, monotonicMs(800 - (100 * 1.01) / 0.99));
  t.is(getStalenessMs(server, horizon, monotonicMs(1000)), ((1000 - horizon.asOf) * 1.01) / 0.99);
  receive(
    server,
    1001,
    { type: 'heartbeatReply', probeMs: 700, staleMs: 500, upTo: at(1, 1) },
    { ...leader, sequence: 3 },
  );
  t.is(getFreshnessBound(server), horizon, 'an older horizon is ignored');
});
