import { oldLeaseRemainingMs } from '../reads/leader-lease.ts';
import { getCutoffPuller } from '../replication/tree.ts';
import { lastPosition, positionAt } from '../state/log.ts';
import { noPosition } from '../state/position.ts';
import { findMember, isMember } from '../state/quorum.ts';
import { type Replica, usesTree } from '../state/replica.ts';
import type { Peer } from '../state/replica-state.ts';
import type {
  Config,
  DigestEntry,
  DirectoryId,
  Fact,
  GossipEntry,
  KnownFact,
  MessageBody,
  MonotonicMs,
  NodeId,
} from '../state/types.ts';
import { getOwnPathMs } from './distance.ts';
import { hasSameContent } from './fact-equality.ts';
import { getNeededTimeoutMs } from './local-health.ts';
import { buildIncarnationFact } from './peer-incarnations.ts';
import { isFullyConnected, selectRelayedFacts } from './relay.ts';

type FactVersion = Pick<Fact, 'incarnation' | 'sequence'>;

/**
 * Whether `fact` is a newer version of a server's gossiped state than `knownVersion`. Versions are
 * ordered by incarnation (which increases at each restart), then by sequence number.
 */
export function isNewerFact(fact: FactVersion, knownVersion: FactVersion | undefined): boolean {
  if (knownVersion === undefined) return true;
  if (fact.incarnation !== knownVersion.incarnation)
    return fact.incarnation > knownVersion.incarnation;
  return fact.sequence > knownVersion.sequence;
}

/**
 * Stores a server's gossiped state (a fact) if it is newer than the known one, and returns whether
 * it was.
 *
 * Facts are replaced as a unit (safety rule 1). Merging fields would describe a state that the
 * server was never in; for example, the larger log position may be an entry that it has since
 * truncated.
 */
export function mergeFact(
  replica: Replica,
  { fact, ageMs }: GossipEntry,
  now: MonotonicMs,
  isFirstHand = false,
): boolean {
  const storedFact = replica.facts.get(fact.owner)?.fact;
  // A server that is not yet a member can return with a new data directory. Incarnations of
  // different directories are not comparable, so accept the change only from the server itself.
  const isOtherDirectory = storedFact !== undefined && storedFact.directoryId !== fact.directoryId;
  const shouldReplace = isOtherDirectory ? isFirstHand : isNewerFact(fact, storedFact);
  if (shouldReplace)
    replica.facts.set(fact.owner, { fact, writtenAt: (now - ageMs) as MonotonicMs });
  return shouldReplace;
}

/**
 * Whether the server is a member, by ID and data directory; a wiped server is a different server.
 * Without a configuration, any server in the configuration file qualifies.
 */
export function isKnownServer(
  { config, identity }: Replica,
  serverId: NodeId,
  directoryId: DirectoryId,
): boolean {
  if (config === undefined) return identity.listedServers.some(({ id }) => id === serverId);
  return isMember(config, { id: serverId, directoryId });
}

/** Whether the gossip is from a member, or from a new server that was added but has yet to join. */
export function isFromMemberOrJoiner(config: Config, serverId: NodeId, fact: Fact): boolean {
  const member = findMember(config, serverId);
  if (member?.directoryId === undefined) return member !== undefined && fact.role === 'fresh';
  return member.directoryId === fact.directoryId;
}

/**
 * Drops old gossip about servers that have not joined yet. Such a server may have restarted with a
 * new data directory, and we would ignore its relayed gossip while we still hold the old state.
 */
export function expireJoinerFacts({ config, facts, timings }: Replica, now: MonotonicMs): void {
  if (config === undefined) return;
  for (const { fact, writtenAt } of facts.values()) {
    const isSilentJoiner = fact.role === 'fresh' && now - writtenAt >= timings.electionTimeoutMs;
    if (isSilentJoiner) facts.delete(fact.owner);
  }
}

/**
 * Publishes a new version of this server's gossiped state if that state has changed. Changes are
 * detected by comparison, so other code need not set a dirty flag.
 */
export function publishOwnFact(replica: Replica, now: MonotonicMs): void {
  const { facts, identity } = replica;
  const fact = buildOwnFact(replica, now, replica.ownFact.sequence + 1);
  const lastPublishedFact = facts.get(identity.id)?.fact;
  if (
    lastPublishedFact !== undefined &&
    !replica.ownFact.mustRepublish &&
    hasSameContent(fact, lastPublishedFact)
  )
    return;
  replica.ownFact.mustRepublish = false;
  replica.ownFact.sequence = fact.sequence;
  facts.set(identity.id, { fact, writtenAt: now });
}

