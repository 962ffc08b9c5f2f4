/* The parts of the HTTP API's cluster responses that the console reads. */

export type Health = 'GREEN' | 'YELLOW' | 'RED';
export type SyncReason = 'leader' | 'closer' | 'fanOut' | 'leaderUnreachable' | 'noLeader';

/** `counts` has one item per bound and one for larger samples. */
export type Histogram = {
  readonly bounds_ms: readonly number[];
  readonly counts: readonly number[];
};

export type GossipAge = {
  readonly server: string;
  readonly age_ms: number;
  /** False if the fact arrives only through other servers. */
  readonly direct: boolean;
  /** False if the server does not use the link, as is normal in a large cluster. */
  readonly probed: boolean;
  readonly round_trip_ms: number | null;
};

export type Member = {
  readonly id: string;
  readonly address: string;
  readonly zone: string | null;
  readonly reachable: boolean;
  readonly standing: string;
  readonly following: boolean;
  readonly role: string | null;
  readonly term: number | null;
  readonly sync_source: string | null;
  readonly sync_reason: SyncReason | null;
  readonly applied_index: number | null;
  readonly durable: { readonly index: number } | null;
  readonly version: string | null;
  readonly memory_used_bytes: number | null;
  readonly memory_quota_bytes: number | null;
  readonly gossip: readonly GossipAge[] | null;
  readonly totals: { readonly writes: number; readonly reads: number } | null;
  readonly latency: Readonly<Record<'commit' | 'disk_sync', Histogram>> | null;
};

export type Leadership = { readonly term: number; readonly leader: string; readonly since: string };

export type Cluster = {
  readonly cluster: string;
  readonly health: Health;
  readonly reason: string;
  readonly survives: number;
  readonly term: number;
  readonly leader: string | null;
  readonly commit_index: number;
  readonly changes: readonly string[];
  readonly members: readonly Member[];
  readonly leaders: readonly Leadership[];
  readonly election_timeout_ms: number | null;
  readonly heartbeat_interval_ms: number | null;
  readonly gossip_timeout_ms: number | null;
};

export type Diagnostics = {
  readonly findings: readonly {
    readonly severity: 'error' | 'warning';
    readonly cause: string;
    readonly remedy: string;
  }[];
};

export type Link = readonly [string, string];

export type Faults = {
  readonly servers: readonly {
    readonly id: string;
    readonly state: 'running' | 'starting' | 'paused' | 'stopped';
  }[];
  readonly cuts: readonly Link[];
};
