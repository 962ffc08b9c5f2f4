import type { RetentionRule } from '../../machines/journal/retention-state.ts';
import type { Consumer } from '../../machines/journal/state.ts';

export type BatchData = {
  readonly batchId: string;
  readonly first: number;
  readonly last: number;
  readonly term: number;
  readonly index: number;
  /** The log index at which a repeated group gave the batch this further ID. */
  readonly namedAt?: number;
};
export type ModelJournalEntry = {
  readonly seq: number;
  readonly wallMs: number;
  readonly stream: string | undefined;
  readonly trace?: string | undefined;
  readonly text: string;
};
type StreamData = { readonly name: string; readonly first: number; readonly last: number };
export type ModelTrim = {
  readonly name: string;
  readonly isPrefix: boolean;
  readonly before: number;
  /** For a lost range, its first entry. */
  readonly from?: number;
  /** For the trim of a group, the prefixes of the rules within it. */
  readonly except?: readonly string[];
};

export type JournalData = {
  readonly streams: readonly StreamData[];
  /** Every trim of streams so far. */
  readonly trims: readonly ModelTrim[];
  readonly rules: readonly RetentionRule[];
  readonly ruleVersion: number;
  readonly consumers: readonly Consumer[];
  /** Consumers that a trim has made miss entries. Only the generator of operations uses them. */
  readonly missed: readonly string[];
  /** The entries before this one have been trimmed. */
  readonly firstSeq: number;
  /** Servers may drop the entries before this one. */
  readonly expiredBefore: number;
  readonly lastSeq: number;
  /** The last entry that was appended before the journal recorded the steps of clocks. */
  readonly lastUntimedSeq: number;
  /**
   * Journal batches by ID. All versions of the state share this map, so readers must ignore batches
   * beyond `lastSeq`.
   */
  readonly batches: Map<string, BatchData>;
  /** The batches appended by the current transaction. */
  readonly appendedBatches: readonly {
    readonly batch: BatchData;
    readonly entries: readonly ModelJournalEntry[];
  }[];
};

export type Batch = {
  readonly batchId: string;
  readonly count: number;
  readonly data: Uint8Array;
  readonly trace?: string;
  /** The first entry that `batchId` names, if earlier batches share it. */
  readonly idFrom?: number;
};
