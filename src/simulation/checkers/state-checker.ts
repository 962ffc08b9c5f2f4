import type { ByteString } from '../../common/codec/byte-string.ts';
import type { Entry } from '../../consensus/state/types.ts';
import type { JournalEntry } from '../../host/core/journal-reader.ts';
import type { ConsistencyDemand, Warrant } from '../../host/core/read-barrier.ts';
import type { JobTable } from '../../machines/jobs/job-table.ts';
import { demand } from '../core/failure.ts';
import { canonical, withoutTimes } from '../models/canonical.ts';
import { journalDataOf } from '../models/journal-model.ts';
import { itemOf, type KeyData, keysDataOf, revisionIn, rowsIn } from '../models/keys-data.ts';
import { grantedIn } from '../models/leases-model.ts';
import type { ModelDraft } from '../models/model-draft.ts';
import { itemsText, ModelLog, type ModelStep } from '../models/model-log.ts';
import { answerOf } from '../models/model-transaction.ts';
import { JobJudge } from './job-checker.ts';
import { wrongTable } from './job-table-checker.ts';
import { TimeJudge } from './lease-checker.ts';

/** A server may fail to detect a system suspend shorter than this. */
const noticeMs = 15;

/** The value of one key after one revision; undefined when the key was deleted. */
export type ToldChange = {
  readonly revision: number;
  readonly key: string;
  readonly value: string | undefined;
};

/** The result of a read, with the server's applied index at that time. */
export type Shown = {
  readonly key: ByteString;
  readonly value: ByteString | undefined;
  readonly index: number;
  readonly lastSeq: number;
  /** Identifies the server and its incarnation. */
  readonly by: string;
};

/** The result of reading a key at an old revision, with the server's applied index at that time. */
export type ShownPast = {
  readonly key: ByteString;
  readonly revision: number;
  readonly index: number;
  readonly refused: string | undefined;
  readonly items: readonly object[];
};

/** A keep-alive response received by a lease holder. */
export type AnsweredKeepAlive = {
  readonly leases: readonly { readonly lease: number; readonly ttlMs: number }[];
  readonly index: number;
  /** The time at which the request reached the server. */
  readonly fromMs: number;
  /** The earliest time at which any of the leases could expire, as of the request. */
  readonly mayEndAtMs: number;
};

/**
 * Applies committed entries to the reference models and checks server responses against the
 * resulting history. The models never restart, pause or load a snapshot.
 */
export class Chronicle {
  readonly #log = new ModelLog();
  readonly #changes: ToldChange[] = [];
  /** The expected apply results, serialized, by log index. */
  readonly #applied: string[] = [];
  /** The key-value state at each revision. */
  readonly #past: ReadonlyMap<string, KeyData>[] = [new Map()];
  /** The commit time of each entry, by log index. */
  readonly #committedAtMs: number[] = [];
  /** The highest applied index that each server incarnation has exposed to a reader. */
  readonly #shownBy = new Map<string, number>();
  /** All journal entries, in order. */
  readonly #objects: string[] = [];
  readonly #times: TimeJudge;
  readonly jobs: JobJudge;

  constructor(clockDrift: number) {
    this.#times = new TimeJudge(clockDrift);
    this.jobs = new JobJudge(clockDrift);
  }

  /** The state of all reference models after the last committed entry. */
  get newest(): ModelDraft {
    const newest = this.#log.at();
    demand(newest !== undefined, 'the reference models must have a current state');
    return newest;
  }

  get level(): number {
    return this.#log.level;
  }

  /** Applies a committed entry. Must be called in log order, with drift-free times. */
  committed(entry: Entry, appendedAtMs: number, committedAtMs: number): void {
    const { applied, steps } = this.#log.apply(entry);
    this.#applied[entry.index] = itemsText(applied);
    this.#committedAtMs[entry.index] = committedAtMs;
    for (const step of steps) {
      this.#passed(step);
      this.#times.passed(step, appendedAtMs);
      this.jobs.passed(step, appendedAtMs);
    }
  }

