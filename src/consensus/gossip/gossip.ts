import { olderLeaseMs } from '../reads/leader-lease.ts';
import { lastPosition, positionAt } from '../state/log.ts';
import { noPosition } from '../state/position.ts';
import { isMember, memberOf } from '../state/quorum.ts';
import type { Replica } from '../state/replica.ts';
import type { Peer } from '../state/replica-state.ts';
import type {
  Config,
  DigestEntry,
  DirectoryId,
  Fact,
  GossipEntry,
  KnownFact,
  MonotonicMs,
  NodeId,
} from '../state/types.ts';
import { saysTheSame } from './fact-equality.ts';
import { rememberedFact } from './peer-incarnations.ts';

type FactStamp = Pick<Fact, 'incarnation' | 'sequence'>;

/**
 * Whether `fact` is newer than `known`. One owner's facts are ordered by incarnation, then
 * sequence.
 */
export function isNewer(fact: FactStamp, known: FactStamp | undefined): boolean {
  if (known === undefined) return true;
  if (fact.incarnation !== known.incarnation) return fact.incarnation > known.incarnation;
  return fact.sequence > known.sequence;
}

/**
 * Stores a fact in the gossip map if it is newer than the known one, and returns whether it was.
 *
 * Facts are replaced as a unit (rule 1). Merging fields would describe a state that the owner was
 * never in; for example, the larger log position may be an entry that it has since truncated.
 */
export function mergeFact(
  replica: Replica,
  { fact, ageMs }: GossipEntry,
  now: MonotonicMs,
  isFirstHand = false,
): boolean {
  const known = replica.facts.get(fact.owner)?.fact;
  // A server that is not yet a member can return with a new data directory. Incarnations of
  // different directories are not comparable, so accept the change only from the server itself.
  const isOtherDisk = known !== undefined && known.directoryId !== fact.directoryId;
  const isNews = isOtherDisk ? isFirstHand : isNewer(fact, known);
  if (isNews) replica.facts.set(fact.owner, { fact, writtenAt: (now - ageMs) as MonotonicMs });
  return isNews;
}

/**
 * Whether the server is a member, by ID and data directory; a wiped server is a different server.
 * Without a configuration, any server in the configuration file qualifies.
 */
export function isKnownOwner(
  { config, identity }: Replica,
  owner: NodeId,
  directoryId: DirectoryId,
): boolean {
  if (config === undefined) return identity.listedServers.some(({ id }) => id === owner);
  return isMember(config, { id: owner, directoryId });
}

/**
 * Whether the fact is from a member, or from a fresh server that has been added and is yet to join.
 */
export function isToBeHeard(config: Config, owner: NodeId, fact: Fact): boolean {
  const member = memberOf(config, owner);
  if (member?.directoryId === undefined) return member !== undefined && fact.role === 'fresh';
  return member.directoryId === fact.directoryId;
}

/**
 * Drops stale facts of joining servers. Such a server may have returned with a new data directory,
 * and its old fact would block relayed facts from the new one.
 */
export function forgetSilentNewcomers({ config, facts, timings }: Replica, now: MonotonicMs): void {
  if (config === undefined) return;
  for (const { fact, writtenAt } of facts.values()) {
    const isSilent = fact.role === 'fresh' && now - writtenAt >= timings.electionTimeoutMs;
    if (isSilent) facts.delete(fact.owner);
  }
}

/**
 * Publishes a new version of our own fact if its content has changed. Comparing here means that
 * code which changes the state need not set a dirty flag.
 */
export function publish(replica: Replica, now: MonotonicMs): void {
  const { facts, identity } = replica;
  const fact = ownFact(replica, now, replica.ownFact.sequence + 1);
  const last = facts.get(identity.id)?.fact;
  if (last !== undefined && !replica.ownFact.mustRenew && saysTheSame(fact, last)) return;
  replica.ownFact.mustRenew = false;
  replica.ownFact.sequence = fact.sequence;
  facts.set(identity.id, { fact, writtenAt: now });
}

