import type { Socket } from 'node:net';
import type { ClusterClient } from '../../client/cluster-client.ts';
import type { ServerDescription } from '../../client/connection/server-description.ts';
import type { JobClaims } from '../../client/jobs/claims.ts';
import type { CompletionWaiters } from '../../client/jobs/completion-waiters.ts';
import type { LockWaiters } from '../../client/kv/lock-waiters.ts';
import type { ConditionMonitor } from '../../common/conditions/monitor.ts';
import type { Workloads } from '../../config/cluster-configuration.ts';
import type { SecurityMode } from '../../config/security-settings.ts';
import type { AppendMerger } from '../../requests/append-merger.ts';
import type { EventPoller } from '../../requests/bullmq/event-poller.ts';
import type { WaitingFetches } from '../../requests/bullmq/waiting-fetches.ts';
import type { DenialLog } from '../../security/denial-log.ts';
import type { StreamLimiter } from '../watch/stream-limiter.ts';
import type { WatchHub } from '../watch/watch-hub.ts';
import type { FailureTracker } from './failure-tracker.ts';
import type { ConcurrencyLimiter } from './guards/concurrency-limiter.ts';
import type { GatewayMetrics } from './metrics/metrics.ts';
import type { SlowRequestLog } from './slow-requests.ts';

/** The dependencies of handlers that also work outside a gateway. */
export type RouteContext = {
  /**
   * Cluster client with the HTTP caller's permissions. It sends the request's token, or is
   * anonymous if there is none.
   */
  readonly client: ClusterClient;
  /** The caller's token, if `client` has it as its own instead of forwarding it. */
  readonly ownToken?: string | undefined;
  /**
   * Cluster client with the gateway's own permissions: it can read the cluster's status but no user
   * data.
   */
  readonly gatewayClient: ClusterClient;
  /**
   * The current security mode, updated when the configuration file changes. Undefined while
   * security is off.
   */
  securityMode: Exclude<SecurityMode, 'off'> | undefined;
  /** Returns why a caller without a token may not change services. Absent outside a gateway. */
  readonly findOwnerError?: (socket: Socket) => string | undefined;
  /** The gateway's own problems, which it adds to those of the servers. */
  readonly conditions: ConditionMonitor;
  /** Absent outside a gateway, where requests are not concurrent. */
  readonly appends?: AppendMerger;
  /** Claim requests waiting for jobs at this gateway. */
  readonly claims: JobClaims;
  /** Requests waiting for a job to reach a terminal state. */
  readonly jobWaiters: CompletionWaiters;
  readonly clusterName: string;
  readonly electionTimeoutMs: number;
  /** The `workloads` section of the gateway's configuration, if present. */
  readonly workloads: Workloads | undefined;
  /** The configured servers, by name. */
  readonly nodes: Readonly<
    Record<
      string,
      { host: string; port: number; zone?: string | undefined; voter?: boolean | undefined }
    >
  >;
  /** The server whose process hosts this gateway. Undefined for a standalone gateway. */
  readonly ownServer: string | undefined;
  /** Returns that server's status without asking its peers. */
  readonly describeOwnServer?: (() => Promise<ServerDescription>) | undefined;
  /** Whether that server leads. The client learns of a new leader only with its next write. */
  readonly isLeader: () => boolean;
};

/** The dependencies of a gateway's handlers. */
export type GatewayContext = RouteContext & {
  readonly metrics: GatewayMetrics;
  readonly failures: FailureTracker;
  readonly denials: DenialLog;
  readonly slowRequests: SlowRequestLog;
  readonly watches: WatchHub;
  readonly eventPoller: EventPoller;
  readonly waitingFetches: WaitingFetches;
  readonly streams: StreamLimiter;
  /** Requests waiting for a lock at this gateway. */
  readonly lockWaiters: LockWaiters;
  readonly limiter: ConcurrencyLimiter;
  readonly bodyMaxBytes: number;
  /** Names accepted in the Host header, in addition to IP addresses and localhost. */
  readonly allowedHosts: readonly string[];
  /** Reports an internal error together with its request ID. */
  readonly onError: (request: string, error: Error) => void;
};
