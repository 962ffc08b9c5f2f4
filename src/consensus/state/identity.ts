import type { ClusterId, DirectoryId, NodeId, Timing } from '../../common/types.ts';

/* A server's identity and settings, which are constant while it runs. */

/** A server listed in the configuration file. */
export type ListedServer = {
  readonly id: NodeId;
  readonly address: string;
  /** Whether the file lists the server with `"voter": false`; absent means false. */
  readonly staysNonVoter?: boolean;
};

/** Identifies a replica. Constant until the server restarts. */
export type Identity = {
  /** The cluster name from the configuration file. */
  readonly clusterName: string;
  /** A random ID that becomes the cluster ID if this server bootstraps the cluster. */
  readonly proposedClusterId: ClusterId;
  readonly id: NodeId;
  readonly directoryId: DirectoryId;
  /** Identifies this boot. Must be persisted before the replica is created. */
  readonly incarnation: number;
  /**
   * The servers in the configuration file, used to bootstrap or join. Not the current membership.
   */
  readonly listedServers: readonly ListedServer[];
  /** A hash of `listedServers`. Servers bootstrap a cluster only if their hashes match. */
  readonly membersHash: string;
  /** The highest feature level that this server supports and, with `levelHold`, allows. */
  readonly commandLevel: number;
  /** Set if the operator limits the feature level. The consensus core does not use it. */
  readonly levelHold?: { readonly heldLevel: number; readonly supportedLevel: number };
  /**
   * The largest state machine memory quota that this server accepts. If undefined, the server
   * proposes no quota for the cluster.
   */
  readonly memoryBudgetBytes?: number;
};
export type Timings = Timing & {
  /** The largest tolerated clock rate error, as a fraction of real time. */
  readonly clockDriftMax: number;
};

export type Limits = {
  /** The maximum size of a pull batch. A larger entry is sent in a batch of its own. */
  readonly batchMaxBytes: number;
  /** The flow-control window: the maximum bytes in flight to one follower. */
  readonly pullWindowBytes: number;
  /** The size of the log tail that is cached in memory to send to followers. */
  readonly tailMaxBytes: number;
  /** A leader with this many uncommitted bytes refuses further proposals (backpressure). */
  readonly uncommittedMaxBytes: number;
  /** The preferred maximum number of replication hops. Longer chains are a last resort. */
  readonly depthMax: number;
};
