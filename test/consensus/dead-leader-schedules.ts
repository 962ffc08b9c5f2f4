import type { Replica } from '../../src/consensus/state/replica.ts';
import type {
  Config,
  Effect,
  Event,
  NodeId,
  Position,
  Term,
} from '../../src/consensus/state/types.ts';
import { type Demand, unmetOf } from './demand.ts';
import {
  at,
  directoryOf,
  fact,
  happen,
  hear,
  makeLeader,
  messageOf,
  missLeader,
  news,
  nodeId,
  ofType,
  persistAll,
  replica,
  threeServers,
  timings,
} from './fixtures.ts';

/*
 * A leader falls silent, or its machine refuses connections: its process is dead, or a firewall
 * says so of a living one. The others are real replicas, which hear each other.
 */

/** On its way from one server to another. */
const delayMs = 2;
const refusedAtMs = 1050;

const configOf = (ids: readonly NodeId[]): Config => ({
  ...threeServers,
  members: ids.map(id => ({
    ...{ id, address: `${id}:1`, directoryId: directoryOf(id) },
    ...{ hasMoved: false, isVoter: true, isLeaving: false },
  })),
});

type Link = (from: NodeId, to: NodeId) => boolean;

/** Those who are left of so many servers, and what happens to them, in its order. */
class Followers {
  readonly all = new Map<NodeId, Replica>();
  readonly leader: NodeId;
  readonly told: string[] = [];
  readonly #waiting: { readonly atMs: number; readonly to: NodeId; readonly event: Event }[] = [];
  readonly #isHeard: Link;
  #round = 0;

  constructor(count: number, isHeard: Link = () => true) {
    this.#isHeard = isHeard;
    const ids = Array.from({ length: count }, (_, place) => nodeId(`n${place}`));
    const config = configOf(ids);
    this.leader = ids.at(-1) as NodeId;
    for (const id of ids.slice(0, -1)) this.all.set(id, replica({ id, terms: [1], config }));
  }

