import type { TransferReason } from '../../common/events/transfer-reason.ts';
import type { JournalLimits } from '../../common/journal-limits.ts';
import type {
  ClusterId,
  Config,
  ConfigId,
  DirectoryId,
  Divergence,
  Fact,
  LogIndex,
  MemberChange,
  MonotonicMs,
  NodeId,
  Position,
  PullEntries,
  Round,
  Term,
  WallMs,
} from './types.ts';

/* The components of a replica's state, grouped by the feature that owns them. */

/** The state of the connection to a peer. Votes and acknowledgements are tracked separately. */
export type Peer = {
  readonly id: NodeId;
  /** For each server, the latest gossiped state that we have sent to this peer. */
  sentFacts: Map<NodeId, Fact>;
  /** For each server, the number of the message that last carried a routine update of its state. */
  readonly refreshOrder: { turn: number; readonly turns: Map<NodeId, number> };
  digestSentAt: MonotonicMs;
  /** Since when we have sent the peer periodic heartbeats; undefined if we do not. */
  probedSince: MonotonicMs | undefined;
  /** When we last sent the peer a periodic heartbeat. */
  probedAt: MonotonicMs;
  /** When the peer last failed to respond or, as our sync source, to deliver entries. */
  failedAt: MonotonicMs;
  /** Whether the peer's last message came from an ID or data directory that is not a member. */
  isOutsider: boolean;
  /** When the peer last replied to a heartbeat, which proves that the link works both ways. */
  confirmedAt: MonotonicMs;
  isReachable: boolean;
  /** Smoothed round trip time. */
  roundTripMs: number;
  /** The round trip time without queueing delays; undefined until it has been measured. */
  baseRoundTripMs: number | undefined;
  /** How many consecutive round trips took about equally long. */
  steadySampleCount: number;
  /** The last term in which we denied the peer a vote, so that each denial is logged once. */
  deniedTerm: Term;
  /**
   * Whether the peer has reported a state at least as new as the one we remember for it. Until
   * then, we send it the remembered state, so that it can detect a rollback of its data.
   */
  isRollbackChecked: boolean;
  /** Whether we have logged that the peer's timing settings differ from ours. */
  hasOtherTiming: boolean;
  readonly latency: SourceLatency;
  /** How often the peer has recently lost the leadership or failed to take it over. */
  leaderFailures?: { readonly count: number; readonly lastAt: MonotonicMs };
};

/** The state of bounded gossip in a large cluster (see contacts.ts). */
export type ContactState = {
  /** When and how often we have replaced the peer that we probe besides those that we need. */
  rotatedAt: MonotonicMs;
  rotationCount: number;
  /** Since when we have lacked a sync source or recent news of the leader. */
  searchingSince: MonotonicMs | undefined;
  leaderKeepaliveAt: MonotonicMs;
  /** When we last sent the heartbeats of an interval. */
  probedAt: MonotonicMs;
  /** The term and leader after the last step, and when either last changed. */
  leaderChange: {
    readonly term: Term;
    readonly leader: NodeId | undefined;
    readonly since: MonotonicMs;
  };
};

/** A peer's measured latency as a sync source (see pull-timeout.ts). */
export type SourceLatency = {
  /** When we began waiting for entries from the peer; undefined if we are not waiting. */
  waitingSince: MonotonicMs | undefined;
  /** The recent peak time that the peer took to deliver a batch, measured at `sampledAt`. */
  latencyMs: number;
  sampledAt: MonotonicMs;
};

/** A server that pulls entries from us, and the progress of its stream. */
export type Puller = {
  readonly id: NodeId;
  readonly pullId: number;
  /** The last entry that was sent. */
  sent: Position;
  sentBytes: number;
  consumedBytes: number;
  windowBytes: number;
  /** The commit index last sent to the follower. */
  sentCommitIndex: LogIndex;
  /** Whether the follower has asked for each new commit position at once. */
  awaitsCommits: boolean;
  sentAt: MonotonicMs;
  heardAt: MonotonicMs;
  /** Whether a disk read for this follower is in progress. */
  isReading: boolean;
  /** When the follower was last sent a batch that ended with our last entry. */
  caughtUpAt: MonotonicMs;
  /** Set while new entries are held back from a paced follower. */
  heldUntil: MonotonicMs | undefined;
  /** Consecutive holds during which none of the held entries committed. */
  stalledHoldCount: number;
  /** Pacing is suspended until this time, because commits stalled while entries were held back. */
  unpacedUntil: MonotonicMs;
};

