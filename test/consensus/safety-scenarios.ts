import { nextIncarnation } from '../../src/consensus/state/incarnation.ts';
import { hasPosition, lastPosition } from '../../src/consensus/state/log.ts';
import type { Replica } from '../../src/consensus/state/replica.ts';
import type { Effect, Fact, Position, Term } from '../../src/consensus/state/types.ts';
import {
  at,
  fact,
  fireElectionTimer,
  makeEntries,
  makeLeader,
  nextFact,
  nodeId,
  ofType,
  persistAll,
  persistedMetadata,
  receive,
  receiveFacts,
  replica,
  stepAt,
  timings,
} from './fixtures.ts';
import { membershipScenarios } from './membership/membership-scenarios.ts';
import type { Scenario } from './scenario.ts';

/*
 * Scripted scenarios for safety rules that matter only when several rare events coincide, which
 * random simulation cannot be relied on to produce. Used by the unit tests and the mutation runner.
 */

/** Makes n0 open a pull stream to the leader n1. */
function pullFromLeader(server: Replica, nowMs: number, term: number, last: Position): void {
  const leader = { term, role: 'leader', leader: nodeId('n1'), last } as const;
  const answer = { type: 'heartbeatReply', staleMs: undefined, upTo: at(0, 0) } as const;
  receive(server, nowMs, { ...answer, probeMs: nowMs - 1 }, nextFact('n1', leader));
}

/** Delivers a batch from the leader n1 with entries of the given terms after `prev`. */
function deliver(
  server: Replica,
  nowMs: number,
  prev: Position,
  terms: readonly number[],
): Effect[] {
  const entries = makeEntries(terms, prev.index + 1);
  const term = terms.at(-1) ?? 0;
  const { pullId = 0 } = server.pulling.stream ?? {};
  const batch = { type: 'pullBatch', pullId, prev, entries, sourceLast: at(term, 99) } as const;
  const leader = { term, role: 'leader', leader: nodeId('n1') } as const;
  return receive(server, nowMs, { ...batch, path: [nodeId('n1')] }, nextFact('n1', leader));
}

/** Elects n0 in term 2 with the given vote from n1, and persists its no-op. */
function electedWith(vote: Parameters<typeof fact>[1]): Replica {
  const server = replica({ term: 1, remembered: { leaseOwedMs: 0 } });
  fireElectionTimer(server, 2000);
  receiveFacts(server, 2000, nextFact('n1', { term: 1, support: nodeId('n0') }));
  receiveFacts(server, 2000, nextFact('n1', { term: 2, vote: nodeId('n0'), ...vote }));
  persistAll(server, 2001);
  return server;
}

const leases: readonly Scenario[] = [
  {
    title: 'a follower does not apply an entry that the leader’s lease reads would still miss',
    holds: () => {
      const server = replica({ terms: [1, 1] });
      const leader = { term: 1, role: 'leader', leader: nodeId('n1'), commit: at(1, 1) } as const;
      const round = { seen: { term: 1 as Term, round: 1 }, durable: at(1, 2) };
      receiveFacts(server, 10, nextFact('n1', { ...leader, ...round }));
      return server.leader === 'n1' && server.durableIndex === 2 && server.applyIndex === 1;
    },
  },
  {
    title: 'a new leader commits nothing until the leases reported by its voters expire',
    holds: () => {
      const server = electedWith({ olderLeaseMs: 500 });
      receiveFacts(
        server,
        2010,
        nextFact('n1', { term: 2, vote: nodeId('n0'), durable: at(2, 1) }),
      );
      const isEarly = server.commit.index > 0;
      stepAt(server, 2000 + 500 * 1.05, { type: 'tick' });
      return server.role === 'leader' && !isEarly && server.commit.index === 1;
    },
  },
  {
    title: 'a restarted voter reports the persisted lease duration, not its own setting',
    holds: () => {
      const longerMs = 5 * timings.leaseMs;
      const originalServer = replica({ term: 1, remembered: { leaseOwedMs: 0 } });
      const seen = { term: 1 as Term, round: 1 };
      const leader = { term: 1, role: 'leader', leader: nodeId('n1'), seen } as const;
      const effects = receiveFacts(
        originalServer,
        100,
        nextFact('n1', { ...leader, seenLeaseMs: longerMs }),
      );
      const restartedServer = replica({ term: 1, remembered: persistedMetadata(effects) });
      receiveFacts(
        restartedServer,
        200,
        nextFact('n2', { term: 2, role: 'candidate', last: at(9, 9) }),
      );
      const reportedLeaseMs = restartedServer.facts.get(nodeId('n0'))?.fact.olderLeaseMs;
      return restartedServer.vote === 'n2' && reportedLeaseMs === longerMs - 200;
    },
  },
];

