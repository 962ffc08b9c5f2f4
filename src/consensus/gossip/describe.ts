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

/** A replica's status for operators, including every known fact and its age. */
export type ReplicaDescription = {
  readonly role: Role;
  readonly term: Term;
  readonly leader: NodeId | undefined;
  readonly config: Config | undefined;
  readonly commit: Position;
  /** All known facts, starting with this server's own. */
  readonly facts: readonly GossipEntry[];
};

/** Returns the replica's status. Rebuilds our own fact, because the published one may be stale. */
export function describe(replica: Replica, now: MonotonicMs): ReplicaDescription {
  const others = [...replica.facts.values()].filter(
    ({ fact }) => fact.owner !== replica.identity.id,
  );
  const facts = [{ fact: buildOwnFact(replica, now), writtenAt: now }, ...others];
  return {
    role: replica.role,
    term: replica.term,
    leader: replica.leader,
    config: replica.config,
    commit: replica.commit,
    facts: facts.map(known => toGossipEntry(known, now)),
  };
}
