import type { ConditionReport } from '../../common/conditions/condition.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import type { JournalLimits } from '../../common/journal-limits.ts';
import type { Entry } from '../../consensus/state/types.ts';
import { type ArchivedBatch, isHole } from '../../formats/journal-batch.ts';
import { isAppend } from '../../machines/journal/appends.ts';
import { decodeCommand } from '../../machines/runtime/command.ts';
import { isLegacyCommand } from '../../machines/runtime/legacy/old-command.ts';
import type { Clock } from '../core/environment.ts';
import {
  firstRetainedSeq,
  firstUntrimmedSeq,
  getJournalState,
  type JournalSources,
  readBatches,
  readLogEntries,
} from '../journal/journal-reader.ts';
import type { EntryDates } from './entry-dates.ts';
import { findAgeLimit, findLogSizeLimit } from './journal-limits.ts';
import type { LogPurger } from './log-purger.ts';
import { StreamPurger } from './stream-purger.ts';

/** Interval at which dropped entries are recorded and whole archive files are deleted. */
export const retentionIntervalMs = 2000;
/**
 * Minimum interval between two purges, which rewrite an archive file and may take a snapshot. A
 * full disk cannot wait that long.
 */
const purgeIntervalMs = 60_000;
const fullDiskPurgeIntervalMs = 5000;
/** A failure becomes a condition after this time, because a short backup can cause one. */
const failureGraceMs = 150_000;

export type JournalRetentionOptions = {
  readonly limits: JournalLimits;
  readonly getMajorityLimits: () => JournalLimits;
  readonly dates: Pick<EntryDates, 'get' | 'onApplied'>;
  readonly sources: JournalSources;
  readonly clock: Clock;
  readonly purger: Pick<LogPurger, 'purge' | 'stop'>;
  readonly isDiskFull: () => boolean;
  /** How long a purge that is due waits for those of other servers. Default: not at all. */
  readonly getPurgeDelayMs?: () => number;
  readonly onFailure: (error: Error) => void;
};

/**
 * Deletes trimmed and expired journal entries from this server's archive and log. It needs no new
 * writes, and derives its work from the state and the files, so it continues after a restart.
 */
export class JournalRetention {
  readonly #options: JournalRetentionOptions;
  readonly #streams: StreamPurger;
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
    this.#streams = new StreamPurger(options.sources);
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

  onApplied(entry: Entry): void {
    this.#options.dates.onApplied(entry);
    this.#streams.collect();
  }

  /** Takes over the cluster's trims. Call it whenever the state has advanced. */
  onTrimmed(): void {
    const { state, archive } = this.#options.sources;
    if (firstUntrimmedSeq(state) <= archive.expiredBefore && !this.#streams.hasWork) return;
    archive.expireBefore(firstUntrimmedSeq(state));
    this.#schedulePass(0);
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
      await this.#purgeStreams();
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
          this.#schedulePass(retentionIntervalMs);
        });
    });
  }

  get #needsPurge(): boolean {
    return this.#holdsDroppedEntries || this.#streams.hasWork;
  }

  get #holdsDroppedEntries(): boolean {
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
    const { clock, isDiskFull, sources } = this.#options;
    await this.#dropFiles();
    if (!this.#needsPurge) this.#failure = undefined;
    const intervalMs = isDiskFull() ? fullDiskPurgeIntervalMs : purgeIntervalMs;
    if (clock.monotonicNow() - this.#purgedAtMs < intervalMs) return;
    const { maxBytes } = this.#getLimits();
    if (isDiskFull() && maxBytes !== undefined) {
      // A full disk cannot archive, so the size limit must apply to the entries in the log.
      sources.archive.expireBefore(await findLogSizeLimit(sources, maxBytes));
      await this.#dropFiles();
    }
    if (!this.#takePurgeTurn()) return;
    try {
      if (this.#holdsDroppedEntries) await this.#purgeDroppedEntries();
    } finally {
      await this.#purgeStreams();
    }
    this.#failure = undefined;
  }

  async #purgeDroppedEntries(): Promise<void> {
    const { sources, purger } = this.#options;
    const { expiredBefore } = sources.archive;
    // If the check cannot read the files, assume the worst.
    const isInLog = await logHoldsDroppedEntries(sources).catch(() => true);
    if (isInLog) await purger.purge();
    await this.#purgeArchive(expiredBefore);
    this.#purgedBefore = expiredBefore;
  }

  #purgeStreams(): Promise<void> {
    return this.#streams.purge({
      purgeLog: () => this.#options.purger.purge(),
      onStep: () =>
        this.#isStopped
          ? Promise.reject(new Error('the server is shutting down'))
          : this.#dropFiles(),
    });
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

  /** Returns the limits by which this server drops entries, and the first entry that it must keep. */
  #getLimits(): JournalLimits & { readonly keptSeq: number } {
    const {
      limits,
      getMajorityLimits,
      isDiskFull,
      sources: { state },
    } = this.#options;
    const keptSeq = Number.POSITIVE_INFINITY;
    if (state.level < featureLevels.streamTrims) return { ...limits, keptSeq };
    if (!isDiskFull()) return { ...limits, keptSeq: getJournalState(state).expiredBefore };
    // The disk may have no room for the leader's decision.
    const majority = getMajorityLimits();
    const loosen = (name: keyof JournalLimits): number | undefined =>
      limits[name] && majority[name] && Math.max(limits[name], majority[name]);
    return { maxBytes: loosen('maxBytes'), maxAgeMs: loosen('maxAgeMs'), keptSeq };
  }

  async #dropFiles(): Promise<void> {
    const { dates, sources } = this.#options;
    const { archive } = sources;
    const { maxBytes, maxAgeMs, keptSeq } = this.#getLimits();
    // Free space first, because finding the age of entries can take a while.
    await archive.drop(maxBytes, keptSeq);
    const basis = maxAgeMs && keptSeq > firstRetainedSeq(sources) && dates.get();
    if (!basis) return;
    archive.expireBefore(Math.min(keptSeq, await findAgeLimit(sources, basis, maxAgeMs)));
    await archive.drop();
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
    const retainedCount =
      entry.index === oldestBatch?.index && !isHole(oldestBatch) ? oldestBatch.count : 0;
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
