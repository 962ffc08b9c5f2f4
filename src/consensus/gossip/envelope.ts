import { campaignIfTransferee, considerCandidacy, recordVote } from '../election/election.ts';
import { observeTerm } from '../election/roles.ts';
import { detectLeaderStepDown, observeRound } from '../election/rounds.ts';
import { observeTransfer } from '../election/succession.ts';
import { recordApplicant } from '../membership/applicants.ts';
import { adoptConfig } from '../membership/configuration.ts';
import { detectLogLoss } from '../recovery/log-loss.ts';
import { markRolledBack, provesRollback } from '../recovery/rollback-detection.ts';
import { adoptCommit } from '../replication/commit.ts';
import { isSameCluster } from '../state/cluster-identity.ts';
import { compareConfigIds } from '../state/position.ts';
import { getCluster, type Replica, usesTree } from '../state/replica.ts';
import type { Peer } from '../state/replica-state.ts';
import { emit, type StepContext } from '../state/step-context.ts';
import { emitThrottled } from '../state/throttle-event.ts';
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
import { checkMessageBounds } from './bounds-check.ts';
import {
  applyDigest,
  buildDigest,
  getAllFacts,
  isFromMemberOrJoiner,
  isKnownServer,
  isNewerFact,
  markRelayedFacts,
  mergeFact,
  takeUnsentFacts,
} from './gossip.ts';
import { isFromSupersededBoot, recordIncarnation } from './peer-incarnations.ts';
import { takeDigestTurn } from './relay.ts';

/** How far the sender of a message is trusted. */
export type SenderTrust =
  /** The sender is not trusted, so its message is dropped. */
  | 'stranger'
  /** The sender or this server is not a member. Heartbeats are answered and pulls are refused. */
  | 'outsider'
  | 'member';

/**
 * Validates a message and processes its envelope (configuration, term and gossip) before its body.
 */
export function onEnvelope(replica: Replica, step: StepContext, message: Message): SenderTrust {
  const { envelope } = message;
  if (envelope.to !== replica.identity.id) return 'stranger';
  if (!isSameCluster(getCluster(replica), envelope)) {
    reportForeignCluster(replica, step, envelope);
    return 'stranger';
  }
  const violation = checkMessageBounds(replica, step.now, message);
  if (violation !== undefined) {
    emitThrottled(replica, step, { type: 'implausible', server: envelope.from, what: violation });
    return 'stranger';
  }
  if (envelope.config !== undefined) {
    const sender = { id: envelope.from, directoryId: envelope.fromDirectoryId };
    adoptConfig(replica, step, envelope.config, sender);
  }

  const isKnownSender = isKnownServer(replica, envelope.from, envelope.fromDirectoryId);
  const peer = replica.peers.get(envelope.from);
  if (peer !== undefined) peer.isOutsider = !isKnownSender;
  if (!isKnownSender) {
    receiveJoinerFact(replica, step, envelope);
    return 'outsider';
  }
  // First check whether our data directory was restored from an older copy. If so, we may have
  // forgotten a vote and must not vote again.
  if (!verifyOwnFact(replica, step, envelope)) return 'stranger';
  const senderTrust = replica.role === 'fresh' ? 'outsider' : 'member';
  if (senderTrust === 'member') observeTerm(replica, step, envelope.term);
  for (const entry of envelope.facts) receiveFact(replica, step, entry, envelope.from);
  if (peer !== undefined) recordPeerKnowledge(replica, peer, envelope);
  return senderTrust;
}

function recordPeerKnowledge(replica: Replica, peer: Peer, envelope: Envelope): void {
  if (usesTree(replica)) markRelayedFacts(peer, envelope.facts);
  if (envelope.digest !== undefined) applyDigest(replica, peer, envelope.digest);
  updateRollbackCheck(replica, peer, envelope.facts);
}

/** Reports a dropped message from another cluster. Processing it could merge the two clusters. */
function reportForeignCluster(
  replica: Replica,
  step: StepContext,
  { from, clusterId }: Envelope,
): void {
  emitThrottled(replica, step, {
    type: 'foreignCluster',
    server: from,
    clusterId,
    address: undefined,
    isAnswer: false,
  });
}

/** Accepts the state that a joining server gossips about itself, and ignores its other gossip. */
function receiveJoinerFact(replica: Replica, step: StepContext, { from, facts }: Envelope): void {
  const [senderEntry] = facts;
  if (senderEntry === undefined || senderEntry.fact.owner !== from || replica.config === undefined)
    return;
  recordApplicant(replica, senderEntry.fact, step.now);
  if (isFromMemberOrJoiner(replica.config, from, senderEntry.fact))
    mergeFact(replica, senderEntry, step.now, true);
}

/** Stores a server's gossiped state (a fact) and, if that state is new, acts on it. */
function receiveFact(replica: Replica, step: StepContext, entry: GossipEntry, from: NodeId): void {
  const { fact } = entry;
  if (fact.owner === replica.identity.id) return;
  const { config } = replica;
  const isAccepted =
    isKnownServer(replica, fact.owner, fact.directoryId) ||
    (config !== undefined && isFromMemberOrJoiner(config, fact.owner, fact));
  // Ignore gossip from a server whose data directory was restored from an older copy. That server
  // will detect the rollback from our messages.
  if (!isAccepted || isFromSupersededBoot(replica, fact)) return;
  if (!mergeFact(replica, entry, step.now, fact.owner === from)) return;
  // A joining server's gossip is only relayed to the leader. It affects no election or commit.
  if (replica.role === 'fresh' || fact.role === 'fresh') return;
  recordIncarnation(replica, step, fact);
  const peerGossip = replica.facts.get(fact.owner);
  if (peerGossip !== undefined) processFact(replica, step, peerGossip);
}

