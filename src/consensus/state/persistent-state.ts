import type { DirectoryId, LogIndex, NodeId, Position, Term } from '../../common/types.ts';
import type { Config, Entry } from './facts.ts';

/** A member's latest known boot, used to detect a rollback of its data directory. */
export type KnownBoot = {
  readonly id: NodeId;
  readonly directoryId: DirectoryId;
  readonly incarnation: number;
};

/** Records that a server's state differed from the majority's at the log index `index`. */
export type Divergence = {
  readonly index: number;
  /** The voters that shared the majority's state. */
  readonly agreeing: readonly NodeId[];
};

/** State that is persisted in addition to the term, vote, configuration and log. */
export type ReplicaMetadata = {
  /**
   * How long a leader's lease may still last because of heartbeats that this server acknowledged.
   * After a restart, the server assumes a lease of this length. Undefined in older data
   * directories.
   */
  readonly leaseOwedMs: number | undefined;
  /** Whether this server was removed and has confirmed that the cluster no longer needs it. */
  readonly isDeparted: boolean;
  /** Whether this server lost part of its log and has not yet caught up with a leader. */
  readonly isRecovering: boolean;
  /**
   * Whether this data directory was found to be rolled back. If so, it must never be used again.
   */
  readonly isOutdated: boolean;
  /** The newest known incarnations of the other members, for rollback detection. */
  readonly knownBoots: readonly KnownBoot[];
  /**
   * A lower bound on the commit position. Entries up to it are durable here and never truncated.
   */
  readonly committed: Position | undefined;
  /** The most recent truncation: the first removed index and the highest removed term. */
  readonly removedFrom: Position | undefined;
  /** Set from the detection of a divergence until its repair has been verified. */
  readonly divergence?: Divergence | undefined;
};

/** The state that a server loads from disk at startup. */
export type PersistentState = {
  readonly term: Term;
  readonly vote: NodeId | undefined;
  readonly config: Config | undefined;
  readonly metadata: ReplicaMetadata;
  /** The committed log position that the state machine has already applied. */
  readonly applied: Position;
  readonly log: {
    /** The position just before the first entry. Entries up to it exist only in the snapshot. */
    readonly base: Position;
    /** The first index of each term in the log, in order. */
    readonly runs: readonly { readonly term: Term; readonly firstIndex: LogIndex }[];
    readonly lastIndex: LogIndex;
    /** The newest entries, ending at `lastIndex`, to cache in memory. */
    readonly tail: readonly Entry[];
  };
};
