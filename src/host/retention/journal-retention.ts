import type { ConditionReport } from '../../common/conditions/condition.ts';
import type { Entry } from '../../consensus/state/types.ts';
import type { ArchivedBatch } from '../../formats/journal-batch.ts';
import { isAppend } from '../../machines/journal/appends.ts';
import { decodeCommand } from '../../machines/runtime/command.ts';
import { isLegacyCommand } from '../../machines/runtime/legacy/old-command.ts';
import type { Clock } from '../core/environment.ts';
import {
  firstRetainedSeq,
  firstUntrimmedSeq,
  type JournalSources,
  readBatches,
  readLogEntries,
  readUnarchivedBatches,
} from '../journal/journal-reader.ts';
import { JournalAges } from './journal-ages.ts';
import type { LogPurger } from './log-purger.ts';

/** Interval at which dropped entries are recorded and whole archive files are deleted. */
const passIntervalMs = 2000;
/**
 * Minimum interval between two purges, which rewrite an archive file and may take a snapshot. A
 * full disk cannot wait that long.
 */
const purgeIntervalMs = 60_000;
const fullDiskPurgeIntervalMs = 5000;
/** A failure becomes a condition after this time, because a short backup can cause one. */
const failureGraceMs = 150_000;

/** This server's limits on the journal. Undefined means unlimited. */
export type Retention = {
  readonly maxBytes: number | undefined;
  readonly maxAgeMs: number | undefined;
};

export type JournalRetentionOptions = {
  readonly limits: Retention;
  readonly sources: JournalSources;
  readonly clock: Clock;
  readonly purger: Pick<LogPurger, 'purge' | 'stop'>;
  readonly isDiskFull: () => boolean;
  /** How long a purge that is due waits for those of other servers. Default: not at all. */
  readonly getPurgeDelayMs?: () => number;
  readonly onFailure: (error: Error) => void;
  /** Called after each periodic attempt to drop entries. */
  readonly onPass?: () => void;
};

/**
 * Deletes trimmed and expired journal entries from this server's archive and log. It needs no new
 * writes, and derives its work from the state and the files, so it continues after a restart.
 */
export class JournalRetention {
  readonly #options: JournalRetentionOptions;
  readonly #ages: JournalAges;
  /** The highest difference seen between an applied entry's timestamp and the monotonic clock. */
  #stampOffsetMs: number;
  /** No file holds an entry before this one. */
  #purgedBefore = 1;
  #purgedAtMs = Number.NEGATIVE_INFINITY;
  /** When the purge that waits for its turn became due. */
  #dueAtMs: number | undefined;
  #failure: { readonly message: string; readonly sinceMs: number } | undefined;
  #tasks: Promise<unknown> = Promise.resolve();
  #cancelTimer: (() => void) | undefined;
  #isStopped = false;

  constructor(options: JournalRetentionOptions) {
    this.#options = options;
    this.#ages = new JournalAges(options.sources);
    this.#stampOffsetMs = options.sources.state.clock.wallMs - options.clock.monotonicNow();
  }

  start(): void {
    this.onTrimmed();
    this.#schedulePass(0);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancelTimer?.();
    this.#options.purger.stop();
    await this.#tasks;
  }

  /** Records the timestamp of an applied log entry. */
  onApplied(wallMs: number): void {
    const { limits, clock } = this.#options;
    if (limits.maxAgeMs === undefined) return;
    this.#stampOffsetMs = Math.max(this.#stampOffsetMs, wallMs - clock.monotonicNow());
  }

  /** Takes over the cluster's trim. Call it whenever the state has advanced. */
  onTrimmed(): void {
    const { state, archive } = this.#options.sources;
    if (firstUntrimmedSeq(state) <= archive.expiredBefore) return;
    archive.expireBefore(firstUntrimmedSeq(state));
    this.#schedulePass(0);
  }

  /** Hides the entries beyond the age limit. Call it before serving entries. */
  async expire(): Promise<void> {
    const { limits, clock, sources } = this.#options;
    if (limits.maxAgeMs === undefined) return;
    // Trust our wall clock only as far as the log's timestamps confirm it. A clock that jumps
    // ahead, or a suspended leader whose timestamps lag, would otherwise expire entries early.
    const nowMs = Math.min(clock.wallNow(), clock.monotonicNow() + this.#stampOffsetMs);
    sources.archive.expireBefore(await this.#ages.findFirstAfter(nowMs - limits.maxAgeMs));
  }

  /**
   * Takes a snapshot, and deletes the log behind it and all dropped entries in the archive. Rejects
   * if any of them remain.
   */
  purgeAll(): Promise<void> {
    return this.#enqueue(async () => {
      await this.#dropFiles();
      const firstSeq = firstRetainedSeq(this.#options.sources);
      await this.#options.purger.purge();
      await this.#purgeArchive(firstSeq);
      this.#purgedBefore = firstSeq;
    });
  }

  listConditions(self: string): ConditionReport[] {
    if (this.#failure === undefined) return [];
    const { message, sinceMs } = this.#failure;
    if (this.#options.clock.monotonicNow() - sinceMs < failureGraceMs) return [];
    return [{ code: 'retentionFailing', cause: `${self} cannot delete old entries: ${message}` }];
  }

  #enqueue(run: () => Promise<void>): Promise<void> {
    const task = this.#tasks.then(() => {
      if (this.#isStopped) throw new Error('the server is shutting down');
      return run();
    });
    this.#tasks = task.catch(() => undefined);
    return task;
  }

  #schedulePass(delayMs: number): void {
    const { limits, sources } = this.#options;
    const hasLimit = limits.maxAgeMs !== undefined || limits.maxBytes !== undefined;
    const hasWork = hasLimit || this.#needsPurge;
    if (!hasWork || this.#isStopped || this.#cancelTimer !== undefined) return;
    this.#cancelTimer = sources.timers.after(delayMs, () => {
      this.#enqueue(() => this.#runPass())
        .catch((error: Error) => this.#reportFailure(error))
        .finally(() => {
          this.#cancelTimer = undefined;
          this.#schedulePass(passIntervalMs);
        });
    });
  }

