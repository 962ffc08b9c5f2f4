import test from 'ava';
import type { Term } from '../../../src/consensus/state/types.ts';
import {
  at,
  commitOnFollowers,
  fact,
  fireElectionTimer,
  limits,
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
  threeServers,
} from '../fixtures.ts';

const term = (value: number): Term => value as Term;

test('an election timeout starts a pre-vote without persisting anything', t => {
  const server = replica({ term: 3 });
  const effects = fireElectionTimer(server, 1500);

  t.is(server.role, 'preCandidate');
  t.is(server.term, term(3));
  t.deepEqual(ofType(effects, 'persistVote'), []);
  t.deepEqual(
    sentMessages(effects).flatMap(({ type, to }) => (type === 'requestVote' ? [to] : [])),
    ['n1', 'n2'],
  );
});

test('a pre-vote quorum starts an election, and the vote is persisted before any message', t => {
  const server = replica({ term: 3 });
  fireElectionTimer(server, 1500);

  const effects = receiveFacts(server, 1501, fact('n1', { term: 3, support: nodeId('n0') }));

  t.is(server.role, 'candidate');
  t.deepEqual(ofType(effects, 'persistVote'), [
    { type: 'persistVote', term: term(4), vote: nodeId('n0') },
  ]);
  const kinds = effects.map(({ type }) => type);
  t.true(kinds.indexOf('persistVote') < kinds.indexOf('send'));
});

test('a vote relayed through gossip counts like a vote received directly', t => {
  const server = replica({ term: 3 });
  fireElectionTimer(server, 1500);
  receiveFacts(
    server,
    1501,
    fact('n1', { term: 3 }),
    fact('n2', { term: 3, support: nodeId('n0') }),
  );
  t.is(server.role, 'candidate');

  receiveFacts(
    server,
    1502,
    fact('n1', { term: 4, sequence: 2, vote: nodeId('n1') }),
    fact('n2', { term: 4, sequence: 2, vote: nodeId('n0') }),
  );
  t.is(server.role, 'leader');
  t.is(server.log.lastIndex, 1 as never, 'the new term opens with a no-op');
});

test('a server votes once per term, for the first candidate', t => {
  const server = replica({ term: 3 });
  const effects = receiveFacts(
    server,
    10,
    fact('n1', { term: 4, role: 'candidate', vote: nodeId('n1') }),
  );
  t.deepEqual(ofType(effects, 'persistVote').at(-1), {
    type: 'persistVote',
    term: term(4),
    vote: nodeId('n1'),
  });

  receiveFacts(server, 11, fact('n2', { term: 4, role: 'candidate', vote: nodeId('n2') }));
  t.is(server.vote, nodeId('n1'));
});

test('a repeated RequestVote from the same candidate gets the same vote', t => {
  const server = replica({ term: 3 });
  const candidate = fact('n1', { term: 4, role: 'candidate', vote: nodeId('n1') });
  receive(server, 10, { type: 'requestVote' }, candidate);
  const effects = receive(server, 11, { type: 'requestVote' }, candidate);

  t.deepEqual(sentMessages(effects), [{ type: 'requestVoteReply', to: 'n1' }]);
  const [reply] = ofType(effects, 'send');
  t.like(reply?.message.envelope.facts[0]?.fact, { term: 4, vote: 'n1' });
  t.deepEqual(ofType(effects, 'persistVote'), [], 'nothing is written a second time');
});

test('a server denies its vote to a candidate with a less up-to-date log', t => {
  const server = replica({ terms: [1, 2, 2] });
  receiveFacts(server, 10, fact('n1', { term: 3, role: 'candidate', last: at(2, 2) }));
  t.is(server.vote, undefined);
  receiveFacts(server, 11, fact('n2', { term: 4, role: 'candidate', last: at(2, 3) }));
  t.is(server.vote, nodeId('n2'));
});

test('a server denies pre-votes while it has recently heard from the leader', t => {
  const server = replica({ term: 1 });
  const leader = fact('n2', {
    term: 1,
    role: 'leader',
    leader: nodeId('n2'),
    seen: { term: term(1), round: 5 },
  });
  receiveFacts(server, 100, leader);

  receiveFacts(server, 900, fact('n1', { term: 1, role: 'preCandidate' }));
  t.is(server.election.preVote, undefined);
  receiveFacts(server, 1100, fact('n1', { term: 1, sequence: 2, role: 'preCandidate' }));
  t.is(server.election.preVote, nodeId('n1'), 'the pre-vote is granted after an election timeout');
});

test('a follower resets its election timer on a new leader heartbeat, but not on a repeated or relayed copy of one it has seen', t => {
  const server = replica({ term: 1 });
  const leader = (sequence: number, round: number) =>
    fact('n2', {
      term: 1,
      sequence,
      role: 'leader',
      leader: nodeId('n2'),
      seen: { term: term(1), round },
    });
  receiveFacts(server, 100, leader(1, 5));
  const {
    election: { deadline: electionDeadline },
    evidence: { seenAt },
  } = server;

  receiveFacts(server, 800, leader(2, 5));
  receiveFacts(
    server,
    800,
    fact('n1', { term: 1, leader: nodeId('n2'), seen: { term: term(1), round: 5 } }),
  );
  t.is(server.election.deadline, electionDeadline);
  t.is(server.evidence.seenAt, seenAt);

  receiveFacts(server, 900, leader(3, 6));
  t.is(server.evidence.seenAt, monotonicMs(900));
});