/** The stream on which this server pulls entries from its sync source. */
export type PullStream = {
  readonly source: NodeId;
  readonly pullId: number;
  /**
   * The position we asked to pull from, and our log's state when we asked. If our log has changed
   * since, a refusal from the source is ignored (safety rule 6).
   */
  readonly requestedPrev: Position;
  readonly lastAtRequest: Position;
  readonly generationAtRequest: number;
  /** Whether the source has confirmed that its log matches ours at `requestedPrev`. */
  isMatched: boolean;
  consumedBytes: number;
  /** The value of `consumedBytes` last sent to the source. */
  ackedBytes: number;
  /** The value of `awaitsCommits` last sent to the source. */
  awaitsCommits: boolean;
  requestedAt: MonotonicMs;
  /** When a request on this stream last carried padding. */
  paddedAt: MonotonicMs;
  heardAt: MonotonicMs;
  /** When this stream was opened. */
  readonly openedAt: MonotonicMs;
  /** Whether a batch was lost, so that the stream must be reopened. */
  hasGap: boolean;
  /** The replication chain: our sync source, its own source, and so on, normally to the leader. */
  path: readonly NodeId[];
  /** Since when the source has sent no entries although some peer is ahead of us. */
  stalledAt: MonotonicMs | undefined;
};

export type WaitingRead = { readonly id: number; readonly round: number };

/** State that exists only on the leader. */
export type LeaderState = {
  round: number;
  /** Start times of the heartbeat rounds since the last quorum-acknowledged one, oldest first. */
  rounds: { readonly round: number; readonly startedAt: MonotonicMs }[];
  confirmedRound: number;
  /** When the latest heartbeat round acknowledged by a quorum was started. */
  confirmedAt: MonotonicMs;
  /**
   * The shortest time in which a quorum has responded in this term, including the election. For a
   * heartbeat round, it excludes the time that is allowed for relays.
   */
  quorumDelayMs: number;
  reads: WaitingRead[];
  /** The last index and size of each uncommitted append, oldest first. */
  uncommitted: { readonly lastIndex: LogIndex; readonly bytes: number }[];
  uncommittedBytes: number;
  /** Only heartbeat rounds from this number on give the leader a lease when acknowledged. */
  leaseFromRound: number;
  /**
   * Whether the lease was released for a transfer. This lasts all term, because the transferee can
   * still win.
   */
  isLeaseReleased: boolean;
  transfer: LeadershipTransfer | undefined;
  /** Pending membership requests, oldest first. */
  memberRequests: MemberRequest[];
  /** The servers that asked to join, whether or not they have been added. */
  readonly applicants: Map<NodeId, Applicant>;
  /** The awaited members that may join whatever their memory budget. */
  readonly forcedJoiners: Set<NodeId>;
  /** The commit index at the last heartbeat. A member that reaches it counts as caught up. */
  catchUpIndex: LogIndex;
  /** The clock readings at the term's first proposal, from which entry timestamps are computed. */
  timestampOrigin: TimestampOrigin | undefined;
  /** The sum of the other live voters' last indexes. A change indicates replication progress. */
  lastIndexSum: number;
  /** Set once per stall of the replication: no periodic round starts before this time. */
  withholdsRoundsUntil: MonotonicMs | undefined;
  progressAt: MonotonicMs;
  /** The configuration version, the last log index and the time when a joining server appeared. */
  joinerSeenAt:
    | { readonly version: number; readonly index: LogIndex; readonly at: MonotonicMs }
    | undefined;
  /** The earliest time at which a leader that is being removed may attempt another transfer. */
  nextTransferAt: MonotonicMs;
  readonly handOver: HandOverState;
};

/** The leader's state for deciding whether another voter should lead (see hand-over.ts). */
export type HandOverState = {
  /** Whether an operator has chosen this leader, which suspends the priorities. */
  isRequested: boolean;
  /** The server from which an operator has moved the leadership. It gets no hand-over. */
  relievedLeader: NodeId | undefined;
  /** Only a delay that is clearly longer than this one causes a hand-over. */
  toleratedDelayMs: number;
  /** For this many more heartbeats, the leader's delay is attributed to leading. */
  trialHeartbeats: number;
  /** The voters' priorities at the last heartbeat. */
  readonly priorities: Map<NodeId, number>;
  /** Since when a voter has been better, by its ID, its incarnation and the reason. */
  qualifiedAt: Map<string, MonotonicMs>;
};

/** A transfer whose target the leader of `term` has asked to campaign. */
export type AnnouncedTransfer = TransferPlan & { readonly term: Term; readonly from: NodeId };

/** The latest leader and transfer that this server knows of (see succession.ts). */
export type SuccessionState = { lastLeader?: NodeId; announced?: AnnouncedTransfer };

/** Recent samples of this server's speed, oldest first, and their summary (see delay.ts). */
export type DelayState = {
  readonly syncsMs: number[];
  readonly latenessesMs: number[];
  sampledAt: MonotonicMs;
  gossipedMs: number;
  isSlow: boolean;
};

