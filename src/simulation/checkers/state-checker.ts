import type { ByteString } from '../../common/codec/byte-string.ts';
import type { Entry } from '../../consensus/state/types.ts';
import { isHole } from '../../formats/journal-batch.ts';
import type { ConsistencyOptions, ReadGuarantee } from '../../host/core/read-barrier.ts';
import type { EntryPage, PageRequest } from '../../host/journal/journal-page.ts';
import { bullmqSlot } from '../../machines/bullmq/state.ts';
import type { MachineDefinition } from '../../machines/contract/definition.ts';
import type { States } from '../../machines/contract/draft.ts';
import { getState } from '../../machines/contract/draft.ts';
import { jobsSlot } from '../../machines/jobs/state.ts';
import { assertInvariant } from '../core/failure.ts';
import { omitClockFields, toCanonicalJson } from '../models/canonical.ts';
import type { JournalData, ModelJournalEntry } from '../models/journal-data.ts';
import { getJournalData, isTrimmed, selectModelEntries } from '../models/journal-model.ts';
import { getKeysData, getRevision, type KeyData, listRows, toItem } from '../models/keys/data.ts';
import { getLeases } from '../models/keys/leases-model.ts';
import { isDatable, judgeTruncation, passesAny } from '../models/lost-starts.ts';
import type { ModelDraft } from '../models/model-draft.ts';
import {
  ModelLog,
  type ModelStep,
  type QuotaOracle,
  serializeResults,
} from '../models/model-log.ts';
import { runModelQuery } from '../models/model-transaction.ts';
import { findBullmqMismatch, findBullmqViolation } from './bullmq-checker.ts';
import { ClockChecker } from './clock-checker.ts';
import { JobChecker } from './job-checker.ts';
import { findJobTableMismatch } from './job-table-checker.ts';
import { LeaseChecker } from './lease-checker.ts';

/** A server may fail to detect a system suspend shorter than this. */
const suspendToleranceMs = 15;

/** The value of one key after one revision; undefined when the key was deleted. */
export type KeyChange = {
  readonly revision: number;
  readonly key: string;
  readonly value: string | undefined;
};

/** The result of a read, with the server's applied index at that time. */
export type ObservedRead = {
  readonly key: ByteString;
  readonly value: ByteString | undefined;
  readonly index: number;
  readonly lastSeq: number;
  /** Identifies the server process that served the read. It changes when the server restarts. */
  readonly processName: string;
};

/** The result of reading a key at an old revision, with the server's applied index at that time. */
export type HistoricalRead = {
  readonly key: ByteString;
  readonly revision: number;
  readonly index: number;
  readonly rejectionReason: string | undefined;
  readonly items: readonly object[];
};

/** A keep-alive response received by a lease holder. */
export type KeepAliveResult = {
  readonly leases: readonly { readonly lease: number; readonly ttlMs: number }[];
  readonly index: number;
  /** The time at which the request reached the server. */
  readonly fromMs: number;
  /** The earliest time at which any of the leases could expire, as of the request. */
  readonly earliestExpiryMs: number;
};

/**
 * Applies committed entries to the reference models and checks server responses against the
 * resulting history. The models never restart, pause or load a snapshot.
 */
export class StateChecker {
  readonly #modelLog: ModelLog;
  readonly #changes: KeyChange[] = [];
  /** The expected apply results, serialized, by log index. */
  readonly #expectedResults: string[] = [];
  /** The key-value state at each revision. */
  readonly #keysByRevision: ReadonlyMap<string, KeyData>[] = [new Map()];
  /** The commit time of each entry, by log index. */
  readonly #committedAtMs: number[] = [];
  /** The highest applied index at which each server process has served a read. */
  readonly #lastReadIndexes = new Map<string, number>();
  /** All journal entries, in order. */
  readonly #journal: ModelJournalEntry[] = [];
  readonly #leasesByLockToken = new Map<number, number>();
  readonly #leaseChecker: LeaseChecker;
  readonly #clockChecker: ClockChecker;
  readonly jobs: JobChecker;

  constructor(clockDrift: number, machines?: readonly MachineDefinition[], quota?: QuotaOracle) {
    this.#modelLog = new ModelLog(machines, quota);
    this.#leaseChecker = new LeaseChecker(clockDrift);
    this.#clockChecker = new ClockChecker(clockDrift);
    this.jobs = new JobChecker(clockDrift);
  }

