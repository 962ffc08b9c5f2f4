import { considerCandidacy, considerInheritance, considerVoter } from '../election/election.ts';
import { observeTerm } from '../election/roles.ts';
import { considerResignation, observeRound } from '../election/rounds.ts';
import { adoptConfig } from '../membership/configuration.ts';
import { compareWithEarlier } from '../recovery/log-loss.ts';
import { isBeyondUs, noteOutdated } from '../recovery/rollback-detection.ts';
import { adoptCommit } from '../replication/commit.ts';
import { isSameCluster } from '../state/cluster-identity.ts';
import { compareConfigIds } from '../state/position.ts';
import { clusterOf, type Replica } from '../state/replica.ts';
import type { Peer } from '../state/replica-state.ts';
import { type Turn, tell } from '../state/step-context.ts';
import { tellRarely } from '../state/throttle-event.ts';
import type {
  Config,
  Envelope,
  Fact,
  GossipEntry,
  KnownFact,
  Message,
  MessageBody,
  NodeId,
} from '../state/types.ts';
import { implausible } from './bounds-check.ts';
import {
  allFacts,
  considerDigest,
  digestOf,
  isKnownOwner,
  isNewer,
  isToBeHeard,
  mergeFact,
  newsFor,
} from './gossip.ts';
import { isOfForgottenBoot, noteBoot } from './peer-incarnations.ts';

/** How far the sender of a message is trusted. */
export type SenderStanding =
  /** The message is dropped. */
  | 'stranger'
  /** The sender or this server is not a member. Heartbeats are answered and pulls are refused. */
  | 'outsider'
  | 'member';

/** Validates a message and processes its envelope (configuration, term, facts) before its body. */
export function onEnvelope(replica: Replica, turn: Turn, message: Message): SenderStanding {
  const { envelope } = message;
  if (envelope.to !== replica.identity.id) return 'stranger';
  if (!isSameCluster(clusterOf(replica), envelope)) {
    tellForeign(replica, turn, envelope);
    return 'stranger';
  }
  const what = implausible(replica, turn.now, message);
  if (what !== undefined) {
    tellRarely(replica, turn, { type: 'implausible', server: envelope.from, what });
    return 'stranger';
  }
  if (envelope.config !== undefined) {
    const sender = { id: envelope.from, directoryId: envelope.fromDirectoryId };
    adoptConfig(replica, turn, envelope.config, sender);
  }

  const isKnown = isKnownOwner(replica, envelope.from, envelope.fromDirectoryId);
  const peer = replica.peers.get(envelope.from);
  if (peer !== undefined) peer.isOutsider = !isKnown;
  if (!isKnown) {
    hearNewcomer(replica, turn, envelope);
    return 'outsider';
  }
  // Check for a rolled-back directory first: the sender may request a vote that we already cast.
  if (!isOurNewest(replica, turn, envelope)) return 'stranger';
  const standing = replica.role === 'fresh' ? 'outsider' : 'member';
  if (standing === 'member') observeTerm(replica, turn, envelope.term);
  for (const entry of envelope.facts) hear(replica, turn, entry, envelope.from);
  if (envelope.digest !== undefined && peer !== undefined) {
    considerDigest(replica, peer, envelope.digest);
  }
  if (peer !== undefined) noteShown(replica, peer, envelope.facts);
  return standing;
}

/** Reports a dropped message from another cluster. Processing it could merge the two clusters. */
function tellForeign(replica: Replica, turn: Turn, { from, clusterId }: Envelope): void {
  tellRarely(replica, turn, {
    type: 'foreignCluster',
    server: from,
    clusterId,
    address: undefined,
    isAnswer: false,
  });
}

/** Accepts a joining server's own fact, and ignores the rest of its envelope. */
function hearNewcomer(replica: Replica, turn: Turn, { from, facts }: Envelope): void {
  const [own] = facts;
  if (own === undefined || own.fact.owner !== from || replica.config === undefined) return;
  if (isToBeHeard(replica.config, from, own.fact)) mergeFact(replica, own, turn.now, true);
}

/** Merges a fact into the gossip map and, if it is new, acts on it. */
function hear(replica: Replica, turn: Turn, entry: GossipEntry, from: NodeId): void {
  const { fact } = entry;
  if (fact.owner === replica.identity.id) return;
  const { config } = replica;
  const isHeard =
    isKnownOwner(replica, fact.owner, fact.directoryId) ||
    (config !== undefined && isToBeHeard(config, fact.owner, fact));
  // Ignore facts from a rolled-back data directory. Our messages let its server detect the
  // rollback.
  if (!isHeard || isOfForgottenBoot(replica, fact)) return;
  if (!mergeFact(replica, entry, turn.now, fact.owner === from)) return;
  // A joining server's fact is only relayed to the leader. It affects no election or commit.
  if (replica.role === 'fresh' || fact.role === 'fresh') return;
  noteBoot(replica, turn, fact);
  const known = replica.facts.get(fact.owner);
  if (known !== undefined) learnFrom(replica, turn, known);
}

