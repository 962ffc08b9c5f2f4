import test from 'ava';
import { explore } from './explorer.ts';

const none = { timeouts: 0, proposals: 0, crashes: 0, losses: 0, gossips: 0 };
const electionSteps = [
  'n0 times out, n1 grants a pre-vote',
  'deliver requestVote n0 > n1',
  'deliver requestVoteReply n1 > n0',
  'n0 sends a heartbeat to n1',
  'n0 sends a heartbeat to n2',
];

test('Raft safety invariants hold in every interleaving of two elections among three servers', t => {
  const bounds = { ...none, timeouts: 2, inFlightMax: 2, statesMax: 100_000 };
  const { states, depth, isComplete, violation } = explore(bounds);
  t.log(`${states} states, up to ${depth} actions`);
  t.deepEqual({ isComplete, violation }, { isComplete: true, violation: undefined });
  t.true(states > 3000);
});

test('Raft safety invariants hold in every interleaving of an election, a crash and a heartbeat', t => {
  const bounds = { ...none, timeouts: 1, crashes: 1, gossips: 1, inFlightMax: 2 };
  const { states, depth, isComplete, violation } = explore({ ...bounds, statesMax: 100_000 });
  t.log(`${states} states, up to ${depth} actions`);
  t.deepEqual({ isComplete, violation }, { isComplete: true, violation: undefined });
  t.true(states > 20_000);
});

test('Raft safety invariants hold in every message delivery order when a new leader replicates one write', t => {
  const bounds = { ...none, proposals: 1, inFlightMax: 3, statesMax: 100_000 };
  const { states, depth, isComplete, violation } = explore(bounds, electionSteps);
  t.log(`${states} states, up to ${depth} actions`);
  t.deepEqual({ isComplete, violation }, { isComplete: true, violation: undefined });
  t.true(states > 5000);
});

test('Raft safety invariants hold in the first 30,000 model-checked states of an election concurrent with a write', t => {
  const bounds = { ...none, timeouts: 1, proposals: 1, gossips: 1, inFlightMax: 2 };
  const { states, depth, violation } = explore({ ...bounds, statesMax: 30_000 }, electionSteps);
  t.log(`${states} states, up to ${depth} actions`);
  t.is(violation, undefined);
});

const acknowledgementSteps = [
  ...electionSteps.slice(0, -1),
  'deliver pullEntries n1 > n0',
  'deliver pullBatch n0 > n1',
  'sync 0',
  'sync 1',
];

test('a server that loses its log while its acknowledgement is in flight recovers safely, in every interleaving with an election', t => {
  const bounds = { ...none, timeouts: 1, gossips: 1, inFlightMax: 2 };
  const { states, depth, isComplete, violation } = explore({ ...bounds, statesMax: 100_000 }, [
    ...acknowledgementSteps,
    'n1 loses its log and restarts',
  ]);
  t.log(`${states} states, up to ${depth} actions`);
  t.deepEqual({ isComplete, violation }, { isComplete: true, violation: undefined });
});

test('a server that has lost a committed entry recovers safely under a new leader, in every interleaving with another election', t => {
  const steps = [
    ...acknowledgementSteps,
    'deliver updatePosition n1 > n0',
    'n1 loses its log and restarts',
    'n0 crashes and restarts',
    'n0 times out, n2 grants a pre-vote',
    'deliver requestVote n0 > n2',
    'deliver requestVoteReply n2 > n0',
  ];
  const bounds = { ...none, timeouts: 1, gossips: 1, inFlightMax: 2 };
  const { states, depth, isComplete, violation } = explore(
    { ...bounds, statesMax: 100_000 },
    steps,
  );
  t.log(`${states} states, up to ${depth} actions`);
  t.deepEqual({ isComplete, violation }, { isComplete: true, violation: undefined });
});