const acknowledgements: readonly Scenario[] = [
  {
    title: 'a vote for this server in an earlier term does not elect it',
    holds: () => {
      const server = replica({ term: 2, terms: [1] });
      const self = nodeId('n0');
      fireElectionTimer(server, 1000);
      receiveFacts(server, 1000, nextFact('n1', { term: 2, support: self }));
      receiveFacts(server, 1001, nextFact('n2', { term: 2, vote: self }));
      const roleAfterOldVote = server.role;
      receiveFacts(server, 1002, nextFact('n2', { term: 3, vote: self }));
      return roleAfterOldVote === 'candidate' && server.role === 'leader';
    },
  },
  {
    title: 'an acknowledgement from a later term deposes the leader and commits nothing',
    holds: () => {
      const server = replica({ terms: [1] });
      makeLeader(server, 1000);
      // n1 holds our entry, but may since have elected a leader that does not.
      receiveFacts(
        server,
        1001,
        nextFact('n1', { term: 3, durable: at(2, 2), vote: nodeId('n2') }),
      );
      return server.role === 'follower' && server.term === 3 && server.commit.index === 0;
    },
  },
  {
    title: 'a disk write started before a truncation does not advance the durable index',
    holds: () => {
      const server = replica({ terms: [1, 2] });
      pullFromLeader(server, 10, 2, at(2, 3));
      deliver(server, 20, at(2, 2), [2]);
      const generation = server.log.generation;
      // A new leader replaces the entry while its write is in flight.
      pullFromLeader(server, 30, 3, at(3, 3));
      deliver(server, 40, at(1, 1), [3, 3]);
      const isTruncated = lastPosition(server.log).term === 3 && server.log.lastIndex === 3;
      stepAt(server, 50, { type: 'persisted', logGeneration: generation, index: at(2, 3).index });
      const isUntouched = server.durableIndex === 1;
      persistAll(server, 60);
      return isTruncated && isUntouched && server.durableIndex === 3;
    },
  },
  {
    title: 'a snapshot below the commit index is not installed',
    holds: () => {
      const server = replica({ terms: [1, 1, 1] });
      // The commit index advances during the snapshot transfer.
      server.pulling.fetchingFrom = nodeId('n1');
      receiveFacts(server, 10, nextFact('n1', { term: 1, commit: at(1, 3) }));
      stepAt(server, 20, { type: 'snapshotFetched', position: at(1, 2) });
      return server.commit.index === 3 && hasPosition(server.log, at(1, 3));
    },
  },
  {
    title: 'a snapshot replaces a conflicting log, even a longer one',
    holds: () => {
      const server = replica({ terms: [1, 1, 1] });
      server.pulling.fetchingFrom = nodeId('n1');
      stepAt(server, 20, { type: 'snapshotFetched', position: at(2, 2) });
      return lastPosition(server.log).term === 2 && hasPosition(server.log, at(2, 2));
    },
  },
];

/**
 * Returns n0 with three entries, recovering from log loss, after it has received a heartbeat reply
 * from a server whose log ends at `last`. No entry of the leader's term is committed.
 */