/** One instant on the monotonic clock, and its timestamp. */
export type TimestampOrigin = {
  readonly wallMs: WallMs;
  readonly now: MonotonicMs;
  /** The latest step that `wallMs` includes, and the first entry whose timestamp has it. */
  readonly lastStep?: { readonly index: number; readonly stepMs: number };
};

/** A pending membership request. `configId` is set once a configuration includes its changes. */
export type Applicant = Pick<Fact, 'directoryId' | 'memoryBudgetBytes'> & {
  readonly seenAt: MonotonicMs;
};

export type MemberRequest = {
  readonly id: number;
  readonly changes: readonly MemberChange[];
  readonly configId: ConfigId | undefined;
};

export type TransferPlan = {
  readonly to: NodeId;
  readonly reason: TransferReason;
  /** The server to which the target must not hand over, because an operator has relieved it. */
  readonly relievedLeader?: NodeId | undefined;
};

/** A leadership transfer in progress. */
export type LeadershipTransfer = TransferPlan & {
  /** The request ID, or undefined if the leader started the transfer itself. */
  readonly id: number | undefined;
  readonly startedAt: MonotonicMs;
  /** Whether the transferee has caught up and has been asked to campaign. */
  isAnnounced: boolean;
};

/** A freshness bound: every entry committed by local time `asOf` is at or below `upTo`. */
export type FreshnessBound = { readonly asOf: MonotonicMs; readonly upTo: Position };

/** This server's election state, as a candidate and as a voter. */
export type ElectionState = {
  /** When to start a pre-vote, unless a new leader heartbeat arrives first. */
  deadline: MonotonicMs;
  /** The number of elections we have lost by timeout since the last known leader. */
  lostCount: number;
  /** When we last became a candidate. */
  campaignedAt: MonotonicMs;
  /** When we last stepped down because replication had stalled. */
  stalledAt: MonotonicMs;
  /** The servers that have granted us their vote or pre-vote in the current campaign. */
  readonly tally: Set<NodeId>;
  /** The server that we have pre-voted for, possibly ourselves. */
  preVote: NodeId | undefined;
  preVotedAt: MonotonicMs;
  /**
   * For each server, when our pre-vote for it last expired without an election. Cleared when a
   * leader is known.
   */
  readonly preVoteFailedAt: Map<NodeId, MonotonicMs>;
};

/** Evidence that the leader is alive (see rounds.ts). */
export type LeaderEvidence = {
  /** The latest heartbeat round received from the leader, directly or through other servers. */
  seen: Round;
  /** The estimated local time at which the heartbeat round `seen` started. */
  seenAt: MonotonicMs;
  /** When the leader last refused a connection or reported that it had stepped down. */
  suspectedAt: MonotonicMs;
};

/** The leader leases that this server must honour (see leader-lease.ts). */
export type LeaseState = {
  /** When we last saw a new heartbeat from any leader. A restart counts as seeing one. */
  seenAt: MonotonicMs;
  /** The lease duration of the leader whose heartbeat we saw last. */
  seenMs: number;
  /** The persisted lease duration to honour after a restart. */
  persistedMs: number;
  /**
   * The latest time until which a leader of an earlier term may hold a lease, as far as we know.
   */
  olderEndsAt: MonotonicMs;
  /** Whether the previous leader released its lease to us or to the candidate we voted for. */
  isOlderReleased: boolean;
  /** When the longest lease reported by our voters ends. We commit nothing before then. */
  deferCommitUntil: MonotonicMs | undefined;
};

/** State for bounded-staleness reads (see bounded-staleness.ts). */
export type FreshnessState = {
  freshnessBound: FreshnessBound | undefined;
  /** The time of the last clock jump. Durations that started earlier may be underestimated. */
  clockTrustedSince: MonotonicMs;
};

/** The follower's side of replication: its sync source and pull stream. */
export type PullState = {
  stream: PullStream | undefined;
  /** The server from which the host is fetching a snapshot. Pulling is paused in the meantime. */
  fetchingFrom: NodeId | undefined;
  sourceChangedAt: MonotonicMs;
  /** Whether the source was chosen only because no leader was reachable. */
  isDetour: boolean;
  /** Since when this server has put off a download from another zone. */
  awaitsNearSourceSince: MonotonicMs | undefined;
  /** The number of streams opened since startup, used to generate pull IDs. */
  streamCount: number;
  /** Sources not to be chosen before the given time. */
  readonly deniedSources: Map<NodeId, MonotonicMs>;
  /** Our last log position at each of the last two heartbeats, oldest first. */
  lastAtHeartbeats: readonly [Position, Position];
  /** Until when this server needs commit notices without delay (see commit-waiters.ts). */
  awaitsCommitsUntil: MonotonicMs;
};