  /** The state of all reference models after the last committed entry. */
  get latest(): ModelDraft {
    const latestState = this.#modelLog.at();
    assertInvariant(latestState !== undefined, 'the reference models must have a current state');
    return latestState;
  }

  /** The state of all reference models after a committed entry. */
  at(index: number): ModelDraft {
    const state = this.#modelLog.at(index);
    assertInvariant(state !== undefined, `entry ${index} was never committed`);
    return state;
  }

  /** Every committed journal entry, including the trimmed ones. */
  get journal(): readonly ModelJournalEntry[] {
    return this.#journal;
  }

  /**
   * Applies a committed entry to the reference models. Call it in log order, with times from the
   * simulator's global clock.
   */
  applyCommitted(entry: Entry, appendedAtMs: number, committedAtMs: number): void {
    const { applied, steps } = this.#modelLog.apply(entry);
    this.#expectedResults[entry.index] = serializeResults(applied);
    this.#committedAtMs[entry.index] = committedAtMs;
    if (entry.kind === 'command')
      this.#clockChecker.checkCommand(this.latest.at.nowMs, appendedAtMs);
    for (const step of steps) {
      this.#recordChanges(step);
      this.#leaseChecker.checkTransaction(step, appendedAtMs);
      this.jobs.checkTransaction(step, appendedAtMs);
    }
  }