/** Builds this server's fact from its current state. */
export function ownFact(
  replica: Replica,
  now: MonotonicMs,
  sequence = replica.ownFact.sequence,
): Fact {
  const { identity, log } = replica;
  const pull = replica.pulling.stream;
  const isFresh = replica.role === 'fresh';
  return {
    owner: identity.id,
    directoryId: identity.directoryId,
    incarnation: identity.incarnation,
    sequence,
    term: replica.term,
    role: replica.role,
    leader: replica.leader,
    vote: replica.vote,
    support: replica.election.support,
    seen: replica.evidence.seen,
    seenAgeMs: Math.max(0, now - replica.evidence.seenAt),
    seenLeaseMs: replica.leases.seenMs,
    durable: replica.recovery.isRecovering ? noPosition : positionAt(log, replica.durableIndex),
    last: lastPosition(log),
    commit: replica.commit,
    applied: replica.appliedIndex,
    firstIndex: (log.base.index + 1) as Fact['firstIndex'],
    logGeneration: log.generation,
    commandLevel: identity.commandLevel,
    memoryBudgetBytes: identity.memoryBudgetBytes ?? 0,
    configId: replica.config?.id ?? replica.newcomer.awaitedIn,
    source: pull?.source,
    depth: pull?.path.length ?? 0,
    pullerCount: replica.pullers.size,
    isDiskStalled: replica.disk.isStalled,
    isRecovering: replica.recovery.isRecovering,
    timing: replica.timings,
    olderLeaseMs: olderLeaseMs(replica, now),
    transferee: transfereeOf(replica),
    isTransferee: replica.role === 'candidate' && replica.leases.isOlderReleased,
    note: replica.ownFact.note,
    sponsor: isFresh ? replica.newcomer.sponsor : undefined,
    membersHash: isFresh ? identity.membersHash : undefined,
  };
}

function transfereeOf({ leadership }: Replica): NodeId | undefined {
  const transfer = leadership?.transfer;
  return transfer?.isNamed === true ? transfer.to : undefined;
}

export const gossipEntryOf = ({ fact, writtenAt }: KnownFact, now: MonotonicMs): GossipEntry => ({
  fact,
  ageMs: Math.max(0, now - writtenAt),
});

/** Returns all facts, our own first. Used for non-members, for which sent facts are not tracked. */
export function allFacts({ facts, identity }: Replica, now: MonotonicMs): GossipEntry[] {
  const own = facts.get(identity.id);
  const others = [...facts.values()].filter(known => known !== own);
  return [...(own === undefined ? [] : [own]), ...others].map(known => gossipEntryOf(known, now));
}

/**
 * Returns our own fact and the facts not yet sent to the peer, and marks them as sent.
 *
 * Also includes the peer's own fact (after our restart, its persisted incarnation) until the peer
 * shows that it is at least that recent. This lets a peer with a rolled-back data directory detect
 * the rollback before it votes a second time.
 */
export function newsFor(replica: Replica, peer: Peer, now: MonotonicMs): GossipEntry[] {
  const news: GossipEntry[] = [];
  const own = replica.facts.get(replica.identity.id);
  if (own !== undefined) {
    peer.told.set(replica.identity.id, own.fact);
    news.push(gossipEntryOf(own, now));
  }
  if (!replica.facts.has(peer.id)) news.push(...rememberedFact(replica, peer.id));
  for (const known of replica.facts.values()) {
    const { owner } = known.fact;
    if (owner === replica.identity.id) continue;
    if (owner === peer.id) {
      if (!peer.hasShownItself) news.push(gossipEntryOf(known, now));
      continue;
    }
    if (peer.told.get(owner) === known.fact) continue;
    peer.told.set(owner, known.fact);
    news.push(gossipEntryOf(known, now));
  }
  return news;
}

export function digestOf(replica: Replica): DigestEntry[] {
  return [...replica.facts.values()].map(({ fact: { owner, incarnation, sequence } }) => ({
    owner,
    incarnation,
    sequence,
  }));
}

/**
 * Anti-entropy: marks facts missing from the peer's digest as unsent, so that they are sent again.
 */
export function considerDigest(replica: Replica, peer: Peer, digest: readonly DigestEntry[]): void {
  const has = new Map(digest.map(entry => [entry.owner, entry]));
  for (const { fact } of replica.facts.values()) {
    if (isNewer(fact, has.get(fact.owner))) peer.told.delete(fact.owner);
    else peer.told.set(fact.owner, fact);
  }
}
