import type { ByteString } from '../../common/codec/byte-string.ts';
import type { JobState } from '../../machines/jobs/job.ts';

/* What the thread that writes raft.db is told: rows, as parts of one transaction. */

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
  /** Undefined: too large for anybody to read it as a line. */
  readonly payload: Uint8Array | undefined;
};

/** With which a transaction ends: what is true for all that it has written. */
export type DatabaseEnd = {
  readonly meta: {
    readonly term: number;
    readonly votedFor: string | undefined;
    readonly commitIndex: number;
    readonly appliedIndex: number;
  };
  readonly entries: readonly EntryRow[];
  readonly queues: readonly QueueRow[];
  /** There are no others. */
  readonly areAllQueues: boolean;
};

export type DatabaseBatch = {
  /** All that is there is written anew; what was begun before and has not ended is forgotten. */
  readonly isAnew: boolean;
  readonly jobs: readonly JobRow[];
  /** Numbers of jobs that are gone. */
  readonly removed: readonly number[];
  /** Undefined: more of this transaction follows. */
  readonly end: DatabaseEnd | undefined;
};

/** What the thread answers: it is ready, a batch is written, or it cannot go on. */
export type DatabaseAnswer = { readonly problem: string | undefined };

/** So many of the newest entries are kept. */
export const entryRowsMax = 10_000;
