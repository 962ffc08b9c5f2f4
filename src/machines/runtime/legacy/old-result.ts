import type { ByteString } from '../../../common/codec/byte-string.ts';
import type { LegacyRecord } from './old-key-values.ts';

/** The location of a batch in the journal and in the Raft log. */
export type LegacyBatchLocation = {
  readonly batchId: string;
  /**
   * Sequence number of the batch's first entry. Journal entries are numbered from 1 without gaps.
   */
  readonly first: number;
  readonly last: number;
  /** Term of the log entry that contains the batch. */
  readonly term: number;
  readonly index: number;
};

/** The result of applying one legacy log entry. */
export type LegacyResult =
  | { readonly kind: 'sessionOpened'; readonly session: number }
  | {
      readonly kind: 'appended';
      readonly placement: LegacyBatchLocation;
      /** Whether this entry duplicated an earlier one and so had no effect. */
      readonly isReplay: boolean;
      /** The deduplication window. Set only if the write had an idempotency key. */
      readonly windowMs?: number;
    }
  | {
      readonly kind: 'transacted';
      /** The entry's log index, which is also the revision of its writes. */
      readonly revision: number;
      /** Whether the success branch ran. */
      readonly succeeded: boolean;
      readonly answers: readonly LegacyOperationResult[];
    }
  /** The transaction had no effect, because the operation at index `place` failed. */
  | {
      readonly kind: 'aborted';
      readonly revision: number;
      readonly place: number;
      readonly reason: AbortReason;
    }
  /** A tick advanced log time. */
  | { readonly kind: 'ticked' }
  /** The idempotency key was already used for a different write. */
  | { readonly kind: 'keyConflict'; readonly placement: LegacyBatchLocation }
  /** The idempotency table is full, and no record is old enough to evict. */
  | { readonly kind: 'idempotencyFull' }
  /** The session or its cached result was evicted. The first attempt may have committed. */
  | { readonly kind: 'sessionExpired' }
  /** The entry could not be decoded and had no effect. */
  | { readonly kind: 'malformed' };

export type AbortReason =
  'notANumber' | 'outOfRange' | 'lockHeld' | 'staleToken' | 'answerTooLarge';

/** A key's metadata without its value. */
export type RecordView = Omit<LegacyRecord, 'value'> & { readonly bytes: number };

/** The result of one operation of a transaction. */
export type LegacyOperationResult =
  | { readonly op: 'set'; readonly record: RecordView }
  | { readonly op: 'deleted'; readonly existed: boolean }
  | {
      readonly op: 'got';
      readonly record: RecordView | undefined;
      readonly value: ByteString | undefined;
    }
  | { readonly op: 'looked'; readonly record: RecordView | undefined }
  | { readonly op: 'added'; readonly record: RecordView; readonly value: ByteString }
  | { readonly op: 'appended'; readonly placement: LegacyBatchLocation | undefined }
  | { readonly op: 'locked'; readonly token: number; readonly ttlMs: number }
  | { readonly op: 'released' }
  | { readonly op: 'guarded' };