test('a follower that learns of a 250 ms old leader heartbeat from a peer records its last leader contact as 250 ms ago', t => {
  const server = replica({ term: 1 });
  const relayedFact = fact('n1', {
    term: 1,
    leader: nodeId('n2'),
    seen: { term: term(1), round: 9 },
    seenAgeMs: 250,
  });
  receiveFacts(server, 1000, relayedFact);

  t.is(server.leader, nodeId('n2'));
  t.is(server.evidence.seenAt, monotonicMs(750));
});

test('a leader steps down when it learns of a higher term through gossip', t => {
  const server = replica({ terms: [1] });
  makeLeader(server, 1500);
  t.is(server.role, 'leader');

  const effects = receiveFacts(
    server,
    1600,
    fact('n1', { term: 2, sequence: 102 }),
    fact('n2', { term: 7 }),
  );

  t.is(server.role, 'follower');
  t.is(server.term, term(7));
  t.is(ofType(effects, 'deposed').length, 1);
});

test('a sole voter keeps its term through a pause of its process', t => {
  const members = threeServers.members.map(member => ({ ...member, isVoter: member.id === 'n0' }));
  const server = replica({ terms: [1], config: { ...threeServers, members } });
  fireElectionTimer(server, 1500);
  persistAll(server, 1500);
  t.deepEqual([server.role, server.term], ['leader', term(2)]);

  t.deepEqual(ofType(stepAt(server, 30_000, { type: 'tick' }), 'deposed'), []);
  t.deepEqual([server.role, server.term], ['leader', term(2)]);
  t.is(server.leadership?.confirmedAt, monotonicMs(30_000));
});

test('a sole voter confirms a quorum read at once, without messages to its non-voters', t => {
  const members = threeServers.members.map(member => ({ ...member, isVoter: member.id === 'n0' }));
  const server = replica({ terms: [1], config: { ...threeServers, members } });
  fireElectionTimer(server, 1500);
  persistAll(server, 1500);
  const effects = stepAt(server, 1501, { type: 'read', id: 7 });
  t.regex(JSON.stringify(effects), /"readable"/);
  t.deepEqual(sentMessages(effects), []);
});

test('a busy leader does not count its own delays against its followers, but steps down in the end', t => {
  const countTimeouts = (intervals: number): number => {
    const server = replica({ terms: [1] });
    makeLeader(server, 1000);
    const startMs = server.leadership?.confirmedAt ?? 0;
    const { heartbeatIntervalMs, electionTimeoutMs } = server.timings;
    let nowMs: number = startMs;
    while (server.role === 'leader' && nowMs < 200_000) {
      nowMs += intervals * heartbeatIntervalMs;
      persistAll(server, nowMs);
      stepAt(server, nowMs, { type: 'tick' });
    }
    return (nowMs - startMs) / electionTimeoutMs;
  };
  const [punctual = 0, slow = 0, verySlow = 0] = [1, 2, 8].map(countTimeouts);
  t.true(punctual > 1 && punctual < 1.3);
  t.true(slow > 4 && slow < 4.5);
  t.true(verySlow > 112 && verySlow < 114);
});

test('an isolated leader steps down (check-quorum), but a leader whose heartbeat acknowledgements are relayed by a peer does not', t => {
  const isolatedLeader = replica({ terms: [1] });
  makeLeader(isolatedLeader, 1000);
  for (let nowMs = 1100; nowMs <= 3200; nowMs += 100)
    stepAt(isolatedLeader, nowMs, { type: 'tick' });
  t.is(isolatedLeader.role, 'follower');

  const connectedLeader = replica({ terms: [1] });
  makeLeader(connectedLeader, 1000);
  for (let nowMs = 1100; nowMs <= 5000; nowMs += 100) {
    stepAt(connectedLeader, nowMs, { type: 'tick' });
    const seen = { term: connectedLeader.term, round: connectedLeader.leadership?.round ?? 0 };
    const durable = at(connectedLeader.term, connectedLeader.log.lastIndex);
    const fields = {
      term: connectedLeader.term,
      sequence: nowMs,
      leader: nodeId('n0'),
      seen,
      durable,
    };
    const witness = fact('n2', fields);
    receiveFacts(
      connectedLeader,
      nowMs,
      fact('n1', { term: 0, sequence: 200 + nowMs, incarnation: 2 }),
      witness,
    );
  }
  t.is(connectedLeader.role, 'leader');
});

