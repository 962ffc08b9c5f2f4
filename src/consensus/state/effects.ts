import type { ClusterEvent } from '../../common/events/cluster-event.ts';
import type { LogIndex, NodeId, Position, Term } from '../../common/types.ts';
import type { Config, Entry } from './facts.ts';
import type { Message } from './messages.ts';
import type { ReplicaMetadata } from './persistent-state.ts';

/**
 * An action that the consensus core asks the host to perform.
 *
 * 1. The host runs effects in order, within a step and across steps.
 * 2. Messages come last in a step, so the state they reveal is already durable.
 * 3. If a durable write fails, the process exits without running later effects.
 * 4. A crash can happen between any two effects. The replica is then rebuilt from disk.
 * 5. Every request ID gets exactly one response, unless the process exits first.
 */
export type Effect =
  /** Persists the term and vote synchronously. A failure stops the process. */
  | { readonly type: 'persistVote'; readonly term: Term; readonly vote: NodeId | undefined }
  /** Persists the configuration synchronously. A failure stops the process. */
  | { readonly type: 'persistConfig'; readonly config: Config }
  /** Persists the given metadata fields synchronously. A failure stops the process. */
  | { readonly type: 'remember'; readonly what: Partial<ReplicaMetadata> }
  /**
   * Appends entries. They are readable immediately; a `persisted` event follows once they are
   * durable.
   */
  | {
      readonly type: 'append';
      readonly entries: readonly Entry[];
      readonly logGeneration: number;
    }
  /** Removes the entries from `fromIndex` on. Takes effect before any later append. */
  | {
      readonly type: 'truncate';
      readonly fromIndex: LogIndex;
      /** The log's new generation number, which increases with every truncation. */
      readonly logGeneration: number;
    }
  | { readonly type: 'send'; readonly message: Message }
  /** Reads entries from disk to send to a follower. The host responds with `entriesRead`. */
  | {
      readonly type: 'readEntries';
      readonly puller: NodeId;
      readonly pullId: number;
      readonly fromIndex: LogIndex;
      readonly throughIndex: LogIndex;
      readonly maxBytes: number;
    }
  /**
   * Fetches the source's newest snapshot. The host responds with `snapshotFetched`. A repair sets
   * `replacesThrough`, the log index that the snapshot must cover.
   */
  | { readonly type: 'fetchSnapshot'; readonly source: NodeId; readonly replacesThrough?: LogIndex }
  /** Deletes what the trims on `source` hide, because the disk has no room for more entries. */
  | { readonly type: 'reclaimSpace'; readonly source: NodeId }
  /**
   * Discards all entries and restarts the log after `base`. Takes effect before any later append.
   */
  | { readonly type: 'resetLog'; readonly base: Position; readonly logGeneration: number }
  /** Loads the fetched snapshot into the state machine. The host responds with `applied`. */
  | { readonly type: 'loadSnapshot'; readonly position: Position }
  /** Applies the entries up to `upTo`, which are committed and locally durable. */
  | { readonly type: 'apply'; readonly upTo: LogIndex }
  | { readonly type: 'answered'; readonly id: number; readonly result: RequestResult }
  /** This server was removed or replaced and is no longer needed. The host must stop it. */
  | { readonly type: 'removed' }
  /** This server has become the leader. */
  | { readonly type: 'elected' }
  /** This server has stepped down. The outcome of its unacknowledged proposals is unknown. */
  | { readonly type: 'deposed'; readonly leader: NodeId | undefined }
  | { readonly type: 'tell'; readonly event: ClusterEvent }
  /** Stops the server immediately and shows the reason to the operator. */
  | { readonly type: 'halt'; readonly reason: string };

/** The response to an event that has a request ID. Each request gets exactly one. */
export type RequestResult =
  /**
   * Response to `propose`: the entry was appended at this position. It may still fail to commit.
   */
  | { readonly type: 'appended'; readonly position: Position }
  /** Response to `read`: the read can be served once the log is applied up to `index`. */
  | { readonly type: 'readable'; readonly index: LogIndex }
  /** Response to `transferLeadership`: this server has stepped down in favour of the transferee. */
  | { readonly type: 'transferred' }
  /**
   * Response to `changeMembers`: a majority has the change, so every later leader will have it. The
   * remaining steps run in the background.
   */
  | { readonly type: 'membersAccepted' }
  | RefusedRequest;

export type RefusedRequest =
  | {
      readonly type: 'refused';
      readonly reason: RefusalReason;
      readonly leader: NodeId | undefined;
    }
  /** The leader cannot carry out the request. `problem` is the message for the client. */
  | {
      readonly type: 'refused';
      readonly reason: 'noTransfer' | 'unsafeChange';
      readonly problem: string;
    };

export type RefusalReason =
  /** This server is not the leader. The request had no effect. */
  | 'notLeader'
  /** This server stepped down while the request was pending. The outcome is unknown. */
  | 'deposed'
  /**
   * A leadership transfer is in progress. Nothing was appended; the client can retry immediately.
   */
  | 'transferring'
  /** Backpressure: too many bytes are uncommitted. Nothing was appended. */
  | 'overloaded';
