import type {
  ClusterId,
  DirectoryId,
  LogIndex,
  MonotonicMs,
  NodeId,
  Position,
  Term,
  Timing,
  WallMs,
} from '../../common/types.ts';

/* Data that servers exchange: log entries, configurations and gossip facts. */

/** One record of the replicated log. */
export type Entry = {
  readonly index: LogIndex;
  readonly term: Term;
  /** The leader's timestamp in Unix milliseconds; 0 in a `noop`. Not comparable across terms. */
  readonly wallMs: WallMs;
  /** A `noop` is a new leader's first entry and has no payload. */
  readonly kind: 'noop' | 'command';
  /** The encoded command. The consensus core never parses it. */
  readonly payload: Uint8Array;
};

/** Orders configurations: by the term of the leader that created them, then by version. */
export type ConfigId = { readonly term: Term; readonly version: number };
export type Member = {
  readonly id: NodeId;
  /** The member's `host:port`. Used by the transport; the consensus core only distributes it. */
  readonly address: string;
  /** Whether the address was changed at runtime, so that configuration files may be out of date. */
  readonly hasMoved: boolean;
  /** The ID of the member's data directory. Undefined until an added server first appears. */
  readonly directoryId: DirectoryId | undefined;
  /** Whether the member counts toward quorums. A non-voter is a learner that is catching up. */
  readonly isVoter: boolean;
  /** Whether the member will be removed as soon as that is safe. */
  readonly isLeaving: boolean;
};
/** A cluster's membership configuration. */
export type Config = {
  /** Undefined in data written before version 0.2, until the next leader assigns an ID. */
  readonly clusterId: ClusterId | undefined;
  readonly id: ConfigId;
  readonly members: readonly Member[];
};

export type Role =
  /** Not in a cluster yet. The server waits for bootstrap or to be added. */
  | 'fresh'
  | 'follower'
  /** Running a pre-vote. The server has not incremented its term yet. */
  | 'preCandidate'
  | 'candidate'
  | 'leader';

/** A leader's heartbeat number within its term. Only that leader increments it. */
export type Round = { readonly term: Term; readonly round: number };

/**
 * A server's gossiped statement of its own state. Votes and acknowledgements are counted only from
 * facts.
 *
 * 1. Only the owner writes a fact. Any server may relay it, unchanged (rule 1).
 * 2. `term`, `vote` and `durable` are on the owner's disk before the fact is sent.
 * 3. Incarnation and sequence uniquely identify and totally order one owner's facts.
 * 4. A fact may be stale, and the log it describes may have been truncated since. The term, the
 * vote within a term and, within one boot, the commit position never go back.
 */
export type Fact = {
  readonly owner: NodeId;
  readonly directoryId: DirectoryId;
  /** Increases each time the owner starts. Persisted before the first fact of that boot is sent. */
  readonly incarnation: number;
  /** The number of this fact within its incarnation. */
  readonly sequence: number;

  /** The owner's current term. Persisted before the fact is sent. */
  readonly term: Term;
  readonly role: Role;
  readonly leader: NodeId | undefined;
  /** The candidate that the owner voted for in `term`. Persisted before the fact is sent. */
  readonly vote: NodeId | undefined;
  /** The owner's pre-vote: the server it would vote for in `term + 1`. Not binding. */
  readonly support: NodeId | undefined;

  /** The newest leader round that the owner has seen or, as the leader, started. */
  readonly seen: Round;
  /** The age of the round `seen` when this fact was written, summed over all relays. */
  readonly seenAgeMs: number;
  /**
   * The lease duration configured on the leader of the round `seen`. Every server that sees the
   * round must honour it.
   */
  readonly seenLeaseMs: number;

  /** The last entry that the owner has synced to disk. */
  readonly durable: Position;
  readonly last: Position;
  readonly commit: Position;
  readonly applied: LogIndex;
  readonly firstIndex: LogIndex;
  readonly logGeneration: number;

  /** The highest feature level that the owner supports. */
  readonly commandLevel: number;
  /** The largest memory quota that the owner accepts; 0 if unknown. */
  readonly memoryBudgetBytes: number;
  /**
   * The ID of the owner's configuration. For a fresh server, the configuration it is waiting to
   * join.
   */
  readonly configId: ConfigId;
  readonly source: NodeId | undefined;
  /** The number of hops to the root of the replication chain; 0 without a sync source. */
  readonly depth: number;
  readonly pullerCount: number;
  readonly isDiskStalled: boolean;
  /**
   * Whether the owner has lost part of its log. If so, it neither votes nor acknowledges entries.
   */
  readonly isRecovering: boolean;
  /** The owner's timing settings, used to warn operators about mismatches. */
  readonly timing: Timing;

  /** How long a leader of an older term may still hold its lease, as far as the owner knows. */
  readonly olderLeaseMs: number;
  /**
   * Set by a leader that has released its lease for a transfer: the server that should campaign.
   */
  readonly transferee: NodeId | undefined;
  /** Set by a candidate if the previous leader released its lease to transfer leadership to it. */
  readonly isTransferee: boolean;

  /** Opaque data from the owner's host, as a Latin-1 string. The consensus core only relays it. */
  readonly note: string | undefined;

  /**
   * Set only by a fresh server: the data directory of the bootstrap server that it has accepted.
   */
  readonly sponsor: DirectoryId | undefined;
  /** Set only by a fresh server: a hash of the server list in its configuration file. */
  readonly membersHash: string | undefined;
};

/** A fact in a message, with the total time it has spent on its owner and on relays. */
export type GossipEntry = { readonly fact: Fact; readonly ageMs: number };
/** A fact in the gossip map, with the estimated local time at which its owner wrote it. */
export type KnownFact = { readonly fact: Fact; readonly writtenAt: MonotonicMs };
export type GossipMap = Map<NodeId, KnownFact>;

/**
 * Identifies the newest fact that the sender has from one owner, so that lost gossip can be resent.
 */
export type DigestEntry = {
  readonly owner: NodeId;
  readonly incarnation: number;
  readonly sequence: number;
};
