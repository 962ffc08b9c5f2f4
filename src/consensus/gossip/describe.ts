import type { Replica } from '../state/replica.ts';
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
