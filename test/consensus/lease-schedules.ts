import { horizonOf } from '../../src/consensus/reads/bounded-staleness.ts';
import { leaseRemainingMs } from '../../src/consensus/reads/leader-lease.ts';
import type { Replica } from '../../src/consensus/state/replica.ts';
import type { Effect, Fact, Term } from '../../src/consensus/state/types.ts';
import { type Demand, unmetOf } from './demand.ts';
import {
  at,
  fact,
  happen,
  hear,
  makeLeader,
  missLeader,
  moment,
  nodeId,
  ofType,
  persistAll,
  receive,
  replica,
  timings,
} from './fixtures.ts';

/*
 * Scripted scenarios for lease bugs that only one in hundreds of random simulations would expose.
 * Used by the unit tests and the mutation runner.
 */

let sequence = 1000;
const news = (owner: string, fields: Parameters<typeof fact>[1] = {}): Fact => {
  sequence += 1;
  return fact(owner, { sequence, ...fields });
};

/** Makes n1 acknowledge n0's current round and entire log. */
function follow(server: Replica, nowMs: number): void {
  const { term, log, leadership } = server;
  const seen = { term, round: leadership?.round ?? 0 };
  const durable = at(term, log.lastIndex);
  hear(server, nowMs, news('n1', { term, leader: nodeId('n0'), seen, durable }));
}

/** Returns n0, elected at 1000 ms and acknowledged by n1 at `confirmedAtMs`. */
function leader(confirmedAtMs = 1010): Replica {
  const server = replica();
  makeLeader(server, 1000);
  follow(server, confirmedAtMs);
  return server;
}

const seen = { term: 1 as Term, round: 1 };
const roundOfN1 = { term: 1, role: 'leader', leader: nodeId('n1'), seen } as const;

export const leaseSchedules: readonly Demand[] = [
  {
    title: 'a read waits until a majority has seen a round that was started after it',
    holds: () => {
      const server = leader();
      const isAnswered = (effects: readonly Effect[]): boolean =>
        ofType(effects, 'answered').length > 0;
      const isEarly = isAnswered(happen(server, 1020, { type: 'read', id: 7 }));
      const { term, leadership, log } = server;
      const follows = { term, leader: nodeId('n0'), durable: at(term, log.lastIndex) };
      const round = leadership?.round ?? 0;
      const before = news('n1', { ...follows, seen: { term, round: round - 1 } });
      const isOfBefore = isAnswered(hear(server, 1021, before));
      const after = news('n1', { ...follows, seen: { term, round } });
      return !isEarly && !isOfBefore && isAnswered(hear(server, 1022, after));
    },
  },
  {
    title: 'a lease runs from the start of its round and is shortened for clock drift',
    holds: () => {
      const server = leader(1000 + timings.leaseMs / 2);
      const isThere = leaseRemainingMs(server, moment(1000 + 0.9 * timings.leaseMs)) > 0;
      const stillMs = leaseRemainingMs(server, moment(1000 + 0.99 * timings.leaseMs));
      return isThere && stillMs === 0;
    },
  },
  {
    title: 'a leader has no lease until an entry of its term commits',
    holds: () => {
      const server = replica({ terms: [1] });
      makeLeader(server, 1000);
      const { term, leadership } = server;
      const round = { term, round: leadership?.round ?? 0 };
      hear(server, 1010, news('n1', { term, leader: nodeId('n0'), seen: round }));
      const isEarly = leaseRemainingMs(server, moment(1011)) > 0;
      follow(server, 1012);
      return !isEarly && leaseRemainingMs(server, moment(1013)) > 0;
    },
  },
  {
    title: 'a leader releases its lease when it transfers leadership',
    holds: () => {
      const server = leader();
      const { term } = server;
      const reply = { type: 'heartbeatReply', probeMs: 1010, staleMs: undefined } as const;
      const durable = at(term, 1);
      receive(server, 1011, { ...reply, upTo: at(0, 0) }, news('n1', { term, durable }));
      const hadMs = leaseRemainingMs(server, moment(1011));
      happen(server, 1012, { type: 'transferLeadership', id: 7, to: nodeId('n1') });
      return hadMs > 0 && leaseRemainingMs(server, moment(1012)) === 0;
    },
  },
  {
    title: 'a clock jump suspends lease reads and bounded-staleness reads until the next round',
    holds: () => {
      const server = leader();
      happen(server, 1020, { type: 'clockJumped' });
      const isTrusting = leaseRemainingMs(server, moment(1020)) > 0;
      const isFresh = horizonOf(server) !== undefined;
      server.heartbeatDeadline = moment(1030);
      happen(server, 1030, { type: 'tick' });
      follow(server, 1040);
      return !isTrusting && !isFresh && leaseRemainingMs(server, moment(1040)) > 0;
    },
  },
  {
    title: 'a voter reports the old leader’s lease duration, not its own setting',
    holds: () => {
      const longerMs = 5 * timings.leaseMs;
      const server = replica({ term: 1, remembered: { leaseOwedMs: 0 } });
      hear(server, 100, news('n1', { ...roundOfN1, seenLeaseMs: longerMs }));
      hear(server, 200, news('n2', { term: 2, role: 'candidate', last: at(9, 9) }));
      const owedMs = server.facts.get(nodeId('n0'))?.fact.olderLeaseMs;
      return server.vote === 'n2' && owedMs === longerMs - 100;
    },
  },
  {
    title: 'a restarted voter assumes that a full lease started at its restart',
    holds: () => {
      const server = replica({ term: 1 });
      hear(server, 100, news('n1', { term: 2, role: 'candidate', last: at(9, 9) }));
      const owedMs = server.facts.get(nodeId('n0'))?.fact.olderLeaseMs;
      return server.vote === 'n1' && owedMs === timings.leaseMs - 100;
    },
  },
  {
    title: 'a new leader waits for an old lease that only it knows about',
    holds: () => {
      const longerMs = 50 * timings.leaseMs;
      const server = replica({ term: 1, remembered: { leaseOwedMs: 0 } });
      hear(server, 100, news('n1', { ...roundOfN1, seenLeaseMs: longerMs }));
      missLeader(server, 100 + longerMs / 2);
      hear(server, 100 + longerMs / 2, news('n2', { term: 1, support: nodeId('n0') }));
      hear(server, 100 + longerMs / 2, news('n2', { term: 2, vote: nodeId('n0') }));
      persistAll(server, 101 + longerMs / 2);
      const untilMs = server.leases.deferCommitUntil ?? 0;
      return server.role === 'leader' && untilMs >= 100 + longerMs;
    },
  },
];

export const checkLeaseSchedules = (): string[] => unmetOf(leaseSchedules);
