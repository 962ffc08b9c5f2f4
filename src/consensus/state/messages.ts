import type { ClusterId, DirectoryId, NodeId, Position, Term } from '../../common/types.ts';
import type { Config, DigestEntry, Entry, GossipEntry } from './facts.ts';

/* Messages between servers. */

/** The header and gossip that every request and reply carries. It is processed before the body. */
export type Envelope = {
  /** Undefined when the sender belongs to no cluster yet. */
  readonly clusterId: ClusterId | undefined;
  /** Compared only if the sender or the receiver has no cluster ID. */
  readonly clusterName: string;
  readonly from: NodeId;
  readonly fromDirectoryId: DirectoryId;
  readonly to: NodeId;
  readonly term: Term;
  /** Gossip: the sender's own state, then other servers' states not yet sent to the receiver. */
  readonly facts: readonly GossipEntry[];
  /**
   * Present on heartbeats: the version of each server's gossip that the sender has, for
   * anti-entropy.
   */
  readonly digest: readonly DigestEntry[] | undefined;
  /** Present when the receiver's configuration is older than the sender's. */
  readonly config: Config | undefined;
};

export type Heartbeat = { readonly type: 'heartbeat'; readonly probeMs: number };
export type HeartbeatReply = {
  readonly type: 'heartbeatReply';
  readonly probeMs: number;
  /**
   * The age of the commit position `upTo`: it covers every entry that was committed at least this
   * many milliseconds before the reply.
   */
  readonly staleMs: number | undefined;
  readonly upTo: Position;
};
/**
 * Requests a vote. The candidate's role, term and last log position are in the gossip that
 * accompanies every message, so the body needs no fields.
 */
export type RequestVote = { readonly type: 'requestVote' };
/** The reply to RequestVote. The vote itself is in the gossip that accompanies every message. */
export type RequestVoteReply = { readonly type: 'requestVoteReply' };
export type PullEntries = {
  readonly type: 'pullEntries';
  /**
   * Identifies the stream. The requester increases it for each new stream and drops replies to
   * older ones.
   */
  readonly pullId: number;
  /** The entry after which a new stream starts; on an open stream, the requester's last entry. */
  readonly prev: Position;
  /**
   * The requester's log truncation counter. A refusal echoes it, so that the requester can ignore
   * refusals that predate a truncation (safety rule 6).
   */
  readonly logGeneration: number;
  /**
   * Total bytes received on this stream. It is cumulative, so lost or duplicate requests are
   * harmless.
   */
  readonly consumedBytes: number;
  /** The maximum bytes that the source may have in flight. */
  readonly windowBytes: number;
  /** Whether the source should send each new commit position at once. Absent means false. */
  readonly awaitsCommits?: boolean;
  /** Whether the request fills more than a packet, so that it arrives only if a large write would. */
  readonly isPadded?: boolean;
};
/**
 * A batch of entries from a sync source.
 *
 * 1. The entries follow `prev` without a gap, and their terms never decrease.
 * 2. `prev` and the entries were in the source's log when it sent them.
 * 3. They need not be durable there, or committed (safety rule 8).
 * 4. A batch can be lost, duplicated or delayed. `pullId` identifies its stream.
 */
export type PullBatch = {
  readonly type: 'pullBatch';
  readonly pullId: number;
  /** The position just before `entries`, for the log-matching check (safety rule 4). */
  readonly prev: Position;
  readonly entries: readonly Entry[];
  readonly sourceLast: Position;
  /** The replication chain from the source up to its root, for cycle detection. */
  readonly path: readonly NodeId[];
};
export type PullRefusedReason =
  /** The source's log does not contain `prev`. */
  | 'diverged'
  /** The source has compacted the requested entries. */
  | 'tooOld'
  /** The sync source has not joined a cluster, or does not know the requester as a member. */
  | 'notServing'
  /** The source has truncated entries that it already sent on this stream. */
  | 'truncated';
export type PullRefused = {
  readonly type: 'pullRefused';
  readonly pullId: number;
  /**
   * Echoed from the request, so that the requester can ignore the refusal if its log has changed
   * (safety rule 6).
   */
  readonly prev: Position;
  readonly logGeneration: number;
  readonly reason: PullRefusedReason;
  readonly sourceLast: Position;
  /** For `diverged`: the source's last entry at which the two logs may match. */
  readonly hint: Position;
};
export type UpdatePosition = {
  readonly type: 'updatePosition';
  /** Whether the receiver should skip the reply. Slow servers ask for one. */
  readonly isOneWay: boolean;
};
export type UpdatePositionReply = { readonly type: 'updatePositionReply' };

export type MessageBody =
  | Heartbeat
  | HeartbeatReply
  | RequestVote
  | RequestVoteReply
  | PullEntries
  | PullBatch
  | PullRefused
  | UpdatePosition
  | UpdatePositionReply;
export type Message = { readonly envelope: Envelope; readonly body: MessageBody };

/** The messages on a connection that their sender has dialled. A reply uses that of its request. */
export type PeerRequest = Heartbeat | RequestVote | PullEntries | UpdatePosition;

export const isRequest = (body: MessageBody): body is PeerRequest =>
  body.type === 'heartbeat' ||
  body.type === 'requestVote' ||
  body.type === 'pullEntries' ||
  body.type === 'updatePosition';
