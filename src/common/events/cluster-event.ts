import type {
  ClusterId,
  LogIndex,
  MemberChange,
  NodeId,
  Position,
  Term,
  Timing,
} from '../types.ts';
import type { TransferReason } from './transfer-reason.ts';

export type ElectionLostReason =
  'anotherLeader' | 'newerTerm' | 'newerConfig' | 'noMajority' | 'recovering' | 'diverged';
export type StepDownReason =
  'newerTerm' | 'noQuorum' | 'fruitless' | 'transferred' | 'recovering' | 'diverged';
export type SourceReason =
  | 'leader'
  | 'leaderUnreachable'
  | 'noLeader'
  | 'sourceSilent'
  | 'sourceBehind'
  | 'cycle'
  | 'removed'
  | 'logCut'
  | 'closer'
  /** Servers nearer to the leader already feed as many followers as they should. */
  | 'fanOut';

/** Events that a server emits for its log. */
export type ClusterEvent =
  | { readonly type: 'clusterFounded'; readonly members: readonly NodeId[] }
  /** A cluster that was bootstrapped without a cluster ID has been assigned one. */
  | { readonly type: 'clusterIdentified'; readonly clusterId: ClusterId | undefined }
  /** This server received a message from another cluster, or contacted a server of one. */
  | {
      readonly type: 'foreignCluster';
      readonly server: NodeId;
      /** The other cluster's ID. Undefined if the mismatch is in the cluster name. */
      readonly clusterId: ClusterId | undefined;
      readonly address: string | undefined;
      /** True if the other cluster's server replied to a request meant for one of our peers. */
      readonly isAnswer: boolean;
    }
  /** A message was dropped because it contained a number outside the sanity bounds. */
  | { readonly type: 'implausible'; readonly server: NodeId; readonly what: string }
  /** A newer configuration was rejected because it shares no voter with this server's own. */
  | { readonly type: 'configUnrelated' }
  | { readonly type: 'waitingForServers'; readonly missing: readonly NodeId[] }
  /** The cluster exists, but this server is not a member. */
  | {
      readonly type: 'waitingToBeAdded';
      readonly by: NodeId;
      readonly id: NodeId;
      /** This server's address in its configuration file, if it is listed. */
      readonly address: string | undefined;
      readonly staysNonVoter: boolean;
    }
  /** A new server has connected and is replicating the log as a learner. */
  | { readonly type: 'learnerAdded'; readonly id: NodeId }
  | { readonly type: 'voterAdded'; readonly id: NodeId; readonly voters: readonly NodeId[] }
  | { readonly type: 'nonVoterAdded'; readonly id: NodeId }
  | { readonly type: 'voterDemoted'; readonly id: NodeId; readonly voters: readonly NodeId[] }
  | { readonly type: 'memberGone'; readonly id: NodeId; readonly voters: readonly NodeId[] }
  /** The leader accepted a membership change and has started to carry it out. */
  | { readonly type: 'memberChangeAccepted'; readonly change: MemberChange }
  /** An uncommitted configuration omits this server or lists another data directory for it. */
  | {
      readonly type: 'notNamed';
      readonly isReplaced: boolean;
      readonly voters: readonly NodeId[];
    }
  /** A newer configuration lists this server again, after an uncommitted one had omitted it. */
  | { readonly type: 'namedAgain' }
  /** The removal of this server, or the replacement of its data directory, is final. */
  | { readonly type: 'removed'; readonly isReplaced: boolean }
  /** This server was restarted after its removal and is waiting to be added again. */
  | { readonly type: 'leftBefore' }
  /** The data directory differs from the registered one: it was wiped or replaced. */
  | { readonly type: 'foreignDirectory' }
  | { readonly type: 'preVoteStarted'; readonly term: Term }
  | { readonly type: 'electionStarted'; readonly term: Term }
  | { readonly type: 'voteGranted'; readonly candidate: NodeId; readonly term: Term }
  | { readonly type: 'voteDenied'; readonly candidate: NodeId; readonly term: Term }
  | { readonly type: 'electionWon'; readonly term: Term }
  /** A new leader commits nothing until the previous leader's lease has expired. */
  | { readonly type: 'waitingForOldLease'; readonly waitMs: number }
  | { readonly type: 'oldLeaseOver' }
  /** A leader has sent a heartbeat round, which renews its lease once a majority has seen it. */
  | { readonly type: 'roundStarted' }
  | { readonly type: 'transferStarted'; readonly to: NodeId; readonly reason: TransferReason }
  | {
      readonly type: 'transferCompleted';
      readonly term: Term;
      readonly from: NodeId;
      readonly to: NodeId;
      readonly reason: TransferReason;
    }
  | { readonly type: 'transferAbandoned'; readonly to: NodeId }
  | { readonly type: 'electionLost'; readonly term: Term; readonly reason: ElectionLostReason }
  | { readonly type: 'leaderKnown'; readonly leader: NodeId; readonly term: Term }
  | { readonly type: 'leaderLost'; readonly leader: NodeId; readonly term: Term }
  | { readonly type: 'steppedDown'; readonly term: Term; readonly reason: StepDownReason }
  | { readonly type: 'sourceChosen'; readonly source: NodeId; readonly reason: SourceReason }
  | { readonly type: 'sourceDropped'; readonly source: NodeId; readonly reason: SourceReason }
  | {
      readonly type: 'pulled';
      readonly source: NodeId;
      readonly count: number;
      readonly last: Position;
    }
  | { readonly type: 'committed'; readonly position: Position; readonly isLeader: boolean }
  | { readonly type: 'truncated'; readonly fromIndex: LogIndex; readonly source: NodeId }
  /** The sync source's log conflicts with committed entries, or diverges within one term. */
  | { readonly type: 'truncationRefused'; readonly fromIndex: LogIndex; readonly source: NodeId }
  /** Peers remember a longer durable log than this server has now, so entries were lost. */
  | { readonly type: 'logLost'; readonly heldBefore: Position; readonly last: Position }
  /** After `logLost`, the log has caught up with a current leader, so the server may vote again. */
  | { readonly type: 'logRecovered'; readonly position: Position }
  /** This server's state differs from the majority's, so it has stopped serving. */
  | { readonly type: 'repairStarted'; readonly index: number; readonly agreeing: readonly NodeId[] }
  | { readonly type: 'repairInstalled'; readonly source: NodeId; readonly index: number }
  | { readonly type: 'repairFinished'; readonly index: number }
  /** So many voters have lost log entries that no leader can be elected. */
  | { readonly type: 'majorityLost'; readonly lost: readonly NodeId[] }
  /** The sync source has no entries that extend the local log. */
  | { readonly type: 'pullRefused'; readonly source: NodeId }
  /** The leader received a client request. Emitted only if the text mirror is enabled. */
  | { readonly type: 'requestReceived'; readonly operation: string }
  /** This server applied an entry. Emitted only if the text mirror is enabled. */
  | { readonly type: 'entryApplied'; readonly operation: string; readonly isLeader: boolean }
  /** The cluster has decided on which server a service will run. */
  | {
      readonly type: 'servicePlaced';
      readonly service: string;
      readonly from: string | undefined;
      /** Undefined if no server can run the service. */
      readonly to: string | undefined;
      readonly why: string;
    }
  /** The replacement instance failed, so the service stays on its current node. */
  | { readonly type: 'serviceStays'; readonly service: string; readonly why: string }
  /** New instances of a service failed, so its update was paused or is being rolled back. */
  | {
      readonly type: 'serviceUpdateFailed';
      readonly deployment: string;
      readonly service: string;
      readonly action: 'pause' | 'rollback';
      readonly why: string;
    }
  /** An instance of the service has stopped. */
  | {
      readonly type: 'serviceEnded';
      readonly service: string;
      readonly node: string | undefined;
      readonly why: string;
    }
  /** A node was declared lost after a timeout, so its services are rescheduled. */
  | { readonly type: 'nodeLost'; readonly node: string }
  | { readonly type: 'machineActivated'; readonly machine: string; readonly version: number }
  | { readonly type: 'migrationTried'; readonly machine: string; readonly version: number }
  | { readonly type: 'machineRemoved'; readonly machine: string }
  /** A version of a custom state machine cannot become active because of some members. */
  | { readonly type: 'machineWaiting'; readonly why: string }
  /** A command or query of a custom state machine crashed or reached the time limit. */
  | { readonly type: 'machineStopped'; readonly why: string }
  /** A trial of a migration failed, so the previous version stays active. */
  | {
      readonly type: 'migrationFailed';
      readonly machine: string;
      readonly version: number;
      readonly why: string;
    }
  /** The state of a custom state machine differs from that of peers at the same log index. */
  | {
      readonly type: 'machineDiverged';
      readonly machine: string;
      readonly index: number;
      readonly peers: readonly string[];
    }
  | { readonly type: 'snapshotWanted'; readonly source: NodeId }
  | { readonly type: 'snapshotInstalled'; readonly position: Position }
  /** A peer has different timing settings. This is safe, but probably a configuration mistake. */
  | {
      readonly type: 'timingDiffers';
      readonly peer: NodeId;
      readonly theirs: Timing;
      readonly ours: Timing;
    }
  /** The process handled no events for at least `durationMs`. */
  | { readonly type: 'processPaused'; readonly durationMs: number }
  | { readonly type: 'diskStalled' }
  | { readonly type: 'diskRecovered' }
  | { readonly type: 'peerReached'; readonly peer: NodeId }
  | { readonly type: 'peerLost'; readonly peer: NodeId };