test('a leader whose log write stalls stops starting heartbeat rounds and emits diskStalled', t => {
  const server = replica({ terms: [1] });
  makeLeader(server, 1000);
  stepAt(server, 1000, { type: 'tick' });
  stepAt(server, 1010, {
    type: 'propose',
    proposals: [{ id: 1, payload: new Uint8Array(1) }],
    wallMs: 5 as never,
  });
  commitOnFollowers(server, 1010);
  for (let nowMs = 1100; nowMs <= 1500; nowMs += 100) stepAt(server, nowMs, { type: 'tick' });
  const roundBefore = server.leadership?.round;

  const effects = stepAt(server, 1600, { type: 'tick' });

  t.is(server.leadership?.round, roundBefore);
  t.deepEqual(
    ofType(effects, 'tell')
      .map(({ event }) => event.type)
      .filter(type => type === 'diskStalled'),
    ['diskStalled'],
  );
});

test('the largest pending write gets 100 ms per MiB before the disk counts as stalled', t => {
  const server = { ...replica({ terms: [1] }), limits: { ...limits, uncommittedMaxBytes: 1e7 } };
  makeLeader(server, 1000);
  stepAt(server, 1000, { type: 'tick' });
  for (const [id, mebibytes] of [0, 3, 2].entries()) {
    const proposals = [{ id, payload: new Uint8Array(1 + mebibytes * 2 ** 20) }];
    stepAt(server, 1010, { type: 'propose', proposals, wallMs: 5 as never });
  }
  commitOnFollowers(server, 1010);
  for (let nowMs = 1100; nowMs <= 1800; nowMs += 100) stepAt(server, nowMs, { type: 'tick' });
  t.false(server.disk.isStalled);
  stepAt(server, 1900, { type: 'tick' });
  t.true(server.disk.isStalled);
});

test('a follower whose election timeout passed during a process pause restarts the timer instead of starting an election', t => {
  const server = replica({ term: 1 });
  server.election.deadline = monotonicMs(1200);
  stepAt(server, 100, { type: 'tick' });
  stepAt(server, 9000, { type: 'tick' });
  t.is(server.role, 'follower');
  t.true(server.election.deadline > 9000);
});

test('a server halts when a peer reports a higher boot count for it than its own disk holds, which indicates a rolled-back disk', t => {
  const server = replica({ term: 1 });
  const effects = receiveFacts(
    server,
    1,
    fact('n1', { term: 1 }),
    fact('n0', { term: 1, incarnation: 9 }),
  );
  t.is(ofType(effects, 'halt').length, 1);
});

test('a pre-candidate does not count a pre-vote from a voter whose data directory was wiped and recreated', t => {
  const server = replica({ term: 3 });
  fireElectionTimer(server, 1500);
  const wipedServerFact = {
    ...fact('n1', { term: 3, support: nodeId('n0') }),
    directoryId: 'new' as never,
  };
  receiveFacts(server, 1501, wipedServerFact);
  t.is(server.role, 'preCandidate');
});

test('a server denies votes and pre-votes to a candidate whose membership configuration is older than its own', t => {
  const config = { ...threeServers, id: { term: term(2), version: 5 } };
  const server = replica({ term: 3, config });
  const olderConfigFields = { configId: { term: term(2), version: 4 }, last: at(3, 9) };
  const connectedLeader = 3000;
  receiveFacts(
    server,
    connectedLeader,
    fact('n1', { term: 3, role: 'preCandidate', ...olderConfigFields }),
  );
  t.is(server.election.preVote, undefined);
  receiveFacts(
    server,
    connectedLeader,
    fact('n1', { term: 4, sequence: 2, role: 'candidate', ...olderConfigFields }),
  );
  t.is(server.vote, undefined);
  t.is(server.term, term(4));

  const current = { configId: config.id, last: at(3, 9) };
  receiveFacts(server, connectedLeader, fact('n2', { term: 4, role: 'candidate', ...current }));
  t.is(server.vote, nodeId('n2'));
});

test('a candidate doubles its election timeout after each lost election, up to a limit, and resets it once a leader is known', t => {
  const server = replica({ term: 3 });
  const waits: number[] = [];
  let nowMs = 3000;
  for (let lost = 0; lost < 7; lost += 1) {
    fireElectionTimer(server, nowMs);
    const { term: current } = server;
    const support = { term: current, sequence: 10 + lost, support: nodeId('n0') };
    receiveFacts(server, nowMs, fact('n1', support));
    t.is(server.role, 'candidate');
    waits.push(server.election.deadline - nowMs);
    nowMs = server.election.deadline;
  }
  const bounds = [1000, 2000, 4000, 8000, 16_000, 32_000, 32_000];
  for (const [index, waitMs] of waits.entries()) {
    const bound = bounds[index] ?? 0;
    t.true(waitMs >= bound / 2 && waitMs <= bound, `wait ${index} of ${waitMs} ms`);
  }
  receiveFacts(
    server,
    nowMs,
    fact('n2', {
      term: 20,
      role: 'leader',
      leader: nodeId('n2'),
      seen: { term: term(20), round: 1 },
    }),
  );
  t.is(server.election.lostCount, 0, 'the backoff resets once a leader is known');
});
