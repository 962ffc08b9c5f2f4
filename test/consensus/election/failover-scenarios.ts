import type { Replica } from '../../../src/consensus/state/replica.ts';
import type {
  Config,
  Effect,
  Event,
  NodeId,
  Position,
  Term,
} from '../../../src/consensus/state/types.ts';
import {
  at,
  commitOnFollowers,
  directoryIdFor,
  emittedTypes,
  fact,
  fireElectionTimer,
  makeLeader,
  makeMessage,
  monotonicMs,
  nextFact,
  nodeId,
  ofType,
  persistAll,
  receiveConfig,
  receiveFacts,
  replica,
  stepAt,
  threeServers,
  timings,
} from '../fixtures.ts';
import type { Scenario } from '../scenario.ts';

/*
 * Failover scenarios. The leader goes silent or refuses connections, because it crashed or is
 * behind a firewall. The followers are real replicas that exchange messages.
 */

/** The one-way network delay. */
const delayMs = 2;
const refusedAtMs = 1050;

const makeConfig = (ids: readonly NodeId[]): Config => ({
  ...threeServers,
  members: ids.map(id => ({
    ...{ id, address: `${id}:1`, directoryId: directoryIdFor(id) },
    ...{ hasMoved: false, isVoter: true, isLeaving: false },
  })),
});

type Link = (from: NodeId, to: NodeId) => boolean;

/** Simulates the followers of a cluster of `count` servers with a scripted leader. */
class Followers {
  readonly all = new Map<NodeId, Replica>();
  readonly leader: NodeId;
  readonly eventTypes: string[] = [];
  readonly #queuedEvents: { readonly atMs: number; readonly to: NodeId; readonly event: Event }[] =
    [];
  readonly #canDeliver: Link;
  #round = 0;

  constructor(count: number, canDeliver: Link = () => true) {
    this.#canDeliver = canDeliver;
    const ids = Array.from({ length: count }, (_, index) => nodeId(`n${index}`));
    const config = makeConfig(ids);
    this.leader = ids.at(-1) as NodeId;
    for (const id of ids.slice(0, -1)) this.all.set(id, replica({ id, terms: [1], config }));
    // The scenarios start at 1000 ms. An overdue timer would look like overload.
    for (const server of this.all.values()) server.heartbeatDeadline = monotonicMs(1000);
  }

