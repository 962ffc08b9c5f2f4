import test from 'ava';
import type { Replica } from '../../../src/consensus/state/replica.ts';
import {
  fireElectionTimer,
  nextFact,
  nodeId,
  persistAll,
  receiveFacts,
  replica,
  stepAt,
  timings,
} from '../fixtures.ts';

const electedAtMs = 10_000;

/** Returns a leader whose deciding vote took `delayMs` to arrive. */
function elect(delayMs: number): Replica {
  const server = replica({ terms: [1] });
  fireElectionTimer(server, electedAtMs - delayMs);
  receiveFacts(server, electedAtMs - delayMs, nextFact('n1', { term: 1, support: nodeId('n0') }));
  receiveFacts(server, electedAtMs, nextFact('n1', { term: 2, vote: nodeId('n0') }));
  persistAll(server, electedAtMs);
  stepAt(server, electedAtMs, { type: 'tick' });
  return server;
}

/** Returns for how long the leader stays in office. Before that, `onTick` can acknowledge rounds. */
function measureTermMs(server: Replica, onTick?: (nowMs: number) => void): number {
  let nowMs = electedAtMs;
  while (server.role === 'leader') {
    onTick?.(nowMs);
    nowMs += timings.heartbeatIntervalMs;
    stepAt(server, nowMs, { type: 'tick' });
  }
  return nowMs - electedAtMs;
}

test('a leader waits twice as long for its first acknowledgement as it did for its votes', t => {
  t.is(measureTermMs(elect(0)), 1100);
  t.is(measureTermMs(elect(900)), 1900);
});

test('a leader waits for 32 election timeouts at most, however slow its election was', t => {
  const server = elect(0);
  Object.assign(server.leadership ?? {}, { quorumDelayMs: 60_000 });
  t.is(measureTermMs(server), 32_100);
});

test('one quick acknowledgement ends the patience of a leader whose election was slow', t => {
  const server = elect(900);
  const termMs = measureTermMs(server, nowMs => {
    const seen = { term: server.term, round: server.leadership?.round ?? 0 };
    if (nowMs === electedAtMs) receiveFacts(server, nowMs, nextFact('n1', { term: 2, seen }));
  });
  t.is(termMs, 1100);
});