function recoveringServer(reply: {
  last: Position;
  from?: 'n1' | 'n2';
  probeMs?: number;
}): Replica {
  const server = replica({ terms: [1, 1, 2], remembered: { isRecovering: true } });
  Object.assign(server, { bootedAt: 40 });
  const { last, from = 'n1', probeMs = 55 } = reply;
  const fields = { term: 2, leader: nodeId('n1'), last, commit: at(1, 2) } as const;
  receiveFacts(server, 50, nextFact('n1', { ...fields, role: 'leader' }));
  const role = from === 'n1' ? 'leader' : 'follower';
  const answer = { type: 'heartbeatReply', probeMs, staleMs: 0, upTo: at(1, 2) } as const;
  receive(server, 60, answer, nextFact(from, { ...fields, role }));
  return server;
}

const recovery: readonly Scenario[] = [
  {
    title: 'a server that lost log entries is still recovering after a restart',
    holds: () => {
      const originalServer = replica({ terms: [1, 1] });
      const own = { incarnation: 0, term: 1, durable: at(1, 3) };
      const effects = receiveFacts(
        originalServer,
        10,
        nextFact('n1', { term: 1 }),
        nextFact('n0', own),
      );
      const restartedServer = replica({ terms: [1, 1], remembered: persistedMetadata(effects) });
      receiveFacts(
        restartedServer,
        10,
        nextFact('n1', { term: 2, role: 'candidate', last: at(9, 9) }),
      );
      return (
        originalServer.recovery.isRecovering &&
        restartedServer.recovery.isRecovering &&
        restartedServer.vote === undefined
      );
    },
  },
  {
    title: 'log-loss recovery ends once the leader’s log is durable locally',
    holds: () => {
      const server = recoveringServer({ last: at(2, 4) });
      const isEarly = !server.recovery.isRecovering;
      deliver(server, 70, at(2, 3), [2]);
      const isVolatile = server.log.lastIndex === 4 && server.recovery.isRecovering;
      persistAll(server, 80);
      return !isEarly && isVolatile && !server.recovery.isRecovering;
    },
  },
  {
    title: 'log-loss recovery ends with the leader’s whole log, before that leader has committed',
    holds: () => !recoveringServer({ last: at(2, 3) }).recovery.isRecovering,
  },
  {
    title: 'log-loss recovery waits for the leader’s uncommitted entries too',
    holds: () => recoveringServer({ last: at(2, 4) }).recovery.isRecovering,
  },
  {
    title: 'log-loss recovery ignores the end of a follower’s log',
    holds: () => recoveringServer({ last: at(2, 3), from: 'n2' }).recovery.isRecovering,
  },
  {
    title: 'log-loss recovery ignores the reply to a heartbeat from before the restart',
    holds: () => recoveringServer({ last: at(2, 3), probeMs: 30 }).recovery.isRecovering,
  },
  {
    title: 'log-loss recovery takes a new target from a later leader, which may lack the old one',
    holds: () => {
      const server = recoveringServer({ last: at(2, 9) });
      const leader = { term: 3, role: 'leader', leader: nodeId('n2'), last: at(3, 4) } as const;
      const answer = { type: 'heartbeatReply', probeMs: 65, staleMs: 0, upTo: at(1, 2) } as const;
      receive(server, 70, answer, nextFact('n2', leader));
      return server.recovery.target?.term === 3;
    },
  },
];

/**
 * Sends n0 a gossip fact about n0 itself, in a message from a candidate that is eligible for its
 * vote.
 */
function receiveOwnFact(server: Replica, own: Parameters<typeof fact>[1]): Effect[] {
  const candidate = nextFact('n1', { term: 5, role: 'candidate', last: at(9, 9) });
  return receiveFacts(server, 10, candidate, fact('n0', { incarnation: 1, sequence: 0, ...own }));
}

const hasStopped = (effects: readonly Effect[]): boolean =>
  ofType(effects, 'halt').length === 1 &&
  ofType(effects, 'persistVote').length + ofType(effects, 'send').length === 0;

/** Returns the fact about server `id` that the effects send to that server. */
const findEchoedFact = (id: string, effects: readonly Effect[]): Fact | undefined =>
  ofType(effects, 'send')
    .filter(({ message }) => message.envelope.to === id)
    .flatMap(({ message }) => message.envelope.facts)
    .find(({ fact: { owner } }) => owner === id)?.fact;

