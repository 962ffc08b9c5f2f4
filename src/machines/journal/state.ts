import { text } from '../../common/codec/codecs.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import type { SeqRange } from '../../common/seq-range.ts';
import type { Slot } from '../contract/draft.ts';
import { BatchTable } from './batch-table.ts';
import { initialChecksum } from './checksum.ts';
import type { ClockStep } from './clock-steps.ts';
import type { ErasedMark } from './erased-marks.ts';
import type { GroupFloor } from './groups.ts';
import type { HistoryStart, SkippedRange } from './histories.ts';
import { PositionTable } from './position-table.ts';
import {
  type ConsumerStart,
  createRetentionState,
  type RetentionState,
} from './retention-state.ts';
import { StreamMap } from './stream-map.ts';
import type { StreamTable } from './streams.ts';

export type Consumer = {
  readonly name: string;
  readonly stream: string | undefined;
  readonly prefix: string | undefined;
  /** The next entry to process. 0 means the oldest one that is retained when it is read. */
  readonly next: number;
};

/**
 * The journal: JSON objects appended by clients, numbered from 1 in log order.
 *
 * The entries themselves stay in the Raft log. The state holds their log positions (`places`) until
 * they are archived, and an index of recent batches by ID.
 */
export type JournalState = StreamTable &
  RetentionState & {
    /** The entries before this sequence number have been trimmed. */
    readonly firstSeq: number;
    readonly lastSeq: number;
    /** Rules and limits deleted streams below these floors before deletions left marks. */
    readonly unmarkedFloors: readonly GroupFloor[];
    /** The marks from which an erasure has removed the names, oldest first. */
    readonly erasedMarks: readonly ErasedMark[];
    /** Covers the entries appended from feature level 9 on, so that the state hash does too. */
    readonly checksum: number;
    /** From this entry on, all batches are well-formed. 0 until the first append at feature level 15. */
    readonly validFrom: number;
    /** The log position of each retained batch. */
    readonly places: PositionTable;
    readonly byBatchId: BatchTable;
    readonly consumers: PersistentMap<Consumer>;
    readonly consumerStarts: PersistentMap<ConsumerStart>;
    /** The last error of each consumer that has not moved since. */
    readonly consumerErrors: PersistentMap<{ readonly name: string; readonly error: string }>;
    /** The histories that the cluster's start and its restores have begun, oldest first. */
    readonly histories: readonly HistoryStart[];
    /** The numbers that restores have skipped, in ascending order. */
    readonly skipped: readonly SkippedRange[];
    /** The entries that an operator has declared lost, in ascending order. */
    readonly lostRanges: readonly SeqRange[];
    /** The time of the last entry. 0 until the first append at feature level 19. */
    readonly lastAppendMs: number;
    /** In ascending order. */
    readonly clockSteps: readonly ClockStep[];
  };

/**
 * Number of recent batches that can be looked up by ID. Older entries remain readable by number.
 */
export const indexedBatchesMax = 100_000;

export const journalSlot: Slot<JournalState, 'journal'> = {
  name: 'journal',
  create: () => ({
    firstSeq: 1,
    lastSeq: 0,
    checksum: initialChecksum,
    validFrom: 0,
    places: new PositionTable(),
    byBatchId: new BatchTable(indexedBatchesMax),
    histories: [],
    skipped: [],
    lostRanges: [],
    lastAppendMs: 0,
    clockSteps: [],
    streams: StreamMap.empty,
    streamGaps: StreamMap.empty,
    forgottenBefore: 1,
    floors: PersistentMap.empty(),
    removalCount: 0,
    deletionMarks: PersistentMap.empty(),
    unmarkedFloors: [],
    erasedMarks: [],
    ...createRetentionState(),
    consumers: PersistentMap.empty(),
    consumerStarts: PersistentMap.empty(),
    consumerErrors: PersistentMap.empty(),
  }),
};

export const historyCodec = text({ max: 16 });
