import type { ClusterClient } from '../../client/cluster-client.ts';
import type { JobClaims } from '../../client/jobs/claims.ts';
import type { RestingJobs } from '../../client/jobs/completion-waiters.ts';
import type { LockLine } from '../../client/kv/lock-waiters.ts';
import type { Workloads } from '../../config/cluster-configuration.ts';
import type { WatchHub } from '../watch/watch-hub.ts';
import type { Turnstile } from './guards/concurrency-limiter.ts';
import type { StreamLimiter } from './guards/stream-limiter.ts';
import type { GatewayMetrics } from './metrics/metrics.ts';

/** What the routes of the client server stand on. */
export type GatewayContext = {
  readonly client: ClusterClient;
  readonly metrics: GatewayMetrics;
  readonly watches: WatchHub;
  readonly streams: StreamLimiter;
  /** Those who wait for locks here. */
  readonly line: LockLine;
  /** Workers that want jobs here. */
  readonly claims: JobClaims;
  /** Those who wait here for jobs to come to rest. */
  readonly resting: RestingJobs;
  readonly turnstile: Turnstile;
  readonly clusterName: string;
  readonly bodyMaxBytes: number;
  /** Names under which we are reached, beside addresses and localhost. */
  readonly allowedHosts: readonly string[];
  /** What the servers run for others; undefined: nothing, as far as is known here. */
  readonly workloads: Workloads | undefined;
  /** The servers of the configuration, with what people want to know of them. */
  readonly nodes: Readonly<
    Record<string, { host: string; port: number; zone?: string | undefined }>
  >;
  /** The server in whose process this is; undefined: a client server that stands alone. */
  readonly ownServer: string | undefined;
  /** Tells of what went wrong inside. */
  readonly onError: (request: string, error: Error) => void;
};