const rollbacks: readonly Scenario[] = [
  {
    title: 'a server that detected a rollback of its data directory halts again after a restart',
    holds: () => {
      const effects = receiveOwnFact(replica({ term: 5 }), { incarnation: 2, term: 5 });
      const restartedServer = replica({ term: 5, remembered: persistedMetadata(effects) });
      return hasStopped(effects) && hasStopped(stepAt(restartedServer, 10, { type: 'tick' }));
    },
  },
  {
    title:
      'a server detects that its disk was rolled back when a peer remembers a vote or term that the disk lacks',
    holds: () =>
      hasStopped(receiveOwnFact(replica({ term: 5 }), { term: 5, vote: nodeId('n2') })) &&
      hasStopped(receiveOwnFact(replica({ term: 4 }), { incarnation: 0, term: 5 })) &&
      !hasStopped(
        receiveOwnFact(replica({ term: 5, vote: 'n2' }), { term: 5, vote: nodeId('n2') }),
      ),
  },
  {
    title:
      'a restarted server remembers its peers’ boot counts and does not vote for a peer with a rolled-back disk',
    holds: () => {
      const latestBootId = nextIncarnation(4000, 0.5);
      const effects = receiveFacts(replica(), 10, nextFact('n1', { incarnation: latestBootId }));
      const restartedServer = replica({ remembered: persistedMetadata(effects) });
      const connectEffects = stepAt(restartedServer, 10, { type: 'connected', peer: nodeId('n1') });
      const copy = { role: 'candidate', term: 3, last: at(2, 9) } as const;
      for (const random of [0.4, 0.6]) {
        receiveFacts(
          restartedServer,
          20,
          nextFact('n1', { ...copy, incarnation: nextIncarnation(4000, random) }),
        );
      }
      const hasVoted = restartedServer.vote !== undefined;
      receiveFacts(
        restartedServer,
        30,
        nextFact('n1', { ...copy, incarnation: nextIncarnation(latestBootId, 0) }),
      );
      return (
        findEchoedFact('n1', connectEffects)?.incarnation === latestBootId &&
        !hasVoted &&
        restartedServer.vote === 'n1'
      );
    },
  },
  {
    title:
      'a peer with a rolled-back disk is sent its last known boot ID, regardless of the random part of that ID',
    holds: () =>
      [0.4, 0.6].every(random => {
        const server = replica();
        const latestBootId = nextIncarnation(4000, 0.5);
        receiveFacts(server, 10, nextFact('n1', { incarnation: latestBootId }));
        stepAt(server, 20, { type: 'connected', peer: nodeId('n1') });
        const copy = nextFact('n1', { incarnation: nextIncarnation(4000, random) });
        const answer = receive(server, 30, { type: 'heartbeat', probeMs: 1 }, copy);
        return findEchoedFact('n1', answer)?.incarnation === latestBootId;
      }),
  },
  {
    title:
      'a disk rollback is detected when two boots have the same boot count but different random IDs',
    holds: () => {
      const [own, other] = [nextIncarnation(4000, 0.9), nextIncarnation(4000, 0.1)];
      const server = replica({ incarnation: own });
      const sameBootEffects = receiveOwnFact(replica({ incarnation: own }), { incarnation: own });
      return (
        hasStopped(receiveOwnFact(server, { incarnation: other })) && !hasStopped(sameBootEffects)
      );
    },
  },
  {
    title: 'log loss is detected when the log is long enough but ends in an older term',
    holds: () => {
      const server = replica({ terms: [1, 1, 1, 1], term: 5, vote: 'n2' });
      receiveOwnFact(server, { incarnation: 0, term: 4, durable: at(4, 3) });
      return server.recovery.isRecovering;
    },
  },
];

export const safetyScenarios: readonly Scenario[] = [
  ...leases,
  ...acknowledgements,
  ...membershipScenarios,
  ...recovery,
  ...rollbacks,
];
