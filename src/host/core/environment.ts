import type { ClusterEvent } from '../../common/events/cluster-event.ts';
import type { Scheduler } from '../../common/scheduling/scheduler.ts';
import type { SeqRange } from '../../common/seq-range.ts';
import type { LogIndex } from '../../common/types.ts';
import type {
  Entry,
  Message,
  MonotonicMs,
  NodeId,
  Position,
  Term,
  WallMs,
} from '../../consensus/state/types.ts';
import type { ArchivedBatch } from '../../formats/journal-batch.ts';
import type { AppliedItem, ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import type { JournalArchive } from '../../storage/archive/journal-archive.ts';
import type { LogStore, MetadataStore } from '../../storage/log-store.ts';

/*
 * The clock, timers and I/O that are injected into a host. The server passes real implementations
 * and the simulator passes simulated ones, so the simulator tests production code.
 */

export type Clock = {
  /** Monotonic time. It never decreases, but may pause while the machine is suspended. */
  monotonicNow(): MonotonicMs;
  /** Wall-clock time. It can jump in either direction. */
  wallNow(): WallMs;
};

export type Timers = {
  /** Calls `run` once, after at least `delayMs`. Returns a function that cancels the timer. */
  after(delayMs: number, run: () => void): () => void;
  /** Resolves after pending I/O and timers have had a chance to run. */
  yieldToEventLoop(): Promise<void>;
  /** Runs long work other than applying entries. */
  readonly scheduler: Scheduler;
  /**
   * Starts a time slice. The returned function reports whether the slice is used up. `scope` tells
   * the simulator that the slice is for the steps of one log entry.
   */
  slice(maxMs: number, scope?: 'entry'): () => boolean;
};

export type Hashing = {
  /** Starts a hash of at least 8 bytes. All servers must use the same function. */
  readonly createHash: () => { update(bytes: Uint8Array): unknown; digest(): Uint8Array };
  /** The shortest time between two comparisons of the replicas' states. */
  readonly periodMinMs: number;
};

export type Outbox = {
  /** Sends a message to a peer, best effort. Never throws or blocks. */
  send(message: Message): void;
};

export type MetadataWriter = Pick<
  MetadataStore,
  'persistVote' | 'persistConfig' | 'update' | 'saveCommit'
>;

/** A log store that supports compaction. */
export type CompactableLog = LogStore & {
  /**
   * Discards entries up to at most `throughIndex`, in whole segments. Resolves to the new base
   * index of the log, or to undefined if nothing could be discarded.
   */
  compact(throughIndex: LogIndex): Promise<LogIndex | undefined>;
  /** Ends the current segment after the entries appended so far, so that they can be discarded. */
  seal(): void;
  /** Like `compact`, but also discards a segment that ends exactly at `index`. */
  dropThrough(index: LogIndex): Promise<LogIndex | undefined>;
};

/** Stores the journal entries that were compacted out of the log. */
export type Archive = JournalArchive;

export type SavedSnapshot = { readonly sizeBytes: number };
/** A peer's answer to a member that has no disk space for the log entries with the latest trims. */
export type PeerTrims = {
  /** A committed position. If possible, it has the index of the member's last log entry. */
  readonly committed: Position;
  /** The snapshot records of the journal's applied state, which decides what is hidden. */
  readonly records: Iterable<Uint8Array>;
};
export type FetchedSnapshot = { readonly position: Position; readonly state: ReplicatedState };

/** Saves local snapshots and fetches snapshots from peers. */
export type SnapshotStore = {
  /**
   * Writes the captured state as the newest snapshot and resolves once it is durable. Resolves to
   * undefined if the write was abandoned because `isStopped` returned true.
   */
  save(
    position: Position,
    records: Iterable<Uint8Array>,
    isStopped: () => boolean,
  ): Promise<SavedSnapshot | undefined>;
  /**
   * Downloads a peer's newest snapshot and the journal entries it covers. Resolves once both are
   * durable locally, or to undefined if the download failed. With `replacesThrough`, the snapshot
   * must cover that log index, and the peer's journal replaces the whole archive.
   */
  fetch(source: NodeId, replacesThrough?: LogIndex): Promise<FetchedSnapshot | undefined>;
  /** Whether the last `fetch` failed for lack of disk space. */
  wasOutOfSpace(): boolean;
  /**
   * Asks a peer for its trims, without using the disk. This server's log ends at `lastIndex`. Unless
   * `minIndex` is 0, the peer first makes sure that its newest snapshot covers that index.
   */
  fetchTrims(source: NodeId, lastIndex: LogIndex, minIndex: LogIndex): Promise<PeerTrims>;
  /**
   * Downloads a range of journal entries from a peer, and passes them to `store`. Resolves to
   * undefined if the peer's address is unknown.
   */
  fetchEntries<Result>(
    source: NodeId,
    range: SeqRange,
    store: (batches: AsyncIterable<ArchivedBatch>) => Promise<Result>,
  ): Promise<Result | undefined>;
  /**
   * Keeps the files and the captured state of a server that diverged at `index`. Never rejects: the
   * repair matters more than the evidence.
   */
  keepEvidence(
    index: number,
    state: { readonly position: Position; readonly records: Iterable<Uint8Array> },
    isStopped: () => boolean,
  ): Promise<void>;
};

/** Receives notifications for logging and monitoring. It cannot affect the protocol. */
export type Observer = {
  /** Called before entries are appended to the log. */
  appending?(entries: readonly Entry[]): void;
  /** Called before an entry is applied. */
  applying?(): void;
  /** Called after an entry is applied, with the result of each request batched in it. */
  applied(entry: Entry, items: readonly AppliedItem[]): void;
  /** Called after a snapshot from a peer has replaced the state. */
  skippedTo(index: LogIndex, term: Term): void;
  onEvent(event: ClusterEvent): void;
  snapshotSaved(position: Position, saved: SavedSnapshot, durationMs: number): void;
  /** Called when saving a snapshot, or the compaction after it, fails. */
  snapshotFailed(error: Error): void;
  /** Called when trimmed or expired journal entries could not be deleted from the files. */
  retentionFailed(error: Error): void;
  /** Called when journal entries are found to be missing, are restored, or are given up. */
  journalRepairReported(level: 'info' | 'warn', text: string): void;
  /** Called on the leader when a prefix's rule, or else the journal's limits, have trimmed entries. */
  retentionTrimmed?(before: number, prefix: string | undefined): void;
};

/** Callbacks for events that stop the server or change its peers. */
export type HostListener = {
  /** Called when the membership or the address of a member changes. */
  onConfig(): void;
  /** Called when this server has been removed from the cluster. */
  onRemoved(): void;
  /** Called when the server must stop immediately. `reason` is a message for the operator. */
  onHalt(reason: string): void;
  /** Called when metadata could not be persisted. The server must not continue. */
  onMetadataFailure(error: Error): void;
};
