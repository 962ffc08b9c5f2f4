import { createReplica, emptyMetadata } from '../../consensus/index.ts';
import { nextIncarnation } from '../../consensus/state/incarnation.ts';
import { noPosition } from '../../consensus/state/position.ts';
import type { Replica } from '../../consensus/state/replica.ts';
import type {
  ClusterId,
  Config,
  DirectoryId,
  Divergence,
  KnownBoot,
  MonotonicMs,
  NodeId,
  Position,
  Term,
} from '../../consensus/state/types.ts';
import { StateBuilder } from '../../machines/runtime/encoding/snapshot-records.ts';
import {
  createReplicatedState,
  type ReplicatedState,
  type StateLimits,
  stateLimits,
} from '../../machines/runtime/replicated-state.ts';
import { emptyLog, type LogContent, toRecoveredLog } from '../../storage/log/memory-store.ts';
import type { HardState, MetadataStore, RecoveredLog } from '../../storage/log-store.ts';
import { isListedAsNonVoter, type SimulationOptions } from '../core/options.ts';
import type { Random } from '../core/random.ts';
import { simulatedCallLimits } from '../models/call-model.ts';
import { SimulatedArchiveDirectory } from './archive.ts';

export type SimulatedSnapshot = {
  readonly position: Position;
  readonly records: readonly Uint8Array[];
};

const containsPosition = ({ base, entries }: LogContent, { term, index }: Position): boolean =>
  (entries[index - 1 - base.index]?.term ?? (index === base.index ? base.term : 0)) === term;

/** The data that peers can fetch from a running server. */
export type DiskContent = {
  readonly snapshot: SimulatedSnapshot | undefined;
  readonly archive: SimulatedArchiveDirectory;
};

/** A complete copy of a data directory. */
type DirectoryCopy = {
  readonly directoryId: DirectoryId;
  readonly incarnation: number;
  readonly metadata: HardState;
  readonly log: LogContent;
  readonly archive: SimulatedArchiveDirectory;
  readonly snapshot: SimulatedSnapshot | undefined;
};
/** The number of directory copies kept for rollback faults, one per server start. */
const rollbackCopiesMax = 2;

const initialMetadata: HardState = {
  term: 0 as Term,
  vote: undefined,
  config: undefined,
  ...emptyMetadata,
};

/** Holds the state that survives a server crash and simulates write latency. */
export class SimulatedDisk implements MetadataStore, DiskContent {
  directoryId: DirectoryId;
  incarnation = 0;
  log: LogContent = emptyLog;
  archive = new SimulatedArchiveDirectory();
  /** Multiplier for the write latency. */
  latencyFactor = 1;
  wipeCount = 0;
  readonly #serverId: NodeId;
  readonly #directoryName: string;
  readonly #latencyOptions: SimulationOptions['disk'];
  readonly #random: Random;
  #busyUntilMs = 0;
  /** When the last scheduled sync of a slow server starts. Writes join it until then. */
  #syncStartMs = 0;
  #snapshot: SimulatedSnapshot | undefined;
  #metadata = initialMetadata;
  /** Copies of the directory taken before each start, newest first. */
  #rollbackCopies: readonly DirectoryCopy[] = [];

  constructor(
    serverId: NodeId,
    timing: SimulationOptions['disk'],
    random: Random,
    name: string = serverId,
  ) {
    this.#serverId = serverId;
    this.#latencyOptions = timing;
    this.#random = random;
    this.directoryId = `${name}-0` as DirectoryId;
    this.#directoryName = name;
  }

  get term(): Term {
    return this.#metadata.term;
  }

  get vote(): NodeId | undefined {
    return this.#metadata.vote;
  }

  get config(): Config | undefined {
    return this.#metadata.config;
  }

  get leaseOwedMs(): number | undefined {
    return this.#metadata.leaseOwedMs;
  }

  get isDeparted(): boolean {
    return this.#metadata.isDeparted;
  }