  #passed({ before, after }: ModelStep): void {
    for (const { objects } of journalDataOf(after).posted) this.#objects.push(...objects);
    const { keys: was } = keysDataOf(before);
    const { keys: is, isTouched } = keysDataOf(after);
    if (!isTouched) return;
    const revision = revisionIn(after);
    this.#past[revision] = is;
    const touched = [...new Set([...was.keys(), ...is.keys()])].sort((a, b) => (a < b ? -1 : 1));
    for (const key of touched) {
      const record = is.get(key);
      if (record !== was.get(key)) this.#changes.push({ revision, key, value: record?.value });
    }
  }

  /** Returns the serialized results that applying the entry must produce on every server. */
  outcomesAt(index: number): string | undefined {
    return this.#applied[index];
  }

  /** Returns the first and last journal sequence numbers of a committed batch. */
  batch(batchId: string): { readonly first: number; readonly last: number } | undefined {
    return journalDataOf(this.newest).batches.get(batchId);
  }

  /** Returns the highest applied index that a server incarnation has exposed to a reader. */
  shownBy(by: string): number {
    return this.#shownBy.get(by) ?? 0;
  }

  /**
   * Checks that a read matches the model at its applied index, and that this index is at least the
   * highest one the server had exposed when the read began. Concurrent reads may finish in any
   * order.
   */
  judgeRead(shown: Shown, shownBefore: number): void {
    const then = this.#shown(shown, shownBefore);
    const value = keysDataOf(then).keys.get(shown.key)?.value;
    demand(
      shown.value === value,
      `reading ${shown.key} at index ${shown.index} returned ${shown.value}, expected ${value}`,
    );
    const { lastSeq } = journalDataOf(then);
    demand(
      shown.lastSeq === lastSeq,
      `a read at index ${shown.index} saw ${shown.lastSeq} journal entries, expected ${lastSeq}`,
    );
  }

  #shown({ index, by }: Pick<Shown, 'index' | 'by'>, shownBefore: number): ModelDraft {
    demand(
      index >= shownBefore,
      `${by} served a read at index ${index}, expected at least ${shownBefore}`,
    );
    this.#shownBy.set(by, Math.max(index, this.shownBy(by)));
    const then = this.#log.at(index);
    demand(then !== undefined, `a read was served at uncommitted index ${index}`);
    return then;
  }

  /** Checks that a query result equals the model's result at the same log index. */
  judgeAnswer(
    name: string,
    query: object,
    shown: { readonly answer: unknown; readonly index: number; readonly by: string },
    shownBefore: number,
  ): void {
    const then = this.#shown(shown, shownBefore);
    const right = canonical(withoutTimes(answerOf(then, name, query)));
    const told = canonical(withoutTimes(shown.answer));
    const asked = `${name} ${JSON.stringify(query)} at index ${shown.index}`;
    demand(told === right, `${asked} returned ${told}, expected ${right}`);
  }

  /** Checks a server's job table against the model at the same log index. */
  judgeJobs(by: string, table: JobTable, index: number): void {
    const then = this.#log.at(index);
    demand(then !== undefined, `${by} has applied entry ${index}, which was never committed`);
    const wrong = wrongTable(table, then);
    demand(wrong === undefined, `the job table of ${by} is wrong at index ${index}: ${wrong}`);
  }

  /**
   * Checks a historical read, which must be rejected if the revision is compacted or in the future.
   */
  judgePast({ key, revision, index, refused, items }: ShownPast): void {
    const then = this.#log.at(index);
    demand(then !== undefined, `a read was served at uncommitted index ${index}`);
    const { oldest, revision: newest } = keysDataOf(then);
    const kept = revision < oldest ? 'forgotten' : revision > newest ? 'future' : undefined;
    const asked = `reading ${key} at revision ${revision} (applied index ${index})`;
    demand(refused === kept, `${asked} had rejection reason ${refused}, expected ${kept}`);
    if (kept !== undefined) return;
    const bounds = { start: key, end: `${key}\0` };
    const rows = rowsIn(this.#past[revision] ?? new Map(), bounds);
    const right = canonical(withoutTimes(rows.map(row => itemOf(row, true))));
    const told = canonical(withoutTimes(items));
    demand(told === right, `${asked} returned ${told}, expected ${right}`);
  }

  /**
   * Checks that a bounded-staleness read misses no commit older than its reported staleness (B1).
   */
  judgeAge(
    { index }: Pick<Shown, 'index'>,
    { staleMs }: Warrant,
    { maxStalenessMs }: ConsistencyDemand,
    nowMs: number,
  ): void {
    const ageMs = staleMs ?? Number.POSITIVE_INFINITY;
    demand(
      ageMs <= maxStalenessMs,
      `B1: a read is ${ageMs} ms stale; the limit is ${maxStalenessMs} ms`,
    );
    const missedAtMs = this.#committedAtMs[index + 1];
    const isCurrent = missedAtMs === undefined || missedAtMs > nowMs - ageMs - noticeMs;
    demand(
      isCurrent,
      `B1: a read that reports ${ageMs} ms of staleness misses entry ${index + 1}, ` +
        `committed ${nowMs - (missedAtMs ?? 0)} ms ago`,
    );
  }

  /**
   * Checks a keep-alive response: live leases get their full TTL, and none is reported expired
   * early.
   */
  judgeKeptAlive({ leases, index, fromMs, mayEndAtMs }: AnsweredKeepAlive, nowMs: number): void {
    const then = this.#log.at(index);
    demand(then !== undefined, `a keep-alive was served at uncommitted index ${index}`);
    for (const { lease, ttlMs } of leases) {
      const known = grantedIn(then).get(lease);
      const isThere = ttlMs === 0 || ttlMs === known?.ttlMs;
      demand(isThere, `lease ${lease} was kept alive for ${ttlMs} ms, expected ${known?.ttlMs}`);
      if (known === undefined) continue;
      if (ttlMs > 0) this.#times.keptAlive(lease, known, fromMs);
      else demand(nowMs >= mayEndAtMs, `lease ${lease} was reported as expired too early`);
    }
  }

  /** Returns the earliest time at which any of the leases may expire. */
  mayEndAtMs(leases: readonly number[]): number {
    return Math.min(...leases.map(lease => this.#times.mayEndAtMs(lease)));
  }

  /**
   * Returns the next change under `prefix`, starting at a history offset, and the offset after it.
   */
  nextChange(prefix: string, place: number): { change: ToldChange; place: number } | undefined {
    for (let next = place; next < this.#changes.length; next += 1) {
      const change = this.#changes[next];
      if (change?.key.startsWith(prefix)) return { change, place: next + 1 };
    }
    return undefined;
  }

  /** Checks that journal entries have consecutive sequence numbers and the expected content. */
  judgeObjects(from: number, entries: readonly JournalEntry[]): void {
    for (const [place, { seq, data }] of entries.entries()) {
      const text = Buffer.from(data).toString();
      const posted = this.#objects[seq - 1];
      demand(seq === from + place, `got journal entry ${seq}, expected entry ${from + place}`);
      demand(text === posted, `journal entry ${seq} is ${text}, expected ${posted}`);
    }
  }

  /** Returns the history offset of the first change after `revision`. */
  placeAfter(revision: number): number {
    return this.#changes.findLastIndex(change => change.revision <= revision) + 1;
  }
}
