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
  /** A `noop` has no payload. It starts a term, or tests whether an idle leader can commit. */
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
  /** Whether the member counts toward quorums now. */
  readonly isVoter: boolean;
  /**
   * Whether the member is configured with `"voter": false`; absent means false. The leader demotes
   * such a member if it still votes, and never promotes it. Any other member without a vote is a
   * learner, which is promoted once it has caught up.
   */
  readonly staysNonVoter?: boolean;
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

/** How much disk space a server has left for writes. */
export type DiskRoom = {
  /** The space that ordinary writes may still use; 0 if the disk is full. */
  readonly roomBytes: number;
  /** Whether the space reserved for deletions and revocations is nearly used up. */
  readonly isReserveLow: boolean;
};

/** A leader's heartbeat number within its term. Only that leader increments it. */
export type Round = { readonly term: Term; readonly round: number };

/**
 * The state that one server, `owner`, gossips about itself. Votes and acknowledgements are counted
 * only from facts.
 *
 * 1. A server writes only its own fact. Any other server may relay it, unchanged (safety rule 1).
 * 2. `term`, `vote` and `durable` are on the server's disk before the fact is sent.
 * 3. Incarnation and sequence uniquely identify and totally order one server's facts.
 * 4. A fact may be stale, and the log it describes may have been truncated since. The term, the
 * vote within a term and, within one boot, the commit position never go back.
 */
export type Fact = {
  /** The ID of the server that this state describes. */
  readonly owner: NodeId;
  readonly directoryId: DirectoryId;
  /** Identifies a boot of the server. It increases at each start and is persisted before use. */
  readonly incarnation: number;
  /** The version of this gossiped state. It increases with each update and resets on restart. */
  readonly sequence: number;

  /** The server's current term. Persisted before it is gossiped. */
  readonly term: Term;
  readonly role: Role;
  readonly leader: NodeId | undefined;
  /** The candidate that the server voted for in `term`. Persisted before it is gossiped. */
  readonly vote: NodeId | undefined;
  /** The server's pre-vote: the candidate it would vote for in `term + 1`. Not binding. */
  readonly support: NodeId | undefined;

  /** The latest leader heartbeat round that the server has seen or, as the leader, started. */
  readonly seen: Round;
  /** Milliseconds from the start of the heartbeat round `seen` until this state was published. */
  readonly seenAgeMs: number;
  /**
   * The lease duration of the leader that sent the heartbeat round `seen`. Every server that learns
   * of that round must assume that the leader holds a lease for this long.
   */
  readonly seenLeaseMs: number;

  /** The last log entry that the server has synced to disk. */
  readonly durable: Position;
  readonly last: Position;
  readonly commit: Position;
  readonly applied: LogIndex;
  readonly firstIndex: LogIndex;
  readonly logGeneration: number;

  /** The highest feature level (version of the command set) that the server supports. */
  readonly commandLevel: number;
  /** The largest state machine memory quota that the server accepts; 0 if unknown. */
  readonly memoryBudgetBytes: number;
  /** The ID of the server's membership configuration, or of the one it is waiting to join. */
  readonly configId: ConfigId;
  readonly source: NodeId | undefined;
  /** The number of hops to the root of the replication chain; 0 without a sync source. */
  readonly depth: number;
  /**
   * The sum of the round-trip times between zones along that chain. At least 1; undefined without a
   * sync source.
   */
  readonly pathMs?: number | undefined;
  /** The server's `zone` setting. */
  readonly zone?: string | undefined;
  /** Whether the server has a leader and working links to all members, so that it needs no relays. */
  readonly isFullyConnected?: boolean;
  readonly pullerCount: number;
  /**
   * In a large cluster, set if the server feeds as many followers as it should: the lowest-ranked
   * follower that may stay.
   */
  readonly cutoffPuller?: NodeId | undefined;
  readonly isDiskStalled: boolean;
  /** Set if the server's CPU or disk is too slow for the configured election timeout. */
  readonly neededTimeoutMs?: number | undefined;
  /** Whether the server's applied state is too far behind to serve requests. */
  readonly isReplaying?: boolean;
  readonly isSavingSnapshot?: boolean;
  /** The time of a sync plus the lateness of timers. At least 1; undefined in a placeholder. */
  readonly delayMs?: number | undefined;
  /** Whether that delay is clearly longer than another voter's. */
  readonly isSlow?: boolean;
  /** Whether the server is cordoned, drained or stopping. */
  readonly isDrained?: boolean;
  /** Of equally healthy voters, the one with the highest priority should lead. */
  readonly priority?: number;
  /** The owner's limits on the journal. Only those of a majority take effect. */
  readonly journalMaxBytes?: number | undefined;
  readonly journalMaxAgeMs?: number | undefined;
  /** The owner's first journal entry, or 1 if a committed state hides all entries before that. */
  readonly journalStart?: number | undefined;
  /** Set if the server is short of disk space. */
  readonly diskRoom?: DiskRoom | undefined;
  /**
   * Whether the server has lost part of its log. If so, it neither votes nor acknowledges entries.
   */
  readonly isRecovering: boolean;
  /** Set while the server is diverged: the log index at which its state differed. */
  readonly divergedAt?: number | undefined;
  /** The server's heartbeat, election and lease settings. Peers log a warning if theirs differ. */
  readonly timing: Timing;

  /** How long a leader of an older term may still hold its lease, as far as the server knows. */
  readonly olderLeaseMs: number;
  /**
   * The target of a leadership transfer. The leader sets it after releasing its lease, to make the
   * target start an election.
   */
  readonly transferee: NodeId | undefined;
  /** Set with `transferee`: why the leader transfers its leadership. */
  readonly transferReason?: string | undefined;
  /** Set by a leader: the server from which an operator has moved the leadership. */
  readonly relievedLeader?: NodeId | undefined;
  /** Set by a candidate if the previous leader released its lease to transfer leadership to it. */
  readonly isTransferee: boolean;

  /** The owner's wall clock when it published this state. Used for clock skew and retention. */
  readonly wallMs?: number | undefined;
  /** Opaque application data, as a Latin-1 string. The consensus core only relays it. */
  readonly note: string | undefined;
  /** The custom state machines that the owner has loaded, as labels separated by spaces. */
  readonly machines?: string | undefined;
  /** Like `note`, for the status of the owner's custom state machines. */
  readonly machineNote?: string | undefined;
  /** Like `note`, for the hashes of the owner's replicated state. */
  readonly hashNote?: string | undefined;

  /**
   * Set only before the server joins a cluster: the data directory ID of the peer that it has
   * agreed may bootstrap the cluster.
   */
  readonly sponsor: DirectoryId | undefined;
  /** Set only before the server joins a cluster: a hash of its configured server list. */
  readonly membersHash: string | undefined;
};

/** A server's gossiped state as sent in a message. `ageMs` excludes time spent on the network. */
export type GossipEntry = { readonly fact: Fact; readonly ageMs: number };
/** A server's gossiped state, with the estimated time on our clock at which it was published. */
export type KnownFact = { readonly fact: Fact; readonly writtenAt: MonotonicMs };
export type GossipMap = Map<NodeId, KnownFact>;

/**
 * The version of one server's gossiped state that the sender has. The receiver uses it to detect
 * and resend lost gossip.
 */
export type DigestEntry = {
  readonly owner: NodeId;
  readonly incarnation: number;
  readonly sequence: number;
};
