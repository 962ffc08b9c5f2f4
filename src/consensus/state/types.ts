/* Re-exports the types that callers of the consensus core need. */

export type {
  ClusterId,
  DirectoryId,
  LogIndex,
  MemberChange,
  MonotonicMs,
  NodeId,
  Position,
  Term,
  Timing,
  WallMs,
} from '../../common/types.ts';
export type { Effect, RefusalReason, RefusedRequest, RequestResult } from './effects.ts';
export type { Event, Proposal } from './events.ts';
export type {
  Config,
  ConfigId,
  DigestEntry,
  DiskRoom,
  Entry,
  Fact,
  GossipEntry,
  GossipMap,
  KnownFact,
  Member,
  Role,
  Round,
} from './facts.ts';
export type { Identity, Limits, ListedServer, Timings } from './identity.ts';
export type {
  Envelope,
  Heartbeat,
  HeartbeatReply,
  Message,
  MessageBody,
  PullBatch,
  PullEntries,
  PullRefused,
  PullRefusedReason,
  RequestVote,
  RequestVoteReply,
  UpdatePosition,
  UpdatePositionReply,
} from './messages.ts';
export type {
  Divergence,
  KnownBoot,
  PersistentState,
  ReplicaMetadata,
} from './persistent-state.ts';
