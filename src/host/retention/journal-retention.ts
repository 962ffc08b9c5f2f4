import type { ConditionReport } from '../../common/conditions/condition.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import type { JournalLimits } from '../../common/journal-limits.ts';
import type { Entry } from '../../consensus/state/types.ts';
import type { Clock } from '../core/environment.ts';
import {
  firstRetainedSeq,
  firstUntrimmedSeq,
  getJournalState,
  type JournalSources,
} from '../journal/journal-reader.ts';
import type { EntryDates } from './entry-dates.ts';
import { usesGroups } from './group-proposer.ts';
import { findAgeLimit, findLogSizeLimit, skipHidden } from './journal-limits.ts';
import { JournalPurger } from './journal-purger.ts';
import type { JournalUsage } from './journal-usage.ts';
import type { LogPurger } from './log-purger.ts';

/** Interval at which dropped entries are recorded and whole archive files are deleted. */
export const retentionIntervalMs = 2000;
/**
 * Minimum interval between two purges, which rewrite an archive file and may take a snapshot. A
 * full disk cannot wait that long.
 */
const purgeIntervalMs = 60_000;
const fullDiskPurgeIntervalMs = 5000;
/** Minimum interval between two purges that include the trims of groups, unless the disk is full. */
const groupPurgeIntervalMs = 24 * 3_600_000;
/** A failure becomes a condition after this time, because a short backup can cause one. */
const failureGraceMs = 150_000;

export type JournalRetentionOptions = {
  readonly limits: JournalLimits;
  readonly getMajorityLimits: () => JournalLimits;
  readonly dates: Pick<EntryDates, 'get' | 'onApplied'>;
  readonly sources: JournalSources;
  readonly usage: JournalUsage;
  readonly clock: Clock;
  readonly purger: Pick<LogPurger, 'purge' | 'stop'>;
  readonly isDiskFull: () => boolean;
  readonly onFailure: (error: Error) => void;
};

/**
 * Schedules the deletion of hidden journal entries, and applies this server's own limits. It needs no
 * new writes, and derives its work from the state and the files, so it continues after a restart.
 */
export class JournalRetention {
  readonly #options: JournalRetentionOptions;
  readonly #purger: JournalPurger;
  #groupsPurgedAtMs = Number.NEGATIVE_INFINITY;
  #purgedAtMs = Number.NEGATIVE_INFINITY;
  #failure: { readonly message: string; readonly sinceMs: number } | undefined;
  #tasks: Promise<unknown> = Promise.resolve();
  #cancelTimer: (() => void) | undefined;
  #isStopped = false;

  constructor(options: JournalRetentionOptions) {
    this.#options = options;
    this.#purger = new JournalPurger(options.sources, options.usage);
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
  }

  /** Takes over the cluster's trims. Call it whenever the state has advanced. */
  onTrimmed(): void {
    const { state, archive } = this.#options.sources;
    if (firstUntrimmedSeq(state) <= archive.expiredBefore && !this.#hasWork) return;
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
      const { sources, purger } = this.#options;
      sources.archive.expireBefore(firstRetainedSeq(sources));
      await purger.purge(() => true);
      const purgeLog = (): Promise<void> => Promise.resolve();
      await this.#purger.purge({ purgeLog, onStep: this.#onStep, includesGroups: true });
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
    if (!(hasLimit || this.#hasWork) || this.#isStopped || this.#cancelTimer !== undefined) return;
    this.#cancelTimer = sources.timers.after(delayMs, () => {
      this.#enqueue(() => this.#runPass())
        .catch((error: Error) => this.#reportFailure(error))
        .finally(() => {
          this.#cancelTimer = undefined;
          this.#schedulePass(retentionIntervalMs);
        });
    });
  }

  get #hasWork(): boolean {
    return this.#purger.hasWork || this.#purger.hasGroupWork;
  }

  get #areGroupsDue(): boolean {
    const { clock, isDiskFull } = this.#options;
    const elapsedMs = clock.monotonicNow() - this.#groupsPurgedAtMs;
    return this.#purger.hasGroupWork && (isDiskFull() || elapsedMs >= groupPurgeIntervalMs);
  }

  readonly #onStep = (): Promise<void> =>
    this.#isStopped ? Promise.reject(new Error('the server is shutting down')) : this.#dropFiles();

  #reportFailure(error: Error): void {
    const { message } = error;
    if (this.#isStopped || message === this.#failure?.message) return;
    const sinceMs = this.#failure?.sinceMs ?? this.#options.clock.monotonicNow();
    this.#failure = { message, sinceMs };
    this.#options.onFailure(error);
  }

  async #runPass(): Promise<void> {
    await this.#dropFiles();
    try {
      await this.#purgeIfDue();
    } finally {
      await this.#purger.compact(this.#onStep);
    }
    if (!this.#purger.hasWork && !this.#areGroupsDue) this.#failure = undefined;
  }

  async #purgeIfDue(): Promise<void> {
    const { clock, isDiskFull, sources, purger } = this.#options;
    const intervalMs = isDiskFull() ? fullDiskPurgeIntervalMs : purgeIntervalMs;
    if (clock.monotonicNow() - this.#purgedAtMs < intervalMs) return;
    const { maxBytes, keptSeq } = this.#getLimits();
    if (isDiskFull() && maxBytes !== undefined && keptSeq > firstRetainedSeq(sources)) {
      // A full disk cannot archive, so the size limit must apply to the entries in the log.
      sources.archive.expireBefore(Math.min(keptSeq, await findLogSizeLimit(sources, maxBytes)));
      await this.#dropFiles();
    }
    const includesGroups = this.#areGroupsDue;
    if (!includesGroups && !this.#purger.hasWork) return;
    this.#purgedAtMs = clock.monotonicNow();
    await this.#purger.purge({
      purgeLog: () => purger.purge(isDiskFull),
      onStep: this.#onStep,
      includesGroups,
    });
    if (includesGroups) this.#groupsPurgedAtMs = clock.monotonicNow();
    this.#failure = undefined;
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
    // With rules, the oldest entries need not be those that go.
    if (!isDiskFull() || usesGroups(state))
      return { ...limits, keptSeq: getJournalState(state).expiredBefore };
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
    const ageLimit = await findAgeLimit(sources, basis, maxAgeMs);
    // The leader's decision can hide the streams that it forgets, so that their age is unknown here.
    const hiddenEnd = Number.isFinite(keptSeq) ? await skipHidden(sources, ageLimit, keptSeq) : 1;
    archive.expireBefore(Math.min(keptSeq, Math.max(ageLimit, hiddenEnd)));
    await archive.drop();
  }
}
