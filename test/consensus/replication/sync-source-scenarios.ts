import {
  getPullTimeoutMs,
  recordBatchLatency,
  startLatencySample,
} from '../../../src/consensus/replication/pull-timeout.ts';
import { linkTimeoutMs, type Replica } from '../../../src/consensus/state/replica.ts';
import type { Effect, Fact, Term } from '../../../src/consensus/state/types.ts';
import {
  at,
  fact,
  makeEntries,
  monotonicMs,
  nodeId,
  ofType,
  receive,
  replica,
  stepAt,
  timings,
} from '../fixtures.ts';
import type { Scenario } from '../scenario.ts';

/*
 * Scenarios for sync source selection as links fail and recover. n1 is the leader; n0 and n2
 * follow.
 */

const { heartbeatIntervalMs } = timings;

/** Drives the follower n0 with scripted heartbeat replies. */
class Follower {
  readonly server: Replica = replica({ terms: [1] });
  /** The commit position that the leader reports. */
  leaderCommit = at(0, 0);
  #sequence = 0;

  pullsFrom(source: 'n1' | 'n2'): boolean {
    return this.server.pulling.stream?.source === source;
  }

  /**
   * Delivers a heartbeat reply from the leader n1, whose log ends at `lastIndex`, or from the
   * follower n2.
   */
  receiveReply(from: 'n1' | 'n2', nowMs: number, lastIndex = 1, roundTripMs = 0): void {
    this.#sequence += 1;
    const seen = { term: 1 as Term, round: this.#sequence };
    const common = { term: 1, leader: nodeId('n1'), seen, sequence: this.#sequence } as const;
    const peerFact: Fact =
      from === 'n1'
        ? fact('n1', {
            ...common,
            role: 'leader',
            last: at(1, lastIndex),
            commit: this.leaderCommit,
          })
        : fact('n2', { ...common, source: nodeId('n1'), depth: 1, last: at(1, 1) });
    const probeMs = nowMs - roundTripMs;
    const body = { type: 'heartbeatReply', probeMs, staleMs: undefined, upTo: at(0, 0) };
    receive(this.server, nowMs, body as never, peerFact);
  }

  tick(nowMs: number): void {
    this.server.heartbeatDeadline = monotonicMs(nowMs);
    stepAt(this.server, nowMs, { type: 'tick' });
  }
}

/** Returns a follower that pulls from n2 because it has not reached the leader yet. */
function followerViaRelay(): Follower {
  const follower = new Follower();
  follower.receiveReply('n2', 10);
  return follower;
}

/** Makes n2 request the entries after index 3 from n0, which has only one entry so far. */
function receiveEarlyPull(): { readonly server: Replica; readonly effects: readonly Effect[] } {
  const follower = new Follower();
  follower.receiveReply('n1', 10, 5);
  const { server } = follower;
  const request = { pullId: 1, prev: at(1, 3), logGeneration: 0, consumedBytes: 0 } as const;
  const body = { type: 'pullEntries', ...request, windowBytes: 1_000_000 } as const;
  const effects = receive(server, 20, body, fact('n2', { term: 1, last: at(1, 3) }));
  return { server, effects };
}

const repliesToN2 = (effects: readonly Effect[]): string[] =>
  ofType(effects, 'send')
    .filter(({ message }) => message.envelope.to === 'n2')
    .map(({ message }) => message.body.type);

/** Returns the time at which a follower switches from a distant leader to a nearby follower. */
function measureSwitchMs(id: 'n0' | 'n2'): number {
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
    const heartbeatReply = { type: 'heartbeatReply', staleMs: undefined, upTo: at(0, 0) } as const;
    const leader = fact('n1', { ...common, role: 'leader' });
    const neighbourFact = fact(neighbour, { ...common, source: nodeId('n1'), depth: 1 });
    receive(server, nowMs, { ...heartbeatReply, probeMs: nowMs - 60 }, leader);
    receive(server, nowMs, { ...heartbeatReply, probeMs: nowMs - 1 }, neighbourFact);
    const { source, pullId = 0 } = server.pulling.stream ?? {};
    if (source === neighbour) return nowMs;
    const batch = { type: 'pullBatch', pullId, prev: at(1, 1), entries: [] } as const;
    receive(server, nowMs, { ...batch, sourceLast: at(1, 1), path: [nodeId('n1')] }, leader);
    stepAt(server, nowMs, { type: 'tick' });
  }
  return Number.POSITIVE_INFINITY;
}

/** Returns the pull timeout for n2 at `nowMs`, after one batch that took `latencyMs` to arrive. */
function pullTimeoutAfter(latencyMs: number, nowMs: number, isLinkUp = true): number {
  const { server } = followerViaRelay();
  const peer = server.peers.get(nodeId('n2'));
  if (peer === undefined) throw new Error('expected n2 to be a peer');
  if (isLinkUp) peer.confirmedAt = monotonicMs(nowMs);
  startLatencySample(server, peer.id, monotonicMs(100));
  const batch = {
    type: 'pullBatch',
    pullId: 0,
    prev: at(1, 1),
    entries: makeEntries([1], 2),
  } as const;
  recordBatchLatency(
    peer,
    { ...batch, sourceLast: at(1, 2), path: [peer.id] },
    monotonicMs(100 + latencyMs),
  );
  return getPullTimeoutMs(server, peer.id, heartbeatIntervalMs, monotonicMs(nowMs));
}

const latencyScenarios: readonly Scenario[] = [
  {
    title:
      'the pull timeout is twice the sync source’s latest latency, until that measurement expires',
    holds: () =>
      pullTimeoutAfter(1500, 2000) === 3000 &&
      pullTimeoutAfter(1500, 20_000) === heartbeatIntervalMs &&
      pullTimeoutAfter(1, 2000) === heartbeatIntervalMs,
  },
  {
    title: 'the pull timeout is not extended for a source whose link is down',
    holds: () => pullTimeoutAfter(1500, 2000, false) === heartbeatIntervalMs,
  },
  {
    title:
      'a sync source defers a pull slightly beyond the end of its log, and serves it after catching up',
    holds: () => {
      const { server, effects } = receiveEarlyPull();
      const { pullId = 0 } = server.pulling.stream ?? {};
      const entries = makeEntries([1, 1, 1], 2);
      const batch = { type: 'pullBatch', pullId, prev: at(1, 1), entries } as const;
      const body = { ...batch, sourceLast: at(1, 4), path: [nodeId('n1')] };
      const catchUpEffects = receive(server, 30, body, fact('n1', { term: 1, role: 'leader' }));
      return repliesToN2(effects).length === 0 && repliesToN2(catchUpEffects).includes('pullBatch');
    },
  },
  {
    title:
      'a sync source refuses a deferred pull if it has not caught up within a heartbeat interval',
    holds: () => {
      const { server } = receiveEarlyPull();
      const effects = stepAt(server, 20 + heartbeatIntervalMs, { type: 'tick' });
      return repliesToN2(effects).includes('pullRefused');
    },
  },
  {
    title:
      'when two followers could each replicate from the other, the follower with the higher ID switches first',
    holds: () => {
      const [first, second] = [measureSwitchMs('n0'), measureSwitchMs('n2')];
      return second < 6000 && first > second + 2000 && first < 12_000;
    },
  },
];

export const syncSourceScenarios: readonly Scenario[] = [
  {
    title: 'a follower resumes pulling from the leader within a heartbeat interval of reconnecting',
    holds: () => {
      const follower = followerViaRelay();
      const wasOnDetour = follower.pullsFrom('n2');
      follower.receiveReply('n1', 20);
      follower.tick(20 + heartbeatIntervalMs);
      return wasOnDetour && follower.pullsFrom('n1');
    },
  },
  {
    title: 'a follower pulls from the leader when its sync source lags for a heartbeat interval',
    holds: () => {
      const follower = followerViaRelay();
      // Pretend that n2 was chosen for being closer, not because the leader was unreachable.
      follower.server.pulling.isDetour = false;
      follower.receiveReply('n1', 20, 5);
      follower.receiveReply('n2', 20 + heartbeatIntervalMs);
      const hasWaited = follower.pullsFrom('n2');
      follower.receiveReply('n1', 21 + heartbeatIntervalMs, 5);
      return hasWaited && follower.pullsFrom('n1');
    },
  },
  {
    title: 'a follower waits a link timeout for a lagging sync source if commits do not need it',
    holds: () => {
      const follower = followerViaRelay();
      follower.server.pulling.isDetour = false;
      follower.leaderCommit = at(1, 5);
      follower.receiveReply('n1', 20, 5);
      const endMs = 20 + linkTimeoutMs(timings);
      follower.receiveReply('n2', endMs);
      follower.receiveReply('n1', endMs, 5);
      const hasWaited = follower.pullsFrom('n2');
      follower.receiveReply('n1', endMs + 1, 5);
      return hasWaited && follower.pullsFrom('n1');
    },
  },
  {
    title: 'a follower waits two round trips for a high-latency sync source',
    holds: () => {
      const follower = new Follower();
      const roundTripMs = 1.2 * heartbeatIntervalMs;
      follower.receiveReply('n2', roundTripMs, 1, roundTripMs);
      follower.receiveReply('n1', roundTripMs, 5);
      follower.receiveReply('n1', 3 * roundTripMs, 5);
      const hasWaited = follower.pullsFrom('n2');
      follower.receiveReply('n1', 3 * roundTripMs + 1, 5);
      return hasWaited && follower.pullsFrom('n1');
    },
  },
  ...latencyScenarios,
];