  #recordChanges({ before, after }: ModelStep): void {
    for (const { entries } of getJournalData(after).appendedBatches) this.#journal.push(...entries);
    const { keys: keysBefore } = getKeysData(before);
    const { keys: keysAfter, locks, hasChanges } = getKeysData(after);
    if (!hasChanges) return;
    for (const { token, lease } of locks.values()) this.#leasesByLockToken.set(token, lease);
    const revision = getRevision(after);
    this.#keysByRevision[revision] = keysAfter;
    const allKeys = [...new Set([...keysBefore.keys(), ...keysAfter.keys()])].sort((a, b) =>
      a < b ? -1 : 1,
    );
    for (const key of allKeys) {
      const record = keysAfter.get(key);
      if (record !== keysBefore.get(key))
        this.#changes.push({ revision, key, value: record?.value });
    }
  }

  /** Returns the serialized results that applying the entry must produce on every server. */
  outcomesAt(index: number): string | undefined {
    return this.#expectedResults[index];
  }

  /** Returns the first and last journal sequence numbers of a committed batch. */
  batch(batchId: string): { readonly first: number; readonly last: number } | undefined {
    return getJournalData(this.latest).batches.get(batchId);
  }

  /** Returns the highest applied index at which the given server process has served a read. */
  lastReadIndex(serverName: string): number {
    return this.#lastReadIndexes.get(serverName) ?? 0;
  }

  /**
   * Checks that a read matches the model at its applied index, and that this index is at least the
   * highest one the server had exposed when the read began. Concurrent reads may finish in any
   * order.
   */
  checkRead(read: ObservedRead, lastReadIndex: number): void {
    const state = this.#checkReadIndex(read, lastReadIndex);
    const value = getKeysData(state).keys.get(read.key)?.value;
    assertInvariant(
      read.value === value,
      `reading ${read.key} at index ${read.index} returned ${read.value}, expected ${value}`,
    );
    const { lastSeq } = getJournalData(state);
    assertInvariant(
      read.lastSeq === lastSeq,
      `a read at index ${read.index} saw ${read.lastSeq} journal entries, expected ${lastSeq}`,
    );
  }

  #checkReadIndex(
    { index, processName }: Pick<ObservedRead, 'index' | 'processName'>,
    lastReadIndex: number,
  ): ModelDraft {
    assertInvariant(
      index >= lastReadIndex,
      `${processName} served a read at index ${index}, expected at least ${lastReadIndex}`,
    );
    this.#lastReadIndexes.set(processName, Math.max(index, this.lastReadIndex(processName)));
    const state = this.#modelLog.at(index);
    assertInvariant(state !== undefined, `a read was served at uncommitted index ${index}`);
    return state;
  }

  /** Checks that a query result equals the model's result at the same log index. */
  checkQuery(
    name: string,
    query: object,
    read: { readonly answer: unknown; readonly index: number; readonly processName: string },
    lastReadIndex: number,
  ): void {
    const state = this.#checkReadIndex(read, lastReadIndex);
    const expected = toCanonicalJson(omitClockFields(runModelQuery(state, name, query)));
    const actual = toCanonicalJson(omitClockFields(read.answer));
    const description = `${name} ${JSON.stringify(query)} at index ${read.index}`;
    assertInvariant(actual === expected, `${description} returned ${actual}, expected ${expected}`);
  }

  /** Checks a server's jobs against the models at the same log index. */
  checkJobs(serverName: string, states: States, index: number): void {
    const state = this.#modelLog.at(index);
    assertInvariant(
      state !== undefined,
      `${serverName} has applied entry ${index}, which was never committed`,
    );
    const jobs = getState(states, jobsSlot);
    const bullmq = getState(states, bullmqSlot);
    const mismatch =
      findJobTableMismatch(jobs, state) ??
      findBullmqMismatch(bullmq, state) ??
      findBullmqViolation(bullmq, jobs);
    assertInvariant(
      mismatch === undefined,
      `the job table of ${serverName} is wrong at index ${index}: ${mismatch}`,
    );
  }

  /**
   * Checks a historical read, which must be rejected if the revision is compacted or in the future.
   */
  checkHistoricalRead({ key, revision, index, rejectionReason, items }: HistoricalRead): void {
    const state = this.#modelLog.at(index);
    assertInvariant(state !== undefined, `a read was served at uncommitted index ${index}`);
    const { oldestRevision, revision: newestRevision } = getKeysData(state);
    const expectedReason =
      revision < oldestRevision ? 'forgotten' : revision > newestRevision ? 'future' : undefined;
    const description = `reading ${key} at revision ${revision} (applied index ${index})`;
    assertInvariant(
      rejectionReason === expectedReason,
      `${description} had rejection reason ${rejectionReason}, expected ${expectedReason}`,
    );
    if (expectedReason !== undefined) return;
    const bounds = { start: key, end: `${key}\0` };
    const rows = listRows(this.#keysByRevision[revision] ?? new Map(), bounds);
    const expected = toCanonicalJson(omitClockFields(rows.map(row => toItem(row, true))));
    const actual = toCanonicalJson(omitClockFields(items));
    assertInvariant(actual === expected, `${description} returned ${actual}, expected ${expected}`);
  }

  /**
   * Checks that a bounded-staleness read misses no commit older than its reported staleness (B1).
   */
  checkStaleness(
    { index }: Pick<ObservedRead, 'index'>,
    { staleMs }: ReadGuarantee,
    { maxStalenessMs }: ConsistencyOptions,
    nowMs: number,
  ): void {
    const ageMs = staleMs ?? Number.POSITIVE_INFINITY;
    assertInvariant(
      ageMs <= maxStalenessMs,
      `B1: a read is ${ageMs} ms stale; the limit is ${maxStalenessMs} ms`,
    );
    const nextCommitAtMs = this.#committedAtMs[index + 1];
    const isWithinStaleness =
      nextCommitAtMs === undefined || nextCommitAtMs > nowMs - ageMs - suspendToleranceMs;
    assertInvariant(
      isWithinStaleness,
      `B1: a read that reports ${ageMs} ms of staleness misses entry ${index + 1}, ` +
        `committed ${nowMs - (nextCommitAtMs ?? 0)} ms ago`,
    );
  }

  /**
   * Checks a keep-alive response: live leases get their full TTL, and none is reported expired
   * early.
   */
  checkKeepAlive(
    { leases, index, fromMs, earliestExpiryMs }: KeepAliveResult,
    nowMs: number,
  ): void {
    const state = this.#modelLog.at(index);
    assertInvariant(state !== undefined, `a keep-alive was served at uncommitted index ${index}`);
    for (const { lease, ttlMs } of leases) {
      const grantedLease = getLeases(state).get(lease);
      const isValidTtl = ttlMs === 0 || ttlMs === grantedLease?.ttlMs;
      assertInvariant(
        isValidTtl,
        `lease ${lease} was kept alive for ${ttlMs} ms, expected ${grantedLease?.ttlMs}`,
      );
      if (grantedLease === undefined) continue;
      if (ttlMs > 0) this.#leaseChecker.checkKeepAlive(lease, grantedLease, fromMs);
      else
        assertInvariant(
          nowMs >= earliestExpiryMs,
          `lease ${lease} was reported as expired too early`,
        );
    }
  }

  /** Whether a leader has let the lease expire with which a lock had this token. */
  hasLockExpired(token: number): boolean {
    const lease = this.#leasesByLockToken.get(token);
    return lease === undefined || this.#leaseChecker.hasExpired(lease);
  }

  /** Returns the earliest time at which any of the leases may expire. */
  earliestExpiryMs(leases: readonly number[]): number {
    return Math.min(...leases.map(lease => this.#leaseChecker.earliestExpiryMs(lease)));
  }

  /**
   * Returns the first committed change to a key under `prefix` at or after `offset` in the change
   * history, and the offset at which to continue.
   */
  nextChange(prefix: string, offset: number): { change: KeyChange; offset: number } | undefined {
    for (let next = offset; next < this.#changes.length; next += 1) {
      const change = this.#changes[next];
      if (change?.key.startsWith(prefix)) return { change, offset: next + 1 };
    }
    return undefined;
  }

  /** Checks a page that was read at an applied index. It may leave out trimmed entries only. */
  checkJournalPage(request: Omit<PageRequest, 'throughSeq'>, page: EntryPage, index: number): void {
    const data = getJournalData(this.#modelLog.at(index) ?? this.latest);
    const { firstSeq, lastSeq, trims } = data;
    const firstKept = Math.max(page.firstKept, firstSeq);
    // A page starts at its reader's position if the trim has taken no entry of its filter.
    const { stream, prefix, from } = request;
    const [missed] = selectModelEntries(this.#journal.slice(0, firstSeq - 1), {
      stream,
      prefix,
      from,
    }).filter(entry => !isTrimmed(trims, entry));
    assertInvariant(
      page.firstKept === firstKept || (page.firstKept === from && missed === undefined),
      `journal entry ${page.firstKept} was served after it was trimmed`,
    );
    assertInvariant(
      firstKept <= getJournalData(this.latest).firstSeq,
      `the journal starts at ${firstKept} without a trim`,
    );
    const entries = page.entries.filter(entry => !isHole(entry));
    // The files of a server that is catching up can be ahead of its state.
    const isServed = (entry: ModelJournalEntry): boolean =>
      !isTrimmed(
        entries.some(({ seq }) => seq === entry.seq) ? trims : getJournalData(this.latest).trims,
        entry,
      );
    const matches = selectModelEntries(this.#journal.slice(firstKept - 1, lastSeq), request).filter(
      isServed,
    );
    const expected = JSON.stringify(matches.slice(0, request.limit));
    const actual = JSON.stringify(
      entries.map(({ seq, wallMs, stream, trace, data }) => ({
        seq,
        wallMs,
        stream,
        trace,
        text: Buffer.from(data).toString(),
      })),
    );
    const read = `the journal read ${JSON.stringify(request)}`;
    assertInvariant(actual === expected, `${read} returned ${actual}, expected ${expected}`);
    assertInvariant(
      page.next !== undefined || matches.length <= request.limit,
      `${read} ended early`,
    );
    const isRight = this.#isTruncationRight(data, request, { ...page, entries, firstKept });
    assertInvariant(isRight, `${read} misreports a truncated stream`);
  }

  #isTruncationRight(
    { lastSeq, lastUntimedSeq, trims, streams }: JournalData,
    request: Omit<PageRequest, 'throughSeq'>,
    page: EntryPage,
  ): boolean {
    const { firstKept } = page;
    const starts = new Map<string | undefined, number>(
      streams.map(({ name, first }) => [name, first]),
    );
    const { cuts = [], declared = [] } = Object.groupBy(trims, ({ from }) =>
      from === undefined ? 'cuts' : 'declared',
    );
    const lost = this.#journal
      .slice(0, lastSeq)
      .filter(entry => entry.seq >= (starts.get(entry.stream) ?? Infinity))
      .filter(entry => entry.seq < firstKept || isTrimmed(cuts, entry));
    const isKnown = (entry: ModelJournalEntry): boolean =>
      isDatable(this.#journal, lastUntimedSeq, entry, request);
    const { must, may } = judgeTruncation(lost, request, page, isKnown);
    const passed = selectModelEntries(this.#journal.slice(firstKept - 1, lastSeq), request).filter(
      entry => isTrimmed(declared, entry) && !isTrimmed(cuts, entry) && isKnown(entry),
    );
    return page.isTruncated
      ? may || declared.length > 0
      : !must && !passesAny(passed, request, page);
  }

  /** Returns the history offset of the first change after `revision`. */
  offsetAfter(revision: number): number {
    return this.#changes.findLastIndex(change => change.revision <= revision) + 1;
  }
}
