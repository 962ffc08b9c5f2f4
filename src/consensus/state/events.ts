import type { TransferReason } from '../../common/events/transfer-reason.ts';
import type { JournalLimits } from '../../common/journal-limits.ts';
import type { LogIndex, MemberChange, NodeId, Position, WallMs } from '../../common/types.ts';
import type { DiskRoom, Entry } from './facts.ts';
import type { Message } from './messages.ts';
import type { Divergence } from './persistent-state.ts';

/** A command to append to the log. The host chooses `id` to match the response. */
export type Proposal = { readonly id: number; readonly payload: Uint8Array };

/** The host's knowledge of how well this server would lead. */
export type Fitness = {
  readonly priority: number;
  /** Whether the server is cordoned, drained or stopping. */
  readonly isDrained: boolean;
  /** Whether the process uses too little CPU time for its own work to explain late timers. */
  readonly usesLittleCpu: boolean;
};

/** An input to `step`. Events are the only way to change a replica's state. */
export type Event =
  | { readonly type: 'message'; readonly message: Message }
  /** The time returned by `nextDeadline(replica)` may have passed. */
  | { readonly type: 'tick' }
  | {
      readonly type: 'propose';
      readonly proposals: readonly Proposal[];
      readonly wallMs: WallMs;
      /** Moves the timestamps of these and all later entries by this much, unless refused. */
      readonly stepMs?: number | undefined;
    }
  /** Leaves a period that has just ended out of the leader's later timestamps. */
  | { readonly type: 'pauseTimestamps'; readonly durationMs: number }
  /** Requests a ReadIndex: the index to apply before serving a linearizable read. */
  | { readonly type: 'read'; readonly id: number }
  /** The first request on this server began to wait for commits, or the last one ended. */
  | { readonly type: 'commitWaiters'; readonly hasWaiters: boolean }
  /** Transfers leadership to the voter `to`, or to the highest-ranked voter if it is undefined. */
  | {
      readonly type: 'transferLeadership';
      readonly id: number;
      readonly to: NodeId | undefined;
      /** Defaults to `requested`. */
      readonly reason?: TransferReason | undefined;
    }
  | { readonly type: 'fitness'; readonly change: Partial<Fitness> }
  | {
      readonly type: 'changeMembers';
      readonly id: number;
      readonly changes: readonly MemberChange[];
    }
  /** The machine was suspended or its clock jumped, so running time measurements are unreliable. */
  | { readonly type: 'clockJumped' }
  /** A reading of the wall clock, which the server then includes in its gossip. */
  | { readonly type: 'wallClock'; readonly wallMs: WallMs }
  /** The log is on disk up to `index`. `logGeneration` reveals whether it was truncated since. */
  | { readonly type: 'persisted'; readonly logGeneration: number; readonly index: LogIndex }
  /**
   * The log is applied up to `index`. `commandLevel` is the cluster's feature level at that index,
   * and `stateBytes` the memory budget that a server needs to join.
   */
  | {
      readonly type: 'applied';
      readonly index: LogIndex;
      readonly commandLevel: number;
      readonly stateBytes?: number;
    }
  /** A write of the metadata has blocked the process for this long. */
  | { readonly type: 'metadataWritten'; readonly durationMs: number }
  /** The host has started or finished a snapshot. */
  | { readonly type: 'savingSnapshot'; readonly isSaving: boolean }
  | { readonly type: 'journalLimits'; readonly limits: JournalLimits }
  | { readonly type: 'journalStart'; readonly seq: number | undefined }
  /** The result of `readEntries`. Empty if the log changed during the read. */
  | {
      readonly type: 'entriesRead';
      readonly puller: NodeId;
      readonly pullId: number;
      readonly entries: readonly Entry[];
    }
  /** The log on disk was compacted up to and including `baseIndex`. */
  | { readonly type: 'compacted'; readonly baseIndex: LogIndex }
  /**
   * The result of `fetchSnapshot`: the position of the now durable snapshot, or undefined on
   * failure.
   */
  | {
      readonly type: 'snapshotFetched';
      readonly position: Position | undefined;
      readonly isRepair?: boolean;
    }
  /** The host has found that this server's state differs from the majority's. */
  | { readonly type: 'diverged'; readonly divergence: Divergence }
  /** Replaces the state and the log of this diverged server with a snapshot of `source`. */
  | { readonly type: 'repair'; readonly source: NodeId }
  /** The replaced state equals the majority's at `index`. */
  | { readonly type: 'repaired'; readonly index: number }
  /** Sets the gossip about this server's disk space. Undefined means that it has plenty. */
  | {
      readonly type: 'diskMeasured';
      readonly room: DiskRoom | undefined;
      readonly reserveBytes?: number;
    }
  /** Fetches the snapshot of `source` in place of log entries for which the disk has no room. */
  | { readonly type: 'skipToSnapshot'; readonly source: NodeId }
  /** A peer has named a committed position outside its gossip. */
  | { readonly type: 'commitLearned'; readonly position: Position }
  | { readonly type: 'zone'; readonly zone: string | undefined }
  /** Sets opaque application data to include in this server's gossip. */
  | { readonly type: 'note'; readonly note: string | undefined }
  /** Like `note`, for the hashes of this server's replicated state. */
  | { readonly type: 'hashNote'; readonly note: string }
  /**
   * Sets the gossip about this server's custom state machines. A server can join only if it has
   * loaded all `required` labels.
   */
  | {
      readonly type: 'machines';
      readonly loaded: string;
      readonly required: readonly string[];
      readonly note: string;
    }
  /** Sends the peer one heartbeat, even if it is not among the peers that get regular ones. */
  | { readonly type: 'probe'; readonly peer: NodeId }
  /** A connection to the peer was established. Earlier messages may have been lost. */
  | { readonly type: 'connected'; readonly peer: NodeId }
  /**
   * The connection to the peer closed and a new one was refused. Never raised for a peer that is
   * only slow or partitioned.
   */
  | { readonly type: 'connectionRefused'; readonly peer: NodeId };