/** Builds this server's fact: the summary of its current state that it gossips to peers. */
export function buildOwnFact(
  replica: Replica,
  now: MonotonicMs,
  sequence = replica.ownFact.sequence,
): Fact {
  const { identity, log, leadership } = replica;
  const pullStream = replica.pulling.stream;
  const transfer = leadership?.transfer?.isAnnounced ? leadership.transfer : undefined;
  const isWaitingToJoin = replica.role === 'fresh';
  return {
    owner: identity.id,
    directoryId: identity.directoryId,
    incarnation: identity.incarnation,
    sequence,
    term: replica.term,
    role: replica.role,
    leader: replica.leader,
    vote: replica.vote,
    support: replica.election.preVote,
    seen: replica.evidence.seen,
    seenAgeMs: Math.max(0, now - replica.evidence.seenAt),
    seenLeaseMs: replica.leases.seenMs,
    durable: replica.recovery.isRecovering ? noPosition : positionAt(log, replica.durableIndex),
    last: lastPosition(log),
    commit: replica.commit,
    applied: replica.appliedIndex,
    firstIndex: (log.base.index + 1) as Fact['firstIndex'],
    logGeneration: log.generation,
    // A hold below the cluster's level must not make this server look unable to apply its log.
    commandLevel: Math.max(identity.commandLevel, replica.commandLevel),
    memoryBudgetBytes: identity.memoryBudgetBytes ?? 0,
    configId: replica.config?.id ?? replica.newcomer.pendingConfigId,
    source: pullStream?.source,
    depth: pullStream?.path.length ?? 0,
    pathMs: getOwnPathMs(replica),
    zone: replica.ownFact.zone,
    isFullyConnected: isFullyConnected(replica, now),
    pullerCount: replica.pullers.size,
    cutoffPuller: usesTree(replica) ? getCutoffPuller(replica) : undefined,
    isDiskStalled: replica.disk.isStalled,
    neededTimeoutMs: getNeededTimeoutMs(replica),
    isReplaying: replica.replay.isReplaying,
    isSavingSnapshot: replica.ownFact.isSavingSnapshot === true,
    delayMs: replica.delay.gossipedMs,
    isSlow: replica.delay.isSlow,
    isDrained: replica.fitness.isDrained,
    priority: replica.fitness.priority,
    journalMaxBytes: replica.ownFact.journalLimits?.maxBytes,
    journalMaxAgeMs: replica.ownFact.journalLimits?.maxAgeMs,
    journalStart: replica.ownFact.journalStart,
    diskRoom: replica.ownFact.diskRoom,
    isRecovering: replica.recovery.isRecovering,
    divergedAt: replica.recovery.divergence?.index,
    timing: replica.configuredTimings,
    olderLeaseMs: oldLeaseRemainingMs(replica, now),
    transferee: transfer?.to,
    transferReason: transfer?.reason,
    relievedLeader: (transfer ?? leadership?.handOver)?.relievedLeader,
    isTransferee: replica.role === 'candidate' && replica.leases.isOlderReleased,
    note: replica.ownFact.note,
    machines: replica.ownFact.machines?.loaded,
    wallMs: readWallMs(replica, now),
    machineNote: replica.ownFact.machines?.note,
    hashNote: replica.ownFact.hashNote,
    sponsor: isWaitingToJoin ? replica.newcomer.sponsor : undefined,
    membersHash: isWaitingToJoin ? identity.membersHash : undefined,
  };
}

const readWallMs = (
  { ownFact: { wallOffsetMs } }: Replica,
  now: MonotonicMs,
): number | undefined =>
  wallOffsetMs === undefined ? undefined : Math.max(0, Math.round(now + wallOffsetMs));

export const toGossipEntry = ({ fact, writtenAt }: KnownFact, now: MonotonicMs): GossipEntry => ({
  fact,
  ageMs: Math.max(0, now - writtenAt),
});

/**
 * Returns the gossiped state of all servers, ours first. Non-members get this full list, because we
 * do not track what they have already received.
 */
export function getAllFacts({ facts, identity }: Replica, now: MonotonicMs): GossipEntry[] {
  const ownFact = facts.get(identity.id);
  const peerFacts = [...facts.values()].filter(knownFact => knownFact !== ownFact);
  return [...(ownFact === undefined ? [] : [ownFact]), ...peerFacts].map(knownFact =>
    toGossipEntry(knownFact, now),
  );
}

/**
 * Returns the gossiped server states (facts) to send to the peer: ours, and those of other
 * servers that are due. Marks them as sent.
 *
 * Also includes the peer's own fact (after our restart, its persisted incarnation) until the peer
 * shows that it is at least that recent. This lets a peer with a rolled-back data directory detect
 * the rollback before it votes a second time.
 */
export function takeUnsentFacts(
  replica: Replica,
  peer: Peer,
  body: MessageBody,
  now: MonotonicMs,
): GossipEntry[] {
  const unsentFacts: GossipEntry[] = [];
  const ownFact = replica.facts.get(replica.identity.id);
  if (ownFact !== undefined) {
    peer.sentFacts.set(replica.identity.id, ownFact.fact);
    unsentFacts.push(toGossipEntry(ownFact, now));
  }
  if (!replica.facts.has(peer.id)) unsentFacts.push(...buildIncarnationFact(replica, peer.id));
  const peerFact = replica.facts.get(peer.id);
  if (peerFact !== undefined && !peer.isRollbackChecked)
    unsentFacts.push(toGossipEntry(peerFact, now));
  for (const storedFact of selectRelayedFacts(replica, peer, body, now)) {
    peer.sentFacts.set(storedFact.fact.owner, storedFact.fact);
    unsentFacts.push(toGossipEntry(storedFact, now));
  }
  return unsentFacts;
}

export function buildDigest(replica: Replica): DigestEntry[] {
  return [...replica.facts.values()].map(({ fact: { owner, incarnation, sequence } }) => ({
    owner,
    incarnation,
    sequence,
  }));
}

/**
 * Anti-entropy: compares the versions in the peer's digest with the gossip that we have, and marks
 * anything the peer lacks to be sent again.
 */
export function applyDigest(replica: Replica, peer: Peer, digest: readonly DigestEntry[]): void {
  const peerVersions = new Map(digest.map(entry => [entry.owner, entry]));
  for (const { fact } of replica.facts.values()) {
    if (isNewerFact(fact, peerVersions.get(fact.owner))) peer.sentFacts.delete(fact.owner);
    else peer.sentFacts.set(fact.owner, fact);
  }
}

/** Records that the peer has the facts that it relayed to us, so that we do not send them back. */
export function markRelayedFacts(peer: Peer, entries: readonly GossipEntry[]): void {
  for (const { fact } of entries) {
    if (isNewerFact(fact, peer.sentFacts.get(fact.owner))) peer.sentFacts.set(fact.owner, fact);
  }
}
