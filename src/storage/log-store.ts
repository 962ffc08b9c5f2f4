import type { LogIndex, NodeId, Position, Term } from '../common/types.ts';
import type { Config, Entry, PersistentState, ReplicaMetadata } from '../consensus/state/types.ts';

/**
 * Storage for one server's Raft log.
 *
 * One conformance suite checks this contract for every implementation. Compaction is excluded,
 * because the disk store removes entire segments and the memory store removes single entries.
 * - `append` and `truncate` take effect in memory synchronously and are ordered before later calls.
 * - `reset` removes all entries, after which the log continues from a new base.
 * - An appended entry is readable immediately, and durable once `persisted` is called with its
 * index and generation. `persisted` is never called for entries that were truncated meanwhile.
 * - After a crash, the log is a prefix of the appended entries that reaches at least the last
 * `persisted` index. A truncation is never undone once an entry appended after it is durable.
 * - A failed write or fsync calls `failed` once, and nothing is acknowledged afterwards.
 */
export type LogStore = {
  readonly firstIndex: LogIndex;
  readonly lastIndex: LogIndex;
  /** Entries must continue the log: the first index is `lastIndex + 1`. */
  append(entries: readonly Entry[], logGeneration: number): void;
  /** Removes all entries from `fromIndex` on. Later `persisted` calls report `logGeneration`. */
  truncate(fromIndex: LogIndex, logGeneration: number): void;
  /** Removes all entries; the next one follows `base`, which is in a durable snapshot. */
  reset(base: Position, logGeneration: number): void;
  /**
   * Reads consecutive entries from `fromIndex`, up to `throughIndex` and `maxBytes`. Returns at
   * least one entry if any exists, and may stop early at a segment boundary.
   */
  read(range: {
    readonly fromIndex: LogIndex;
    readonly throughIndex: LogIndex;
    readonly maxBytes: number;
    /** Memory that the read may use, so the payloads are valid only until the caller reuses it. */
    readonly buffer?: Buffer | undefined;
  }): Promise<readonly Entry[]>;
  /**
   * Reads parts of the payloads of committed entries. It verifies no checksum, so the caller must.
   * The result has undefined for a part that cannot be read this way.
   */
  readParts(parts: readonly PayloadPart[]): Promise<readonly (Uint8Array | undefined)[]>;
  /** Waits for in-flight writes and closes the files. Idempotent. */
  close(): Promise<void>;
};

export type PayloadPart = {
  readonly index: number;
  readonly offset: number;
  readonly sizeBytes: number;
};

export const slicePayload = (
  entry: Entry | undefined,
  { offset, sizeBytes }: PayloadPart,
): Uint8Array | undefined => entry?.payload.subarray(offset, offset + sizeBytes);

/** Callbacks through which a log store reports write completion or failure. */
export type LogStoreListener = {
  persisted(logGeneration: number, index: LogIndex): void;
  /** Called after a group of entries has been written and synced. For monitoring only. */
  synced?(durationMs: number): void;
  failed(error: Error): void;
};

/** Raft's persistent state other than the log. It must be durable before a message reveals it. */
export type HardState = ReplicaMetadata & {
  readonly term: Term;
  readonly vote: NodeId | undefined;
  readonly config: Config | undefined;
};

/** Stores the hard state. Writes are synchronous and durable when they return. */
export type MetadataStore = HardState & {
  persistVote(term: Term, vote: NodeId | undefined): void;
  persistConfig(config: Config): void;
  /** Atomically updates the given fields. */
  update(patch: Partial<HardState>): void;
  /** Raises `committed` without blocking. It may lag, because an older position is safe. */
  saveCommit?(committed: Position): Promise<void>;
};

/** The log summary that a store passes to the consensus core at startup. */
export type RecoveredLog = PersistentState['log'];
