import type { SourceReason } from '../../common/events/cluster-event.ts';
import { getChoiceReason } from '../replication/sync-source.ts';
import { isLinkUp, type Replica, usesTree } from '../state/replica.ts';
import type {
  Config,
  GossipEntry,
  MonotonicMs,
  NodeId,
  Position,
  Role,
  Term,
} from '../state/types.ts';
import { buildOwnFact, toGossipEntry } from './gossip.ts';
import { isUnresponsive } from './heartbeat.ts';

/** A replica's status for operators, including the gossiped state of every known server. */
export type ReplicaDescription = {
  readonly role: Role;
  readonly term: Term;
  readonly leader: NodeId | undefined;
  readonly config: Config | undefined;
  readonly commit: Position;
  /** The latest gossiped state of each known server, starting with this one. */
  readonly facts: readonly GossipEntry[];
};

/** Returns the replica's status, using its current state rather than the state it last gossiped. */
export function describeReplica(replica: Replica, now: MonotonicMs): ReplicaDescription {
  const peerFacts = [...replica.facts.values()].filter(
    ({ fact }) => fact.owner !== replica.identity.id,
  );
  const facts = [{ fact: buildOwnFact(replica, now), writtenAt: now }, ...peerFacts];
  return {
    role: replica.role,
    term: replica.term,
    leader: replica.leader,
    config: replica.config,
    commit: replica.commit,
    facts: facts.map(knownFact => toGossipEntry(knownFact, now)),
  };
}

export type LinkDescriptions = {
  /** Why the replica pulls from its sync source. Undefined if it has none. */
  readonly syncReason: SourceReason | undefined;
  /** One element for each other server whose state this one has received. */
  readonly links: readonly {
    readonly peer: NodeId;
    readonly factAgeMs: number;
    /** Whether this server sends the peer heartbeats. If not, `isUp` says nothing. */
    readonly isProbed: boolean;
    /** False if the peer's state arrives only through other servers, or not at all. */
    readonly isUp: boolean;
    readonly roundTripMs: number;
  }[];
};

/** A link that has only just become a contact has no result yet. */
function isLinkProbed(replica: Replica, id: NodeId, now: MonotonicMs): boolean {
  const peer = replica.peers.get(id);
  if (!usesTree(replica) || peer === undefined) return true;
  if (peer.probedSince === undefined) return false;
  return isLinkUp(replica, id, now) || isUnresponsive(replica, peer, now);
}

export function describeLinks(replica: Replica, now: MonotonicMs): LinkDescriptions {
  const source = replica.pulling.stream?.source;
  const sourceFact = source && replica.facts.get(source)?.fact;
  const peerFacts = describeReplica(replica, now).facts.slice(1);
  return {
    syncReason: sourceFact ? getChoiceReason(replica, sourceFact, now) : undefined,
    links: peerFacts.map(({ fact: { owner }, ageMs }) => ({
      peer: owner,
      factAgeMs: ageMs,
      isProbed: isLinkProbed(replica, owner, now),
      isUp: isLinkUp(replica, owner, now),
      roundTripMs: replica.peers.get(owner)?.roundTripMs ?? 0,
    })),
  };
}
