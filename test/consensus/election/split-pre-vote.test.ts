import test from 'ava';
import type { Fact } from '../../../src/consensus/state/types.ts';
import {
  at,
  nextFact,
  nodeId,
  receiveFacts,
  replica,
  stepAt,
  threeServers,
  timings,
} from '../fixtures.ts';

/**
 * Runs n0 for 20 election timeouts beside n1, which never supports it. Returns the term of n0 at each
 * timeout.
 */
function runBeside(peer: Partial<Omit<Fact, 'term'>>): number[] {
  const server = replica({ terms: [1] });
  const { electionTimeoutMs, heartbeatIntervalMs } = timings;
  const fields = { term: 1, role: 'preCandidate', support: nodeId('n1'), last: at(1, 1) } as const;
  const terms: number[] = [];
  for (let nowMs = 0; nowMs < 20 * electionTimeoutMs; nowMs += heartbeatIntervalMs) {
    receiveFacts(server, nowMs, nextFact('n1', { ...fields, ...peer }));
    stepAt(server, nowMs, { type: 'tick' });
    if (nowMs % electionTimeoutMs === 0) terms.push(server.term);
  }
  return terms;
}

test('a pre-candidate whose second turn fails among a leaderless quorum campaigns, but only once', t => {
  const terms = runBeside({});
  t.deepEqual(terms.slice(0, 4), [1, 1, 1, 1]);
  t.is(terms[7], 2);
  t.is(terms.at(-1), 2);
});

test('a pre-candidate never skips the pre-vote beside a follower', t => {
  t.is(runBeside({ role: 'follower', support: undefined }).at(-1), 1);
});

test('a pre-candidate never skips the pre-vote if its quorum has a newer log', t => {
  t.is(runBeside({ last: at(1, 2) }).at(-1), 1);
});

test('a pre-candidate never skips the pre-vote if its quorum has a newer configuration', t => {
  const configId = { ...threeServers.id, version: threeServers.id.version + 1 };
  t.is(runBeside({ configId }).at(-1), 1);
});