function learnFrom(replica: Replica, turn: Turn, known: KnownFact): void {
  const { fact } = known;
  compareTiming(replica, turn, fact);
  observeTerm(replica, turn, fact.term);
  observeRound(replica, turn, known);
  considerResignation(replica, turn, fact);
  if (replica.role !== 'leader') adoptCommit(replica, turn, fact.commit);
  considerCandidacy(replica, turn, known);
  considerVoter(replica, turn, known);
  considerInheritance(replica, turn, known);
}

/** Warns once if a peer's timing settings differ from ours. That is safe, but usually a mistake. */
function compareTiming({ peers, timings }: Replica, turn: Turn, { owner, timing }: Fact): void {
  const peer = peers.get(owner);
  if (peer === undefined) return;
  const isOther =
    timing.heartbeatIntervalMs !== timings.heartbeatIntervalMs ||
    timing.electionTimeoutMs !== timings.electionTimeoutMs ||
    timing.leaseMs !== timings.leaseMs;
  if (isOther && !peer.hasOtherTiming) {
    tell(turn, { type: 'timingDiffers', peer: owner, theirs: timing, ours: timings });
  }
  peer.hasOtherTiming = isOther;
}

/**
 * Re-evaluates the peer's fact on a RequestVote or its reply. The same fact may have arrived
 * earlier through a relay, and our state may have changed since.
 */
export function hearAgain(replica: Replica, turn: Turn, peer: Peer): void {
  const known = replica.facts.get(peer.id);
  if (known === undefined) return;
  considerCandidacy(replica, turn, known);
  considerVoter(replica, turn, known);
}

/**
 * Compares the sender's copy of our own fact with our disk, to detect a rollback or log loss.
 * Returns false if our data directory was rolled back.
 */
function isOurNewest(replica: Replica, turn: Turn, { facts }: Envelope): boolean {
  const { identity } = replica;
  const fact = facts.find(({ fact: { owner } }) => owner === identity.id)?.fact;
  if (fact === undefined || fact.directoryId !== identity.directoryId) return true;
  if (isBeyondUs(replica, fact)) {
    noteOutdated(replica, turn);
    return false;
  }
  compareWithEarlier(replica, turn, fact);
  return true;
}

/**
 * Records whether the peer's own fact is at least as new as our copy, which rules out a rollback.
 */
function noteShown(replica: Replica, peer: Peer, [own]: readonly GossipEntry[]): void {
  const known = replica.facts.get(peer.id)?.fact;
  if (own?.fact.owner !== peer.id || known === undefined) return;
  // A rolled-back directory can have the same boot count and a higher random suffix.
  peer.hasShownItself = !isNewer(known, own.fact) && !isOfForgottenBoot(replica, own.fact);
}

/**
 * Builds an envelope with the facts that the receiver has not been sent yet. A non-member gets all
 * facts and the configuration, so that it can decide whether to wait to be added or to shut down.
 */
export function envelopeFor(replica: Replica, turn: Turn, to: NodeId, body: MessageBody): Envelope {
  const { identity } = replica;
  const { clusterId, clusterName } = clusterOf(replica);
  const peer = replica.peers.get(to);
  const isOutsider = peer === undefined || peer.isOutsider;
  // Hot path: list the fields instead of spreading, so that V8 keeps one hidden class.
  return {
    clusterId,
    clusterName,
    from: identity.id,
    fromDirectoryId: identity.directoryId,
    to,
    term: replica.term,
    facts: isOutsider ? allFacts(replica, turn.now) : newsFor(replica, peer, turn.now),
    digest: body.type === 'heartbeat' ? digestOf(replica) : undefined,
    config: configFor(replica, to),
  };
}

/** Builds an envelope without gossip, which only identifies the sender of a host-level request. */
export const bareEnvelope = (replica: Replica, to: NodeId): Envelope => ({
  ...clusterOf(replica),
  from: replica.identity.id,
  fromDirectoryId: replica.identity.directoryId,
  to,
  term: replica.term,
  facts: [],
  digest: undefined,
  config: undefined,
});

function configFor({ config, facts, peers }: Replica, to: NodeId): Config | undefined {
  // Always send it to a non-member: our fact under that ID describes a different data directory.
  if (config === undefined || peers.get(to)?.isOutsider === true) return config;
  const known = facts.get(to)?.fact.configId;
  return known !== undefined && compareConfigIds(known, config.id) >= 0 ? undefined : config;
}