function processFact(replica: Replica, step: StepContext, peerGossip: KnownFact): void {
  const { fact } = peerGossip;
  warnIfTimingDiffers(replica, step, fact);
  observeTransfer(replica, fact);
  observeTerm(replica, step, fact.term);
  observeRound(replica, step, peerGossip);
  detectLeaderStepDown(replica, step, fact);
  if (replica.role !== 'leader') adoptCommit(replica, step, fact.commit);
  considerCandidacy(replica, step, peerGossip);
  recordVote(replica, step, peerGossip);
  campaignIfTransferee(replica, step, peerGossip);
}

/** Warns once if a peer's timing settings differ from ours. That is safe, but usually a mistake. */
function warnIfTimingDiffers(
  { peers, configuredTimings: timings }: Replica,
  step: StepContext,
  { owner, timing }: Fact,
): void {
  const peer = peers.get(owner);
  if (peer === undefined) return;
  const timingDiffers =
    timing.heartbeatIntervalMs !== timings.heartbeatIntervalMs ||
    timing.electionTimeoutMs !== timings.electionTimeoutMs ||
    timing.leaseMs !== timings.leaseMs;
  if (timingDiffers && !peer.hasOtherTiming) {
    emit(step, { type: 'timingDiffers', peer: owner, theirs: timing, ours: timings });
  }
  peer.hasOtherTiming = timingDiffers;
}

/**
 * Rechecks a peer's gossiped candidacy or vote when a RequestVote or its reply arrives. We may have
 * seen the same gossip earlier through another server, but our state may have changed since.
 */
export function recheckVoteGossip(replica: Replica, step: StepContext, peer: Peer): void {
  const peerGossip = replica.facts.get(peer.id);
  if (peerGossip === undefined) return;
  considerCandidacy(replica, step, peerGossip);
  recordVote(replica, step, peerGossip);
}

/**
 * Compares the state that the sender remembers about us with our disk, to detect lost data. Returns
 * false if our data directory was restored from an older copy.
 */
function verifyOwnFact(replica: Replica, step: StepContext, { facts }: Envelope): boolean {
  const { identity } = replica;
  const fact = facts.find(({ fact: { owner } }) => owner === identity.id)?.fact;
  if (fact === undefined || fact.directoryId !== identity.directoryId) return true;
  if (provesRollback(replica, fact)) {
    markRolledBack(replica, step);
    return false;
  }
  detectLogLoss(replica, step, fact);
  return true;
}

/**
 * Records whether the state that the peer reports is at least as new as the state we remember for
 * it. If so, the peer's data directory has not been rolled back.
 */
function updateRollbackCheck(
  replica: Replica,
  peer: Peer,
  [senderEntry]: readonly GossipEntry[],
): void {
  const storedFact = replica.facts.get(peer.id)?.fact;
  if (senderEntry?.fact.owner !== peer.id || storedFact === undefined) return;
  // Comparing versions is not enough: a restored copy of the data directory can repeat a boot count
  // and still look newer, because each boot's ID ends in a random number.
  peer.isRollbackChecked =
    !isNewerFact(storedFact, senderEntry.fact) && !isFromSupersededBoot(replica, senderEntry.fact);
}

/**
 * Builds a message header with the gossip that the receiver has not been sent yet. A non-member
 * gets all gossip and the configuration, so that it can decide whether to wait to be added or to
 * shut down.
 */
export function buildEnvelope(
  replica: Replica,
  step: StepContext,
  to: NodeId,
  body: MessageBody,
): Envelope {
  const { identity } = replica;
  const { clusterId, clusterName } = getCluster(replica);
  const peer = replica.peers.get(to);
  const isNonMember = peer === undefined || peer.isOutsider;
  // Hot path: list the fields instead of spreading, so that V8 keeps one hidden class.
  return {
    clusterId,
    clusterName,
    from: identity.id,
    fromDirectoryId: identity.directoryId,
    to,
    term: replica.term,
    facts: isNonMember
      ? getAllFacts(replica, step.now)
      : takeUnsentFacts(replica, peer, body, step.now),
    digest:
      body.type === 'heartbeat' && takeDigestTurn(replica, peer, step.now)
        ? buildDigest(replica)
        : undefined,
    config: getConfigToSend(replica, to),
  };
}

/**
 * Builds a message header without gossip. It identifies this server in requests that are sent
 * outside the consensus core.
 */
export const buildBareEnvelope = (replica: Replica, to: NodeId): Envelope => ({
  ...getCluster(replica),
  from: replica.identity.id,
  fromDirectoryId: replica.identity.directoryId,
  to,
  term: replica.term,
  facts: [],
  digest: undefined,
  config: undefined,
});

function getConfigToSend({ config, facts, peers }: Replica, to: NodeId): Config | undefined {
  // Always send the configuration to a non-member. Any configuration ID that we have recorded under
  // its server ID came from a different data directory.
  if (config === undefined || peers.get(to)?.isOutsider === true) return config;
  const peerConfigId = facts.get(to)?.fact.configId;
  return peerConfigId !== undefined && compareConfigIds(peerConfigId, config.id) >= 0
    ? undefined
    : config;
}