  get #needsPurge(): boolean {
    const { archive } = this.#options.sources;
    const { expiredBefore } = archive;
    return expiredBefore > this.#purgedBefore || archive.holdsEntriesBefore(expiredBefore);
  }

  #reportFailure(error: Error): void {
    const { message } = error;
    if (this.#isStopped || message === this.#failure?.message) return;
    const sinceMs = this.#failure?.sinceMs ?? this.#options.clock.monotonicNow();
    this.#failure = { message, sinceMs };
    this.#options.onFailure(error);
  }

  async #runPass(): Promise<void> {
    const { clock, isDiskFull, limits, sources, purger } = this.#options;
    await this.#dropFiles();
    this.#options.onPass?.();
    if (!this.#needsPurge) this.#failure = undefined;
    const intervalMs = isDiskFull() ? fullDiskPurgeIntervalMs : purgeIntervalMs;
    if (clock.monotonicNow() - this.#purgedAtMs < intervalMs) return;
    if (isDiskFull() && limits.maxBytes !== undefined) {
      // A full disk cannot archive, so the size limit must apply to the entries in the log.
      sources.archive.expireBefore(await findFirstSeqWithin(sources, limits.maxBytes));
      await this.#dropFiles();
    }
    if (!this.#takePurgeTurn()) return;
    const { expiredBefore } = sources.archive;
    // If the check cannot read the files, assume the worst.
    const isInLog = await logHoldsDroppedEntries(sources).catch(() => true);
    if (isInLog) await purger.purge();
    await this.#purgeArchive(expiredBefore);
    this.#purgedBefore = expiredBefore;
    this.#failure = undefined;
  }

  /** Returns whether a purge is due and may start now. */
  #takePurgeTurn(): boolean {
    const { clock, isDiskFull, getPurgeDelayMs } = this.#options;
    const nowMs = clock.monotonicNow();
    this.#dueAtMs = this.#needsPurge ? (this.#dueAtMs ?? nowMs) : undefined;
    if (this.#dueAtMs === undefined) return false;
    if (!isDiskFull() && nowMs < this.#dueAtMs + (getPurgeDelayMs?.() ?? 0)) return false;
    // Count the interval without the delay, or the servers' turns would drift into each other.
    this.#purgedAtMs = this.#dueAtMs;
    this.#dueAtMs = undefined;
    return true;
  }

  async #dropFiles(): Promise<void> {
    const { limits, sources } = this.#options;
    // Free space first, because finding the age of entries can take a while.
    await sources.archive.drop(limits.maxBytes);
    await this.expire();
    await sources.archive.drop(limits.maxBytes);
  }

  /** Deletes the entries before `seq` from the archive. */
  async #purgeArchive(seq: number): Promise<void> {
    const { archive } = this.#options.sources;
    await archive.drop();
    await archive.rewriteOldestFile();
    if (!archive.holdsEntriesBefore(seq)) return;
    throw new Error(
      `journal entries before ${seq} are still in the archive, because a backup or a peer is ` +
        'reading them or their file is corrupt',
    );
  }
}

/** Whether the Raft log may still hold a journal entry that is no longer retained. */
async function logHoldsDroppedEntries(sources: JournalSources): Promise<boolean> {
  const { log, state } = sources;
  const { appliedIndex } = state;
  const oldestBatch = await readOldestBatch(sources);
  const throughIndex = oldestBatch?.index ?? appliedIndex;
  for await (const entry of readLogEntries(sources, log.firstIndex, throughIndex)) {
    const retainedCount = entry.index === oldestBatch?.index ? oldestBatch.count : 0;
    if (countAppendedEntries(entry) > retainedCount) return true;
  }
  return false;
}

async function readOldestBatch(sources: JournalSources): Promise<ArchivedBatch | undefined> {
  for await (const batch of readBatches(sources, firstRetainedSeq(sources))) return batch;
  return undefined;
}

/** Returns an upper bound on the number of journal entries in a log entry. */
function countAppendedEntries({ kind, payload }: Entry): number {
  if (kind === 'noop') return 0;
  if (isLegacyCommand(payload)) return Number.POSITIVE_INFINITY;
  const command = decodeCommand(payload);
  if (command.type !== 'transact') return 0;
  return command.items
    .flatMap(({ transaction }) => [...transaction.success, ...transaction.failure])
    .reduce((sum, operation) => sum + (isAppend(operation) ? operation.count : 0), 0);
}

/**
 * Returns the sequence number from which the journal entries that are only in the Raft log fit in
 * `maxBytes`, or 1 if they all do.
 */
async function findFirstSeqWithin(sources: JournalSources, maxBytes: number): Promise<number> {
  const sizes: { readonly endSeq: number; readonly sizeBytes: number }[] = [];
  for await (const batch of readUnarchivedBatches(sources, sources.state.appliedIndex)) {
    sizes.push({ endSeq: batch.firstSeq + batch.count, sizeBytes: batch.data.length });
  }
  let totalBytes = 0;
  for (const { endSeq, sizeBytes } of sizes.reverse()) {
    totalBytes += sizeBytes;
    if (totalBytes > maxBytes) return endSeq;
  }
  return 1;
}
