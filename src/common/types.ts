/*
 * `common` holds what every module may import: types, codecs, collections, errors, events and
 * platform helpers. It has no entry point, and imports no other module.
 */

declare const brand: unique symbol;
type Brand<Base, Name extends string> = Base & { readonly [brand]: Name };

/** The type of a value after a round trip through JSON: read-only, and without brands. */
export type Parsed<Value> =
  Value extends Brand<string, string>
    ? string
    : Value extends Brand<number, string>
      ? number
      : {
          readonly [Key in keyof Value]: unknown extends Value[Key] ? unknown : Parsed<Value[Key]>;
        };

/** The name of a server, as written in the configuration (`n0`). */
export type NodeId = Brand<string, 'NodeId'>;
/** Random ID generated at bootstrap. Unlike the cluster name, it is unique. */
export type ClusterId = Brand<string, 'ClusterId'>;
/** ID of a data directory. It changes when the directory is wiped or replaced. */
export type DirectoryId = Brand<string, 'DirectoryId'>;
export type Term = Brand<number, 'Term'>;
/** 1-based index of a log entry; 0 means "before the first entry". */
export type LogIndex = Brand<number, 'LogIndex'>;
/** Milliseconds on the local monotonic clock. Not comparable between machines. */
export type MonotonicMs = Brand<number, 'MonotonicMs'>;
/** Unix time in milliseconds, for display and entry timestamps. Never use it for deadlines. */
export type WallMs = Brand<number, 'WallMs'>;

/** Identifies a log entry. The term is needed because two leaders may write the same index. */
export type Position = { readonly term: Term; readonly index: LogIndex };

/** Upper limit of the leader lease, because a restarted voter has to wait out a full lease. */
export const leaseMaxMs = 60 * 60 * 1000;

/** A server's protocol timing settings. */
export type Timing = {
  /** Interval of the leader's heartbeat rounds and of each server's heartbeats to its peers. */
  readonly heartbeatIntervalMs: number;
  /**
   * The minimum time without a new leader heartbeat before a follower starts an election.
   * Randomized election timers last up to twice as long.
   */
  readonly electionTimeoutMs: number;
  /** How long a quorum's acknowledgement lets the leader serve reads locally. 0 disables leases. */
  readonly leaseMs: number;
};

/** A requested membership change. */
export type MemberChange =
  /**
   * Adds a server or updates its address. A new server becomes a voter once it has caught up,
   * unless a `setVoter` change follows in the same request. With `isForced`, the current leader
   * admits it even if its memory budget is below the cluster's usage.
   */
  | {
      readonly type: 'put';
      readonly id: NodeId;
      readonly address: string;
      readonly isForced?: boolean;
    }
  /** With `isForced`, the member leaves even if it may have the only copy of journal entries. */
  | { readonly type: 'remove'; readonly id: NodeId; readonly isForced?: boolean }
  /** Declares a data directory lost. It stops voting, and the server may join with a new one. */
  | { readonly type: 'replace'; readonly id: NodeId; readonly directoryId: DirectoryId }
  /** Promotes a non-voter once it has caught up, or demotes a member to a permanent non-voter. */
  | { readonly type: 'setVoter'; readonly id: NodeId; readonly isVoter: boolean };

/** The `priority` of a server whose configuration sets none. */
export const defaultPriority = 1;

/** Every voter takes part in each election and heartbeat round, so more would slow the cluster. */
export const votersMax = 31;
/** The limit on voters and non-voters together. Every server holds the gossip of every member. */
export const membersMax = 255;

/**
 * Sanity bound for terms, indexes and other counters: 140 years at a million increments per second.
 * It is half of the safe integer range, so an accepted value can still be incremented, persisted
 * and read back.
 */
export const counterMax = 2 ** 52;

export const mebibyte = 1024 * 1024;

/** Histogram bucket bounds for the steps of the write path, shared by servers and gateways. */
export const latencyBoundsMs: readonly number[] = [
  ...[0.125, 0.25, 0.5, 1, 2.5, 5, 10, 25, 50],
  ...[100, 250, 500, 1000, 2500, 5000, 10_000],
];

/** How many recent leaders the cluster status lists. */
export const leaderHistoryMax = 50;

/** Histogram bucket bounds for job wait and run times, shared by servers and gateways. */
export const jobDurationBoundsMs: readonly number[] = [
  ...[1, 2, 5, 10, 20, 50, 100, 250, 500],
  ...[1000, 5000, 30_000, 300_000],
];

/** The longest timer delay of Node.js (24.8 days). A longer timer fires immediately. */
export const timerMaxMs = 2 ** 31 - 1;

export const loadLevelMax = 10;

/** Estimated memory use in bytes, summed over the data structures that share this counter. */
export type MemoryCounter = { bytes: number };
