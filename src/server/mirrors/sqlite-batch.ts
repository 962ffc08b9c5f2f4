import type { ByteString } from '../../common/codec/byte-string.ts';
import type { JobState } from '../../machines/jobs/job.ts';

/* Messages between the SQLite mirror and the worker thread that writes raft.db. */

export type JobRow = {
  readonly number: number;
  readonly id: string;
  readonly queue: string;
  readonly type: string;
  readonly state: JobState;
  readonly priority: number;
  readonly attempt: number;
  readonly worker: string | undefined;
  readonly addedAtMs: number;
  readonly changedAtMs: number;
  readonly payload: ByteString;
  readonly result: ByteString | undefined;
  readonly error: ByteString | undefined;
};

export type QueueRow = {
  readonly name: string;
  readonly isPaused: boolean;
  readonly counts: Readonly<Partial<Record<JobState, number>>>;
};

export type EntryRow = {
  readonly index: number;
  readonly term: number;
  readonly kind: 'noop' | 'command';
  readonly wallMs: number;
  readonly sizeBytes: number;
  /** Undefined if the entry is too large to show as text. */
  readonly payload: Uint8Array | undefined;
};

/** The Raft state, log entries and queue counts that end each SQLite transaction. */
export type SqliteCommit = {
  readonly meta: {
    readonly term: number;
    readonly votedFor: string | undefined;
    readonly commitIndex: number;
    readonly appliedIndex: number;
  };
  readonly entries: readonly EntryRow[];
  readonly queues: readonly QueueRow[];
  /** If true, `queues` replaces the whole table. */
  readonly areAllQueues: boolean;
};

export type SqliteBatch = {
  /** Starts a full rebuild: rolls back any open transaction and deletes the existing rows. */
  readonly isRebuild: boolean;
  readonly jobs: readonly JobRow[];
  /** Numbers of the jobs to delete. */
  readonly removed: readonly number[];
  /** Undefined if more batches of this transaction follow. */
  readonly end: SqliteCommit | undefined;
};

/** The thread replies with the problem if it fails. The reply to `open` shows that it has started. */
export type SqliteRequest = SqliteBatch | 'open' | 'close';

/** Number of recent log entries kept in the `raft_log` table. */
export const logEntryRowsMax = 10_000;