/** A pull request from a follower that is slightly ahead of us. It waits for us to catch up. */
export type DeferredPull = { readonly request: PullEntries; readonly expiresAt: MonotonicMs };

/** How slow this server and its peers are (see local-health.ts and adaptive-timeout.ts). */
export type HealthState = {
  /** How much longer than the configured election timeout this server needs for lack of CPU. */
  overloadMs: number;
  /** The election timeout that the fastest majority of the voters needs. */
  majorityTimeoutMs: number;
};

/** Whether the applied state is far behind (see replay.ts). */
export type ReplayState = {
  isReplaying: boolean;
  /** The index to apply next, and since when it has been known. Undefined without a leader. */
  target: { readonly index: LogIndex; readonly setAt: MonotonicMs } | undefined;
};

/** An append that is not durable yet. */
export type PendingWrite = {
  readonly lastIndex: LogIndex;
  readonly bytes: number;
  /** A pause of the process moves this time. */
  appendedAt: MonotonicMs;
  /** How long the other voters took to commit it without us, if they have. */
  committedAfterMs?: number;
  /** It stays set if the timeout grows later. */
  isOverdue?: boolean;
};

/** Tracks log writes to measure the disk (see disk-health.ts). */
export type DiskState = {
  /** Oldest first. */
  unpersisted: PendingWrite[];
  isStalled: boolean;
  /** Whether `syncMs` is too old to delay a failover. The next write measures the disk again. */
  isIdle: boolean;
  /** How long syncs currently take; 0 if unknown. */
  syncMs: number;
  /** The duration and the end of the latest sync. */
  lastSyncMs: number;
  syncedAt: MonotonicMs;
  /** The log generation of the latest completed write. Earlier removals are durable. */
  persistedGeneration: number;
  /** Whether the last pulled entries were discarded for lack of space. */
  isOutOfRoom: boolean;
  /** The space for remedies on a full disk. */
  reserveBytes: number;
  /** How much of it a backlog of committed entries has taken. */
  overdraftBytes: number;
};

/** State for detecting and recovering from log loss (see log-loss.ts). */
export type RecoveryState = {
  /**
   * Whether part of the log was lost. The server then neither votes nor acknowledges. Persisted.
   */
  isRecovering: boolean;
  /**
   * The position that must be durable for recovery to end. Undefined until a leader provides it.
   */
  target: Position | undefined;
  /**
   * The most recent truncation: the first removed index and the highest removed term. Persisted.
   */
  removedFrom: Position | undefined;
  /** The commit position most recently saved to disk. */
  savedCommit: Position;
  commitSavedAt: MonotonicMs;
  isMajorityLossReported: boolean;
  /** Set while the state is known to differ from the majority's (see divergence.ts). Persisted. */
  divergence: Divergence | undefined;
};

/** Bookkeeping for publishing this server's own state by gossip (see gossip.ts). */
export type OwnGossipState = {
  /** How many versions of its state this server has gossiped since startup. */
  sequence: number;
  /** Forces the next message to carry a new version of our state, even if nothing has changed. */
  mustRepublish: boolean;
  /** Opaque application data to include in this server's gossip. */
  note: string | undefined;
  /** Like `note`, for the hashes of this server's replicated state. */
  hashNote?: string;
  zone?: string | undefined;
  diskRoom?: Fact['diskRoom'];
  isSavingSnapshot?: boolean;
  journalLimits?: JournalLimits;
  journalStart?: Fact['journalStart'];
  /** The wall clock minus the monotonic clock, as of the host's latest reading. */
  wallOffsetMs?: number;
  /** The host's latest report about its custom state machines, if it has any. */
  machines?: {
    readonly loaded: string;
    readonly required: readonly string[];
    readonly note: string;
  };
};

/** State used only while the server is waiting to bootstrap or join a cluster. */
export type JoinState = {
  /** The data directory ID of the server that we have agreed may bootstrap the cluster. */
  sponsor: DirectoryId | undefined;
  /**
   * The newest configuration that lists this server as waiting to join, or that removed it. The
   * server may join only a newer configuration.
   */
  pendingConfigId: ConfigId;
  /**
   * The cluster that we are joining or were removed from. Messages from other clusters are dropped.
   */
  pendingClusterId: ClusterId | undefined;
  isMismatchReported: boolean;
  isWaitingReported: boolean;
  reportedMissing: string;
};

/** The progress of this server's removal from the cluster (see removal.ts). */
export type RemovalState = {
  /**
   * `awaited`: the configuration excludes this server, but the cluster may still need it. `done`: a
   * majority has confirmed the removal, so the server can stop.
   */
  state: 'none' | 'awaited' | 'done';
  /**
   * The configuration that removed this server before its restart. It lists the peers to contact.
   */
  readonly leftConfig: Config | undefined;
};