  /**
   * Delivers a new heartbeat round of the leader to the given followers, at slightly different
   * times.
   */
  startRound(nowMs: number, receivers: readonly NodeId[] = [...this.all.keys()]): void {
    this.#round += 1;
    const { leader } = this;
    const seen = { term: 1 as Term, round: this.#round };
    const leaderFields = { role: 'leader', leader, seen, durable: at(1, 1), term: 1 } as const;
    for (const [index, to] of receivers.entries()) {
      const body = { type: 'heartbeat', probeMs: 0 } as const;
      const envelope = {
        ...{ clusterId: threeServers.clusterId, clusterName: 'test', from: leader, to },
        ...{ fromDirectoryId: directoryIdFor(leader), term: 1 as Term, digest: undefined },
        ...{ config: undefined },
        facts: [{ fact: fact(leader, { ...leaderFields, sequence: this.#round }), ageMs: 0 }],
      };
      const event = { type: 'message', message: { envelope, body } } as const;
      this.#queuedEvents.push({ atMs: nowMs + index / 2, to, event });
    }
  }

  refuse(nowMs: number, refused: readonly NodeId[] = [...this.all.keys()]): void {
    const event = { type: 'connectionRefused', peer: this.leader } as const;
    for (const to of refused) this.#queuedEvents.push({ atMs: nowMs, to, event });
  }

  runUntil(endMs: number): this {
    for (let nowMs = 1000; nowMs < endMs; nowMs += 0.5) {
      for (const [id, server] of this.all) {
        const dueEvents = this.#queuedEvents.filter(({ atMs, to }) => atMs <= nowMs && to === id);
        for (const item of dueEvents)
          this.#queuedEvents.splice(this.#queuedEvents.indexOf(item), 1);
        const isTick = nowMs >= Math.min(server.heartbeatDeadline, server.election.deadline);
        const events: Event[] = dueEvents.map(({ event }) => event);
        if (isTick) events.push({ type: 'tick' });
        for (const event of events) this.#runEffects(stepAt(server, nowMs, event), nowMs);
      }
    }
    return this;
  }

  countOf(type: string): number {
    return this.eventTypes.filter(item => item === type).length;
  }

  #runEffects(effects: readonly Effect[], nowMs: number): void {
    for (const { event } of ofType(effects, 'tell')) this.eventTypes.push(event.type);
    for (const { message } of ofType(effects, 'send')) {
      const { to } = message.envelope;
      if (!this.all.has(to) || !this.#canDeliver(message.envelope.from, to)) continue;
      this.#queuedEvents.push({ atMs: nowMs + delayMs, to, event: { type: 'message', message } });
    }
  }
}

/**
 * Returns followers that all received a leader heartbeat at 1000 ms, and whose connections the
 * leader then refused.
 */
function refusedByAll(count: number, canDeliver?: Link): Followers {
  const followers = new Followers(count, canDeliver);
  followers.startRound(1000);
  followers.refuse(refusedAtMs);
  return followers;
}

/**
 * Returns followers that all received a leader heartbeat at 1000 ms, and nothing from the leader
 * since.
 */
function silentToAll(count: number): Followers {
  const followers = new Followers(count);
  followers.startRound(1000);
  return followers;
}

const silenceEndsMs = 1000 + timings.electionTimeoutMs;

/** A chain topology, in which each server reaches only its neighbours. */
const chainTopology =
  (...names: readonly string[]): Link =>
  (from, to) =>
    [from, to].every(name => names.includes(name)) &&
    Math.abs(names.indexOf(from) - names.indexOf(to)) === 1;

export const failoverScenarios: readonly Scenario[] = [
  ...[3, 5, 7].map(count => ({
    title: `${count} servers replace a silent leader in one election, right after the timeout`,
    holds: () => {
      const followers = silentToAll(count).runUntil(silenceEndsMs);
      const isEarly = followers.countOf('preVoteStarted') > 0;
      const hasNewLeader = followers.runUntil(silenceEndsMs + 50).countOf('electionWon') === 1;
      const electionCount = followers.runUntil(silenceEndsMs + 500).countOf('electionStarted');
      return !isEarly && hasNewLeader && electionCount === 1;
    },
  })),
  ...[3, 5, 7].map(count => ({
    title: `${count} servers replace a leader that refuses connections after two heartbeats`,
    holds: () => refusedByAll(count).runUntil(1250).countOf('electionWon') === 1,
  })),
  ...[3, 5, 7].map(count => ({
    title: `only one of ${count - 1} followers starts an election when all lose the leader at once`,
    holds: () => refusedByAll(count).runUntil(1400).countOf('electionStarted') === 1,
  })),
  {
    title: 'four of seven servers elect a leader when connected only as a chain',
    holds: () => {
      const followers = refusedByAll(7, chainTopology('n1', 'n4', 'n3', 'n5'));
      return followers.runUntil(2500).countOf('electionWon') === 1;
    },
  },
  {
    title:
      'a server with a pre-vote quorum delays its election by one heartbeat for a higher-priority candidate',
    holds: () => {
      const server = replica({ terms: [1] });
      fireElectionTimer(server, 3000);
      const preVote = { term: 1, support: nodeId('n0') } as const;
      receiveFacts(server, 3001, nextFact('n1', { term: 1, role: 'preCandidate', last: at(1, 2) }));
      receiveFacts(server, 3002, nextFact('n2', preVote));
      const hasWaited = server.role === 'preCandidate';
      receiveFacts(server, 3002 + timings.heartbeatIntervalMs, nextFact('n2', preVote));
      return hasWaited && server.role === 'candidate';
    },
  },
  {
    title: 'failed pre-votes during a partition do not lower a server’s priority as a candidate',
    holds: () => {
      const server = replica({ terms: [1] });
      for (let nowMs = 3000; nowMs < 9000; nowMs += 100) fireElectionTimer(server, nowMs);
      receiveFacts(server, 9000, nextFact('n1', { term: 1, role: 'preCandidate', last: at(1, 1) }));
      return server.election.preVote === 'n0';
    },
  },
  {
    title: 'a stale relayed pre-vote is not counted',
    holds: () => {
      const server = replica({ terms: [1] });
      fireElectionTimer(server, 9000);
      const preVote = fact('n2', { term: 1, support: nodeId('n0') });
      const message = makeMessage({ type: 'heartbeat', probeMs: 0 }, [nextFact('n1', { term: 1 })]);
      const facts = [...message.envelope.facts, { fact: preVote, ageMs: 5000 }];
      const envelope = { ...message.envelope, facts };
      stepAt(server, 9001, { type: 'message', message: { ...message, envelope } });
      return server.role === 'preCandidate';
    },
  },
  {
    title:
      'voters move their pre-votes to another server when the preferred candidate cannot receive messages',
    holds: () => {
      const followers = refusedByAll(5, (_, to) => to !== 'n0');
      const isEarly = followers.runUntil(1200 + timings.electionTimeoutMs).countOf('electionWon');
      const { electionTimeoutMs } = timings;
      return !isEarly && followers.runUntil(1600 + electionTimeoutMs).countOf('electionWon') === 1;
    },
  },
  {
    title:
      'a follower starts no pre-vote on refused connections while the leader’s heartbeats still arrive',
    holds: () => {
      const followers = refusedByAll(3);
      for (let atMs = 1100; atMs < 3000; atMs += 100) followers.startRound(atMs);
      return followers.runUntil(3000).countOf('preVoteStarted') === 0;
    },
  },
  {
    title:
      'a follower that cannot connect to the leader starts no election while peers relay the leader’s heartbeats',
    holds: () => {
      const followers = new Followers(3);
      followers.startRound(1000);
      const [first = followers.leader, ...others] = followers.all.keys();
      followers.refuse(refusedAtMs, [first]);
      for (let atMs = 1100; atMs < 3000; atMs += 100) followers.startRound(atMs, others);
      followers.runUntil(3000);
      return followers.countOf('preVoteStarted') <= 1 && followers.countOf('electionStarted') === 0;
    },
  },
  {
    title: 'a connection refused by another follower does not change the election deadline',
    holds: () => {
      const server = replica({ terms: [1] });
      const seen = { term: 1 as Term, round: 1 };
      receiveFacts(
        server,
        1000,
        fact('n1', { term: 1, role: 'leader', leader: nodeId('n1'), seen }),
      );
      const { deadline } = server.election;
      stepAt(server, refusedAtMs, { type: 'connectionRefused', peer: nodeId('n2') });
      return server.election.deadline === deadline;
    },
  },
  {
    title: 'a follower shortens its election timeout when the leader reports stepping down',
    holds: () => {
      const server = replica({ terms: [1] });
      const seen = { term: 1 as Term, round: 1 };
      const leader = { term: 1, leader: nodeId('n1'), seen } as const;
      receiveFacts(server, 1000, fact('n1', { ...leader, role: 'leader' }));
      receiveFacts(server, 1001, fact('n1', { ...leader, leader: undefined, sequence: 2 }));
      return server.election.deadline === 1000 + 2 * timings.heartbeatIntervalMs;
    },
  },
  {
    title: 'a write that is pending during a pause of the process is reported as that pause',
    holds: () => listDiskEvents([1100, 1800, 1900]) === 'processPaused 1800',
  },
  {
    title: 'a pause is reported as such when a new configuration arrives before the overdue tick',
    holds: () => {
      const server = createLeaderWithPendingWrite();
      receiveConfig(server, 5000, { ...threeServers, id: { term: 3 as Term, version: 9 } });
      const types = emittedTypes(stepAt(server, 5000, { type: 'tick' }));
      return server.term === 3 && types.includes('processPaused') && !types.includes('diskStalled');
    },
  },
  {
    title: 'a slow startup is not reported as a pause of the process',
    holds: () =>
      ofType(stepAt(replica({ term: 1 }), 5000, { type: 'tick' }), 'tell').every(
        ({ event }) => event.type !== 'processPaused',
      ),
  },
  {
    title: 'a write that is pending in a busy process is not reported as a stalled disk',
    holds: () => listDiskEvents([1100, 1400, 1700, 2000]) === '',
  },
  {
    title: 'a stalled disk is reported after half an election timeout despite inexact timers',
    holds: () => listDiskEvents([1100, 1205, 1310, 1415, 1520, 1625]) === 'diskStalled 1520',
  },
  {
    title: 'a stalled disk is reported although the process pauses, and stays reported',
    holds: () =>
      listDiskEvents([1100, 1200, 1300, 2000, 2100, 2200, 2300, 2400, 2500, 2600, 2900, 3000]) ===
      'processPaused 2000, diskStalled 2600',
  },
  {
    title: 'a leader whose replication stalls steps down and delays its next campaign',
    holds: () => {
      const { server, endedAtMs } = runStalledLeader({});
      const laterRole = stepAt(server, endedAtMs + 1500, { type: 'tick' }) && server.role;
      return endedAtMs > 2500 && endedAtMs < 3000 && laterRole === 'follower';
    },
  },
  {
    title:
      'a leader whose replication is stalled steps down sooner when round-trip times are short',
    holds: () =>
      runStalledLeader({ roundTripMs: 5 }).endedAtMs <= 2400 &&
      runStalledLeader({ roundTripMs: 300 }).endedAtMs === runStalledLeader({}).endedAtMs,
  },
  {
    title: 'a leader that cannot commit does not step down while a follower is catching up',
    holds: () => runStalledLeader({ isCatchingUp: true }).server.role === 'leader',
  },
  {
    title: 'a leader that cannot commit does not step down while its followers need a snapshot',
    holds: () => runStalledLeader({ base: at(1, 40) }).server.role === 'leader',
  },
  {
    title:
      'a leader that cannot commit does not step down if the other voters cannot form a quorum',
    holds: () => runStalledLeader({ others: ['n1'] }).server.role === 'leader',
  },
  {
    title: 'a leader that cannot commit does not step down while a large entry may be in flight',
    holds: () => runStalledLeader({ bytes: 1_000_000 }).server.role === 'leader',
  },
];

/**
 * Runs n0 as a leader whose followers acknowledge heartbeats but no entries. The run starts at 1000
 * ms and ends when n0 steps down, or at 6000 ms.
 */
function runStalledLeader({
  others = ['n1', 'n2'],
  isCatchingUp = false,
  bytes = 10,
  base = at(0, 0),
  roundTripMs = Number.POSITIVE_INFINITY,
}): {
  readonly server: Replica;
  readonly endedAtMs: number;
} {
  const server = replica({ terms: [1], base });
  makeLeader(server, 1000);
  const { term } = server;
  const acknowledge = (id: string, nowMs: number, durable: Position): void => {
    const seen = { term, round: server.leadership?.round ?? 0 };
    receiveFacts(
      server,
      nowMs,
      fact(id, { term, sequence: nowMs, leader: nodeId('n0'), seen, durable }),
    );
    const link = { roundTripMs, confirmedAt: nowMs - roundTripMs };
    if (Number.isFinite(roundTripMs)) Object.assign(server.peers.get(nodeId(id)) ?? {}, link);
  };
  acknowledge('n1', 1001, at(term, 2));
  const proposals = [{ id: 1, payload: new Uint8Array(bytes) }];
  stepAt(server, 1002, { type: 'propose', proposals, wallMs: 5 as never });
  persistAll(server, 1003);
  for (let nowMs = 1100; nowMs <= 6000; nowMs += 100) {
    stepAt(server, nowMs, { type: 'tick' });
    if (server.role !== 'leader') return { server, endedAtMs: nowMs };
    for (const id of others) acknowledge(id, nowMs, at(1, isCatchingUp ? nowMs / 100 : 1));
  }
  return { server, endedAtMs: 6000 };
}

function createLeaderWithPendingWrite(): Replica {
  const server = replica({ terms: [1] });
  makeLeader(server, 1000);
  stepAt(server, 1000, { type: 'tick' });
  persistAll(server, 1001);
  const proposals = [{ id: 1, payload: new Uint8Array(1) }];
  stepAt(server, 1010, { type: 'propose', proposals, wallMs: 5 as never });
  commitOnFollowers(server, 1010);
  return server;
}

/** Ticks a leader whose write of time 1010 never completes. Lists its events with their times. */
function listDiskEvents(tickTimesMs: readonly number[]): string {
  const server = createLeaderWithPendingWrite();
  const listEvents = (nowMs: number): string[] => {
    const seen = { term: server.term, round: server.leadership?.round ?? 0 };
    const known = { term: server.term, sequence: nowMs, leader: nodeId('n0'), seen };
    receiveFacts(server, nowMs, fact('n1', known));
    return ofType(stepAt(server, nowMs, { type: 'tick' }), 'tell')
      .filter(({ event }) => /^(?:disk|process)/.test(event.type))
      .map(({ event }) => `${event.type} ${nowMs}`);
  };
  return tickTimesMs.flatMap(listEvents).join(', ');
}