  /** The leader starts a round, and these hear of it: not quite at the same moment. */
  startRound(nowMs: number, hearers: readonly NodeId[] = [...this.all.keys()]): void {
    this.#round += 1;
    const { leader } = this;
    const seen = { term: 1 as Term, round: this.#round };
    const own = { role: 'leader', leader, seen, durable: at(1, 1), term: 1 } as const;
    for (const [place, to] of hearers.entries()) {
      const body = { type: 'heartbeat', probeMs: 0 } as const;
      const envelope = {
        ...{ clusterId: threeServers.clusterId, clusterName: 'test', from: leader, to },
        ...{ fromDirectoryId: directoryOf(leader), term: 1 as Term, digest: undefined },
        ...{ config: undefined },
        facts: [{ fact: fact(leader, { ...own, sequence: this.#round }), ageMs: 0 }],
      };
      const event = { type: 'message', message: { envelope, body } } as const;
      this.#waiting.push({ atMs: nowMs + place / 2, to, event });
    }
  }

  refuse(nowMs: number, refused: readonly NodeId[] = [...this.all.keys()]): void {
    const event = { type: 'connectionRefused', peer: this.leader } as const;
    for (const to of refused) this.#waiting.push({ atMs: nowMs, to, event });
  }

  runUntil(endMs: number): this {
    for (let nowMs = 1000; nowMs < endMs; nowMs += 0.5) {
      for (const [id, server] of this.all) {
        const due = this.#waiting.filter(({ atMs, to }) => atMs <= nowMs && to === id);
        for (const one of due) this.#waiting.splice(this.#waiting.indexOf(one), 1);
        const isTick = nowMs >= Math.min(server.heartbeatDeadline, server.election.deadline);
        const events: Event[] = due.map(({ event }) => event);
        if (isTick) events.push({ type: 'tick' });
        for (const event of events) this.#carry(happen(server, nowMs, event), nowMs);
      }
    }
    return this;
  }

  countOf(type: string): number {
    return this.told.filter(one => one === type).length;
  }

  #carry(effects: readonly Effect[], nowMs: number): void {
    for (const { event } of ofType(effects, 'tell')) this.told.push(event.type);
    for (const { message } of ofType(effects, 'send')) {
      const { to } = message.envelope;
      if (!this.all.has(to) || !this.#isHeard(message.envelope.from, to)) continue;
      this.#waiting.push({ atMs: nowMs + delayMs, to, event: { type: 'message', message } });
    }
  }
}

/** All have heard the leader at 1000, and its machine refuses them soon after. */
function refusedByAll(count: number, isHeard?: Link): Followers {
  const followers = new Followers(count, isHeard);
  followers.startRound(1000);
  followers.refuse(refusedAtMs);
  return followers;
}

/** All have heard the leader at 1000, and never again. */
function silentToAll(count: number): Followers {
  const followers = new Followers(count);
  followers.startRound(1000);
  return followers;
}

const silenceEndsMs = 1000 + timings.electionTimeoutMs;

/** Each hears only those beside it. */
const chainOf =
  (...names: readonly string[]): Link =>
  (from, to) =>
    [from, to].every(name => names.includes(name)) &&
    Math.abs(names.indexOf(from) - names.indexOf(to)) === 1;

export const deadLeaderSchedules: readonly Demand[] = [
  ...[3, 5, 7].map(count => ({
    title: `a silent leader of ${count} is replaced as soon as an election timeout is over, and once`,
    holds: () => {
      const followers = silentToAll(count).runUntil(silenceEndsMs);
      const isEarly = followers.countOf('preVoteStarted') > 0;
      const hasNew = followers.runUntil(silenceEndsMs + 50).countOf('electionWon') === 1;
      const countOfTerms = followers.runUntil(silenceEndsMs + 500).countOf('electionStarted');
      return !isEarly && hasNew && countOfTerms === 1;
    },
  })),
  ...[3, 5, 7].map(count => ({
    title: `a leader of ${count} whose machine refuses connections is replaced after two rounds`,
    holds: () => refusedByAll(count).runUntil(1250).countOf('electionWon') === 1,
  })),
  ...[3, 5, 7].map(count => ({
    title: `of ${count - 1} who have lost it at the same moment, one begins a term`,
    holds: () => refusedByAll(count).runUntil(1400).countOf('electionStarted') === 1,
  })),
  {
    title: 'four of seven, linked as a chain and all needed, agree on one of them',
    holds: () => {
      const followers = refusedByAll(7, chainOf('n1', 'n4', 'n3', 'n5'));
      return followers.runUntil(2500).countOf('electionWon') === 1;
    },
  },
  {
    title: 'whoever has a majority leaves a better one the time of a heartbeat to win',
    holds: () => {
      const server = replica({ terms: [1] });
      missLeader(server, 3000);
      const supported = { term: 1, support: nodeId('n0') } as const;
      hear(server, 3001, news('n1', { term: 1, role: 'preCandidate', last: at(1, 2) }));
      hear(server, 3002, news('n2', supported));
      const hasWaited = server.role === 'preCandidate';
      hear(server, 3002 + timings.heartbeatIntervalMs, news('n2', supported));
      return hasWaited && server.role === 'candidate';
    },
  },
  {
    title: 'whoever was alone has had no turn: it comes back and ranks the candidates as before',
    holds: () => {
      const server = replica({ terms: [1] });
      for (let nowMs = 3000; nowMs < 9000; nowMs += 100) missLeader(server, nowMs);
      hear(server, 9000, news('n1', { term: 1, role: 'preCandidate', last: at(1, 1) }));
      return server.election.support === 'n0';
    },
  },
  {
    title: 'support that was given long ago elects nobody, by whatever way it comes',
    holds: () => {
      const server = replica({ terms: [1] });
      missLeader(server, 9000);
      const supported = fact('n2', { term: 1, support: nodeId('n0') });
      const message = messageOf({ type: 'heartbeat', probeMs: 0 }, [news('n1', { term: 1 })]);
      const facts = [...message.envelope.facts, { fact: supported, ageMs: 5000 }];
      const envelope = { ...message.envelope, facts };
      happen(server, 9001, { type: 'message', message: { ...message, envelope } });
      return server.role === 'preCandidate';
    },
  },
  {
    title: 'the turn passes on from a candidate that is heard by all, and hears nobody',
    holds: () => {
      const followers = refusedByAll(5, (_, to) => to !== 'n0');
      const isEarly = followers.runUntil(1200 + timings.electionTimeoutMs).countOf('electionWon');
      const { electionTimeoutMs } = timings;
      return !isEarly && followers.runUntil(1600 + electionTimeoutMs).countOf('electionWon') === 1;
    },
  },
  {
    title: 'a living leader that a firewall hides from all costs no term: its next round comes',
    holds: () => {
      const followers = refusedByAll(3);
      for (let atMs = 1100; atMs < 3000; atMs += 100) followers.startRound(atMs);
      return followers.runUntil(3000).countOf('preVoteStarted') === 0;
    },
  },
  {
    title: 'one who alone is refused, and hears the leader through others, costs no term',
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
    title: 'that another server refuses connections says nothing of the leader',
    holds: () => {
      const server = replica({ terms: [1] });
      const seen = { term: 1 as Term, round: 1 };
      hear(server, 1000, fact('n1', { term: 1, role: 'leader', leader: nodeId('n1'), seen }));
      const { deadline } = server.election;
      happen(server, refusedAtMs, { type: 'connectionRefused', peer: nodeId('n2') });
      return server.election.deadline === deadline;
    },
  },
  {
    title: 'a leader that says that it leads no more is not waited for',
    holds: () => {
      const server = replica({ terms: [1] });
      const seen = { term: 1 as Term, round: 1 };
      const leader = { term: 1, leader: nodeId('n1'), seen } as const;
      hear(server, 1000, fact('n1', { ...leader, role: 'leader' }));
      hear(server, 1001, fact('n1', { ...leader, leader: undefined, sequence: 2 }));
      return server.election.deadline === 1000 + 2 * timings.heartbeatIntervalMs;
    },
  },
  {
    title: 'a leader that is heard, and whose entries reach nobody, stands back for a while',
    holds: () => {
      const { server, endedAtMs } = leadInVain({});
      const isBack = happen(server, endedAtMs + 1500, { type: 'tick' }) && server.role;
      return endedAtMs > 2500 && endedAtMs < 3000 && isBack === 'follower';
    },
  },
  {
    title: 'it gives up sooner where all are near, and not where they are far',
    holds: () =>
      leadInVain({ roundTripMs: 5 }).endedAtMs <= 2400 &&
      leadInVain({ roundTripMs: 300 }).endedAtMs === leadInVain({}).endedAtMs,
  },
  {
    title: 'it goes on while one of the others still catches up',
    holds: () => leadInVain({ isCatchingUp: true }).server.role === 'leader',
  },
  {
    title: 'and while the others wait for a snapshot',
    holds: () => leadInVain({ base: at(1, 40) }).server.role === 'leader',
  },
  {
    title: 'and where nobody could lead without it',
    holds: () => leadInVain({ others: ['n1'] }).server.role === 'leader',
  },
  {
    title: 'and while an entry of megabytes may be on its way',
    holds: () => leadInVain({ bytes: 1_000_000 }).server.role === 'leader',
  },
];

/** n0 leads from 1000 on, and its rounds are heard; when it leads no more, or until 6000. */
function leadInVain({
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
  const hold = (id: string, nowMs: number, durable: Position): void => {
    const seen = { term, round: server.leadership?.round ?? 0 };
    hear(server, nowMs, fact(id, { term, sequence: nowMs, leader: nodeId('n0'), seen, durable }));
    const link = { roundTripMs, confirmedAt: nowMs - roundTripMs };
    if (Number.isFinite(roundTripMs)) Object.assign(server.peers.get(nodeId(id)) ?? {}, link);
  };
  hold('n1', 1001, at(term, 2));
  const proposals = [{ id: 1, payload: new Uint8Array(bytes) }];
  happen(server, 1002, { type: 'propose', proposals, wallMs: 5 as never });
  persistAll(server, 1003);
  for (let nowMs = 1100; nowMs <= 6000; nowMs += 100) {
    happen(server, nowMs, { type: 'tick' });
    if (server.role !== 'leader') return { server, endedAtMs: nowMs };
    for (const id of others) hold(id, nowMs, at(1, isCatchingUp ? nowMs / 100 : 1));
  }
  return { server, endedAtMs: 6000 };
}

export const checkDeadLeaders = (): string[] => unmetOf(deadLeaderSchedules);
