import type { TestCluster } from '../fixtures/test-cluster.ts';
import type { HttpLoad, HttpRequest, LoadResult } from './http-load.ts';

/** A system-independent workload. Each target translates it into its own requests. */
export type Workload =
  /** Appends `objects` objects of `bytes` bytes each in one request. */
  | { readonly type: 'put'; readonly objects: number; readonly bytes: number }
  | KeyWorkload
  /** Reads and writes many keys with a Zipf distribution. */
  | { readonly type: 'mixed'; readonly writeShare: number }
  | { readonly type: 'transaction'; readonly writes: number };

/**
 * A workload that reads or writes one key over HTTP. `speakGrpc` switches etcd, or both systems, to
 * gRPC.
 */
export type KeyWorkload = { readonly speakGrpc?: 'etcd' | 'both' } & (
  | { readonly type: 'write' }
  | { readonly type: 'read'; readonly consistency: 'lease' | 'quorum' | 'local' }
);

/** Sends a load. Throws if any request fails. */
export type Sender = (load: HttpLoad) => Promise<LoadResult>;

export type Member = {
  readonly role: 'leader' | 'follower' | 'gateway';
  readonly pid: number;
};

/** Cluster-wide counters since startup. A counter that the target does not expose is NaN. */
export type Counters = {
  readonly syncs: number;
  readonly entries: number;
  /** Messages sent between servers. */
  readonly messages: number;
  /** Writes forwarded by the gateway. `commandMessages` counts the batches that carried them. */
  readonly commands: number;
  readonly commandMessages: number;
  /** Objects stored in the log, used to detect lost or duplicate writes. */
  readonly objects: number;
};

/** A cluster under test that stores each write on the disks of a majority. */
export type Target = {
  readonly name: string;
  members(): Promise<readonly Member[]>;
  /** Returns the HTTP requests for a workload, or undefined if the target has no equivalent. */
  requests(workload: Workload): readonly HttpRequest[] | undefined;
  /** Returns a sender if the workload goes through the target's own SDK. */
  sdkSender?(workload: Workload): Sender | undefined;
  readCounters(): Promise<Counters>;
  /** Writes the default value to each key, in one transaction. */
  putKeys(keys: readonly string[]): Promise<void>;
  /** Whether a linearizable read finds the key. False while the cluster is unavailable. */
  hasKey(key: string): Promise<boolean>;
  /** Kills all servers with SIGKILL, and returns a function that starts them again. */
  crash(): Promise<() => void>;
  /** Set if the target is a build of Gossip-Raft. */
  readonly build?: { readonly cluster: TestCluster; readonly program: string | undefined };
  stop(): Promise<void>;
};

/** A long timeout, so that a slow request is recorded as latency instead of failing. */
export const requestTimeoutMs = 60_000;
export const deadlineHeaders = { 'x-deadline-ms': String(requestTimeoutMs) };

/** Default size of a value. */
export const valueBytes = 256;
export const value = 'x'.repeat(valueBytes);

/** Scrapes `/metrics` and returns a function that selects values by name and optional label. */
export async function readMetrics(
  url: string,
): Promise<(name: string, label?: string) => readonly number[]> {
  const lines = (await (await fetch(`${url}/metrics`)).text()).split('\n');
  return (name, label = '') =>
    lines
      .filter(line => /^\w+/.exec(line)?.[0] === name && line.includes(label))
      .map(line => Number(line.slice(line.lastIndexOf(' '))));
}

/** Adds up the values. An empty list means the metric is not exposed, and gives NaN. */
export const sumOrNaN = (values: readonly number[]): number =>
  values.length === 0 ? Number.NaN : values.reduce((sum, item) => sum + item, 0);