  get isRecovering(): boolean {
    return this.#metadata.isRecovering;
  }

  get divergence(): Divergence | undefined {
    return this.#metadata.divergence;
  }

  get knownBoots(): readonly KnownBoot[] {
    return this.#metadata.knownBoots;
  }

  get isOutdated(): boolean {
    return this.#metadata.isOutdated;
  }

  get committed(): Position | undefined {
    return this.#metadata.committed;
  }

  get removedFrom(): Position | undefined {
    return this.#metadata.removedFrom;
  }

  persistVote(term: Term, vote: NodeId | undefined): void {
    this.update({ term, vote });
  }

  persistConfig(config: Config): void {
    this.update({ config });
  }

  update(patch: Partial<HardState>): void {
    this.#metadata = { ...this.#metadata, ...patch };
  }

  /** Schedules a write and returns its completion time. Writes complete in order. */
  scheduleWrite(nowMs: number, syncMs = 0): number {
    if (syncMs > 0 && nowMs > this.#syncStartMs) {
      this.#syncStartMs = Math.max(nowMs, this.#busyUntilMs);
      this.#busyUntilMs = this.#syncStartMs + syncMs;
    }
    const { latencyMs, jitterMs } = this.#latencyOptions;
    const durationMs = (latencyMs + this.#random.next() * jitterMs) * this.latencyFactor;
    this.#busyUntilMs = Math.max(nowMs + durationMs, this.#busyUntilMs);
    return this.#busyUntilMs;
  }

  get snapshot(): SimulatedSnapshot | undefined {
    return this.#snapshot;
  }

  /** The position after which a restarted server resumes applying entries. */
  get snapshotPosition(): Position {
    return this.#snapshot?.position ?? noPosition;
  }

  /**
   * Returns the log at startup, reset to the snapshot position if it does not contain that entry.
   */
  recover(): LogContent {
    const { position } = this.#snapshot ?? {};
    if (position !== undefined && !containsPosition(this.log, position)) {
      this.log = { base: position, entries: [] };
    }
    return this.log;
  }

  holdsDurably(log: LogContent, position: Position): boolean {
    return (
      position.index <= (this.#snapshot?.position.index ?? 0) || containsPosition(log, position)
    );
  }

  /** Restores the state from the snapshot, or creates an empty state if there is no snapshot. */
  load(
    supportedLevel: number,
    scriptUsage?: StateLimits['scriptUsage'],
    snapshot = this.#snapshot,
  ): ReplicatedState {
    const limits = { ...stateLimits, calls: simulatedCallLimits, supportedLevel, scriptUsage };
    if (snapshot === undefined) return createReplicatedState(limits);
    const builder = new StateBuilder(limits);
    for (const record of snapshot.records) builder.add(record);
    return builder.finish();
  }

  /** Saves a snapshot atomically. */
  save(position: Position, records: Iterable<Uint8Array>): void {
    this.storeSnapshot({
      position,
      records: Array.from(records, record => Uint8Array.from(record)),
    });
  }

  /** Replaces the stored snapshot unless that is newer than the given one. */
  storeSnapshot(snapshot: SimulatedSnapshot): void {
    if (snapshot.position.index >= (this.#snapshot?.position.index ?? 0)) this.#snapshot = snapshot;
  }

  /** Creates the replica state that a server has after starting from this disk. */
  boot(
    listedServers: readonly NodeId[],
    options: SimulationOptions,
    { seed, now, commandLevel }: { seed: number; now: MonotonicMs; commandLevel: number },
  ): Replica {
    const { directoryId, incarnation } = this;
    const { term, vote, config, ...otherMetadata } = this.#metadata;
    return createReplica({
      identity: {
        clusterName: 'simulated',
        proposedClusterId: `cluster-of-${directoryId}-${incarnation}` as ClusterId,
        id: this.#serverId,
        directoryId,
        incarnation,
        listedServers: listedServers.map(id => ({
          id,
          address: `${id}:1`,
          staysNonVoter: isListedAsNonVoter(options, id),
        })),
        membersHash: listedServers.join(),
        commandLevel,
      },
      persistent: {
        term,
        vote,
        config,
        metadata: otherMetadata,
        applied: this.snapshotPosition,
        log: this.#recoverLog(),
      },
      zone: options.zones?.[Number(this.#serverId.slice(1))],
      timings: options.timings,
      limits: options.limits,
      seed,
      now,
    });
  }

  /**
   * Builds the log state at startup. As with the real log, the term of the last compacted entry is
   * known only if the snapshot records it.
   */
  #recoverLog(): RecoveredLog {
    const recoveredLog = toRecoveredLog(this.log);
    const [firstEntry] = this.log.entries;
    const isCompacted = recoveredLog.base.index > 0 && firstEntry !== undefined;
    if (!isCompacted || firstEntry.index > (this.#snapshot?.position.index ?? 0))
      return recoveredLog;
    return { ...recoveredLog, base: { term: firstEntry.term, index: firstEntry.index } };
  }

  /**
   * Simulates missing or corrupt log files: drops a log suffix and marks the server as recovering.
   */
  loseLog(randomFraction: number): void {
    const { base, entries } = this.log;
    const { index } = this.snapshotPosition;
    // Keep entries that are not archived yet, or they would have to be fetched from a peer.
    const unarchivedCount = this.archive.throughIndex < index ? index - base.index : 0;
    const keptCount = randomFraction < 0.3 ? 0 : Math.floor(this.#random.next() * entries.length);
    this.log = { base, entries: entries.slice(0, Math.max(unarchivedCount, keptCount)) };
    this.update({ isRecovering: true });
  }

  /**
   * Simulates an unreadable snapshot. A compacted log is unusable without it and is dropped too.
   * Returns whether there was a snapshot.
   */
  loseSnapshot(): boolean {
    const hadSnapshot = this.#snapshot !== undefined;
    this.#snapshot = undefined;
    if (this.log.base.index > 0) {
      this.log = emptyLog;
      this.update({ isRecovering: true });
    }
    return hadSnapshot;
  }

  /** Saves a copy of the directory for a later rollback fault. */
  copy(): void {
    const { directoryId, incarnation, log } = this;
    const archive = this.archive.copy();
    const metadata = this.#metadata;
    const copy = {
      directoryId,
      incarnation,
      metadata,
      log,
      archive,
      snapshot: this.#snapshot,
    };
    this.#rollbackCopies = [copy, ...this.#rollbackCopies].slice(0, rollbackCopiesMax);
  }

  /**
   * Whether a copy of this data directory was saved `restartsAgo` restarts ago, after the server
   * had joined a cluster.
   */
  hasCopy(restartsAgo: number): boolean {
    const copy = this.#rollbackCopies[restartsAgo - 1];
    return copy?.directoryId === this.directoryId && copy.metadata.config !== undefined;
  }

  /** Persists the next incarnation number. Must run before the server sends any message. */
  beginIncarnation(randomValue: number): void {
    this.incarnation = nextIncarnation(this.incarnation, randomValue);
  }

  rollBack(restartsAgo: number): void {
    const copy = this.#rollbackCopies[restartsAgo - 1];
    if (copy === undefined) return;
    const { metadata, snapshot, archive, incarnation, log } = copy;
    Object.assign(this, { incarnation, log, archive: archive.copy() });
    this.#metadata = metadata;
    this.#snapshot = snapshot;
  }

  /** Replaces the data directory with an empty one. */
  wipe(): void {
    this.wipeCount += 1;
    this.directoryId = `${this.#directoryName}-${this.wipeCount}` as DirectoryId;
    this.incarnation = 0;
    this.#metadata = initialMetadata;
    this.log = emptyLog;
    this.archive = new SimulatedArchiveDirectory();
    this.#snapshot = undefined;
  }
}
