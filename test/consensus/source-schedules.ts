import {
  expectEntries,
  noteBatch,
  patienceMs,
} from '../../src/consensus/replication/pull-timeout.ts';
import type { Replica } from '../../src/consensus/state/replica.ts';
import type { Effect, Fact, Term } from '../../src/consensus/state/types.ts';
import { type Demand, unmetOf } from './demand.ts';
import {
  at,
  entriesOf,
  fact,
  happen,
  moment,
  nodeId,
  ofType,
  receive,
  replica,
  timings,
} from './fixtures.ts';

/*
 * Scenarios for sync source selection as links fail and recover. n1 is the leader; n0 and n2
 * follow.
 */

const { heartbeatIntervalMs } = timings;

/** Drives the follower n0 with scripted heartbeat replies. */
class Follower {
  readonly server: Replica = replica({ terms: [1] });
  #sequence = 0;

  pullsFrom(source: 'n1' | 'n2'): boolean {
    return this.server.pulling.stream?.source === source;
  }

  /**
   * Delivers a heartbeat reply from the leader n1, whose log ends at `lastIndex`, or from the
   * follower n2.
   */
  answer(from: 'n1' | 'n2', nowMs: number, lastIndex = 1, roundTripMs = 0): void {
    this.#sequence += 1;
    const seen = { term: 1 as Term, round: this.#sequence };
    const common = { term: 1, leader: nodeId('n1'), seen, sequence: this.#sequence } as const;
    const known: Fact =
      from === 'n1'
        ? fact('n1', { ...common, role: 'leader', last: at(1, lastIndex) })
        : fact('n2', { ...common, source: nodeId('n1'), depth: 1, last: at(1, 1) });
    const probeMs = nowMs - roundTripMs;
    const body = { type: 'heartbeatReply', probeMs, staleMs: undefined, upTo: at(0, 0) };
    receive(this.server, nowMs, body as never, known);
  }

  beat(nowMs: number): void {
    this.server.heartbeatDeadline = moment(nowMs);
    happen(this.server, nowMs, { type: 'tick' });
  }
}

/** Returns a follower that pulls from n2 because it has not reached the leader yet. */
function onDetour(): Follower {
  const follower = new Follower();
  follower.answer('n2', 10);
  return follower;
}

/** Makes n2 request the entries after index 3 from n0, which has only one entry so far. */
function askedTooEarly(): { readonly server: Replica; readonly effects: readonly Effect[] } {
  const follower = new Follower();
  follower.answer('n1', 10, 5);
  const { server } = follower;
  const request = { pullId: 1, prev: at(1, 3), logGeneration: 0, consumedBytes: 0 } as const;
  const body = { type: 'pullEntries', ...request, windowBytes: 1_000_000 } as const;
  const effects = receive(server, 20, body, fact('n2', { term: 1, last: at(1, 3) }));
  return { server, effects };
}

const answersTo = (effects: readonly Effect[]): string[] =>
  ofType(effects, 'send')
    .filter(({ message }) => message.envelope.to === 'n2')
    .map(({ message }) => message.body.type);

/** Returns the time at which a follower switches from a distant leader to a nearby follower. */
function goesOverAtMs(id: 'n0' | 'n2'): number {
  const neighbour = id === 'n0' ? 'n2' : 'n0';
  const server = replica({ id: nodeId(id), terms: [1] });
  for (let nowMs = 100; nowMs < 20_000; nowMs += heartbeatIntervalMs) {
    const seen = { term: 1 as Term, round: nowMs };
    const common = {
      term: 1,
      leader: nodeId('n1'),
      seen,
      sequence: nowMs,
      last: at(1, 1),
    } as const;
    const answer = { type: 'heartbeatReply', staleMs: undefined, upTo: at(0, 0) } as const;
    const leader = fact('n1', { ...common, role: 'leader' });
    const other = fact(neighbour, { ...common, source: nodeId('n1'), depth: 1 });
    receive(server, nowMs, { ...answer, probeMs: nowMs - 60 }, leader);
    receive(server, nowMs, { ...answer, probeMs: nowMs - 1 }, other);
    const { source, pullId = 0 } = server.pulling.stream ?? {};
    if (source === neighbour) return nowMs;
    const batch = { type: 'pullBatch', pullId, prev: at(1, 1), entries: [] } as const;
    receive(server, nowMs, { ...batch, sourceLast: at(1, 1), path: [nodeId('n1')] }, leader);
    happen(server, nowMs, { type: 'tick' });
  }
  return Number.POSITIVE_INFINITY;
}

/** Returns the pull timeout for n2 at `nowMs`, after one batch that took `latencyMs` to arrive. */
function patienceAfter(neededMs: number, nowMs: number, isThere = true): number {
  const { server } = onDetour();
  const peer = server.peers.get(nodeId('n2'));
  if (peer === undefined) throw new Error('expected n2 to be a peer');
  if (isThere) peer.confirmedAt = moment(nowMs);
  expectEntries(server, peer.id, moment(100));
  const batch = {
    type: 'pullBatch',
    pullId: 0,
    prev: at(1, 1),
    entries: entriesOf([1], 2),
  } as const;
  noteBatch(peer, { ...batch, sourceLast: at(1, 2), path: [peer.id] }, moment(100 + neededMs));
  return patienceMs(server, peer.id, heartbeatIntervalMs, moment(nowMs));
}

const nearSchedules: readonly Demand[] = [
  {
    title: 'the pull timeout is twice the source’s recent latency, until the sample expires',
    holds: () =>
      patienceAfter(1500, 2000) === 3000 &&
      patienceAfter(1500, 20_000) === heartbeatIntervalMs &&
      patienceAfter(1, 2000) === heartbeatIntervalMs,
  },
  {
    title: 'the pull timeout is not extended for a source whose link is down',
    holds: () => patienceAfter(1500, 2000, false) === heartbeatIntervalMs,
  },
  {
    title: 'a sync source holds a pull that is slightly ahead and serves it after catching up',
    holds: () => {
      const { server, effects } = askedTooEarly();
      const { pullId = 0 } = server.pulling.stream ?? {};
      const entries = entriesOf([1, 1, 1], 2);
      const batch = { type: 'pullBatch', pullId, prev: at(1, 1), entries } as const;
      const body = { ...batch, sourceLast: at(1, 4), path: [nodeId('n1')] };
      const served = receive(server, 30, body, fact('n1', { term: 1, role: 'leader' }));
      return answersTo(effects).length === 0 && answersTo(served).includes('pullBatch');
    },
  },
  {
    title: 'a sync source refuses a held pull if it has not caught up within a heartbeat',
    holds: () => {
      const { server } = askedTooEarly();
      const effects = happen(server, 20 + heartbeatIntervalMs, { type: 'tick' });
      return answersTo(effects).includes('pullRefused');
    },
  },
  {
    title: 'of two neighbours far from the leader, the higher ID switches to the other first',
    holds: () => {
      const [first, second] = [goesOverAtMs('n0'), goesOverAtMs('n2')];
      return second < 6000 && first > second + 2000 && first < 12_000;
    },
  },
];

export const sourceSchedules: readonly Demand[] = [
  {
    title: 'a follower switches back to the leader within a heartbeat of reaching it',
    holds: () => {
      const follower = onDetour();
      const wasOnDetour = follower.pullsFrom('n2');
      follower.answer('n1', 20);
      follower.beat(20 + heartbeatIntervalMs);
      return wasOnDetour && follower.pullsFrom('n1');
    },
  },
  {
    title: 'a follower switches to the leader when its source lags for a heartbeat',
    holds: () => {
      const follower = onDetour();
      // Pretend that n2 was chosen for being closer, not because the leader was unreachable.
      follower.server.pulling.isDetour = false;
      follower.answer('n1', 20, 5);
      follower.answer('n2', 20 + heartbeatIntervalMs);
      const isPatient = follower.pullsFrom('n2');
      follower.answer('n1', 21 + heartbeatIntervalMs, 5);
      return isPatient && follower.pullsFrom('n1');
    },
  },
  {
    title: 'a follower waits two round trips for a high-latency sync source',
    holds: () => {
      const follower = new Follower();
      const roundTripMs = 1.2 * heartbeatIntervalMs;
      follower.answer('n2', roundTripMs, 1, roundTripMs);
      follower.answer('n1', roundTripMs, 5);
      follower.answer('n1', 3 * roundTripMs, 5);
      const isPatient = follower.pullsFrom('n2');
      follower.answer('n1', 3 * roundTripMs + 1, 5);
      return isPatient && follower.pullsFrom('n1');
    },
  },
  ...nearSchedules,
];

export const checkSources = (): string[] => unmetOf(sourceSchedules);
