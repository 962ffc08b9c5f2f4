import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { gunzipSync } from 'node:zlib';
import {
  locatePoint,
  type Point,
  type ReaderOptions,
  readLocation,
} from '../../src/backup/restore/read-point.ts';
import type { RestoredPoint } from '../../src/backup/restore/replay.ts';
import { verifyCatalog } from '../../src/backup/restore/verify.ts';
import type { Source } from '../../src/backup/source/source.ts';
import { type ObjectStore, StoreError } from '../../src/backup/stores/store.ts';
import { Catalog } from '../../src/backup/target/catalog.ts';
import { objectTargetBytes } from '../../src/backup/target/objects.ts';
import { followCluster } from '../../src/backup/write/follow.ts';
import {
  TargetWriter,
  updateTarget,
  type WriterOptions,
} from '../../src/backup/write/target-writer.ts';
import { supportedFeatureLevel } from '../../src/common/feature-levels.ts';
import { intersectRanges, type SeqRange, subtractRanges } from '../../src/common/seq-range.ts';
import { runToEnd } from '../../src/common/steps.ts';
import type { Position } from '../../src/common/types.ts';
import { dayMs } from '../../src/common/units.ts';
import type { BackupItem } from '../../src/formats/backup-items.ts';
import { type ArchivedBatch, isHole, sliceBatch } from '../../src/formats/journal-batch.ts';
import type { LogPage } from '../../src/formats/log-page.ts';
import { hashScheme, hashState } from '../../src/host/integrity/hash-state.ts';
import { hideTrimmed } from '../../src/host/journal/trimmed-entries.ts';
import {
  captureState,
  StateBuilder,
} from '../../src/machines/runtime/encoding/snapshot-records.ts';
import {
  applyEntry,
  createReplicatedState,
  type ReplicatedState,
} from '../../src/machines/runtime/replicated-state.ts';
import type { DecodedBackup } from '../../src/storage/snapshot/backup-file.ts';
import { append, putKey } from '../fixtures/commands.ts';
import { until } from '../fixtures/until.ts';
import { LogHarness } from '../machines/runtime/log-harness.ts';

export const computeHash = (state: ReplicatedState): string =>
  runToEnd(hashState(state, () => createHash('sha256'))).hash;

export const readPoint = async <Result>(
  options: ReaderOptions,
  point: Point,
  save: (backup: RestoredPoint) => Promise<Result>,
): Promise<Result> => readLocation(options, await locatePoint(options, point), save);

/** Returns a backup's state and the objects in its journal. */
export async function loadItems({ items }: Pick<DecodedBackup, 'items'>) {
  const builder = new StateBuilder();
  const journal: unknown[] = [];
  for await (const item of items) {
    if (item.type === 'record') builder.add(item.bytes);
    else if (item.type === 'batch' && !isHole(item.batch))
      journal.push(...JSON.parse(Buffer.from(item.batch.data).toString()));
  }
  return { state: builder.finish(), journal };
}

export class MemoryStore implements ObjectStore {
  readonly name = 'memory/';
  readonly objects = new Map<string, Buffer>();
  requestCount = 0;
  /** Every request from this number on fails. */
  failsFrom = Number.POSITIVE_INFINITY;

  async list(prefix: string) {
    this.#count();
    return [...this.objects]
      .filter(([key]) => key.startsWith(prefix))
      .map(([key, { length }]) => ({ key, sizeBytes: length }));
  }

  async get(key: string) {
    this.#count();
    return this.objects.get(key);
  }

  async put(key: string, bytes: Buffer) {
    this.#count();
    this.objects.set(key, bytes);
  }

  async remove(key: string) {
    this.#count();
    this.objects.delete(key);
  }

  listKeys(kind: string): string[] {
    return [...this.objects.keys()].filter(key => key.includes(`/${kind}`));
  }

  /** Changes one byte of an object. */
  damage(key = ''): void {
    const bytes = this.objects.get(key) ?? assert.fail(`${key} does not exist`);
    bytes.writeUInt8((bytes.readUInt8(30) + 1) % 256, 30);
  }

  /** Runs with credentials that cannot read objects. */
  async withoutReads(run: () => Promise<unknown>): Promise<void> {
    const { get } = this;
    this.get = () => Promise.reject(new StoreError('AccessDenied', false));
    await run().finally(() => Object.assign(this, { get }));
  }

  #count(): void {
    this.requestCount += 1;
    if (this.requestCount >= this.failsFrom) throw new StoreError('the store is down', true);
  }
}

export type JournalObject = {
  readonly seq: number;
  readonly history: number;
  readonly stream?: string;
};
/** A model of a trim, which does not share the servers' code. */
type Trim = {
  readonly index: number;
  readonly before: number;
  readonly matches: (stream: string, seq: number) => boolean;
};

/** The state machines as the source of a backup. It remembers the data at every log index. */
export class BackedUpLog extends LogHarness implements Source {
  readonly store: MemoryStore;
  readonly clusterId: string;
  readonly entries: LogPage['entries'][number][] = [];
  readonly points = new Map<number, { hash: string; journal: JournalObject[] }>();
  readonly reports: string[] = [];
  compactedIndex = 0;
  recordCount = 0;
  pullCount = 0;
  /** The oldest entry in the archive of the server that sends a base. */
  archiveFirstSeq = 1;
  /** The entries that no server can read. A base lacks each batch that begins in them. */
  missing: readonly SeqRange[] = [];
  #batches: ArchivedBatch[] = [];
  readonly #objects: JournalObject[] = [];
  #trims: Trim[] = [];
  #rollbackCount = 0;

  constructor(store = new MemoryStore(), clusterId = 'a', level = supportedFeatureLevel) {
    super();
    this.store = store;
    this.clusterId = clusterId;
    this.run({ type: 'raiseLevel', level });
    this.open();
  }

  get index(): number {
    return this.state.appliedIndex;
  }

  get options(): WriterOptions & ReaderOptions {
    const report = (message: string): void => void this.reports.push(message);
    const { signal } = new AbortController();
    return { source: this, store: this.store, keepMs: undefined, machines: [], signal, report };
  }

  override apply(payload: Uint8Array) {
    this.wallMs += 1000;
    const items = super.apply(payload);
    this.#remember({ wallMs: this.wallMs, kind: 'command', payload });
    return items;
  }

  #remember(content: Omit<LogPage['entries'][number], 'index' | 'term'>): void {
    const { index, term, journal } = this;
    this.entries.push({ index, term, ...content });
    this.points.set(index, {
      hash: computeHash(this.state),
      journal: this.#objects
        .slice(journal.firstSeq - 1, journal.lastSeq)
        .filter(({ seq, stream = '' }) =>
          this.#trims.every(({ before, matches }) => seq >= before || !matches(stream, seq)),
        ),
    });
  }

  /** Each write sets a key and appends two journal entries that hold their number and history. */
  write(count = 1, stream?: string): this {
    for (let done = 0; done < count; done += 1) {
      const firstSeq = this.journal.lastSeq + 1;
      const objects = [firstSeq, firstSeq + 1].map(seq => ({
        seq,
        history: this.#rollbackCount,
        ...(stream && { stream }),
      }));
      const json = JSON.stringify(objects);
      this.#objects.push(...objects);
      const [batchId, data] = [`${firstSeq}.${this.#rollbackCount}`, Buffer.from(json)];
      this.do(
        putKey(`k${firstSeq % 5}`, `${firstSeq}`),
        stream === undefined
          ? append(batchId, 2, json)
          : {
              op: 'journal.appendToStream',
              batchId,
              count: 2,
              data,
              stream,
              after: undefined,
              history: undefined,
            },
      );
      const { index, term, wallMs } = this;
      this.#batches.push({ index, term, wallMs, firstSeq, count: 2, data, stream });
    }
    return this;
  }

  /** Trims a stream, or a prefix if the name ends with a slash. */
  trim(name: string, before = this.journal.lastSeq + 1): this {
    const isPrefix = name.endsWith('/');
    const matches = (stream: string) => (isPrefix ? stream.startsWith(name) : stream === name);
    this.#trims.push({ index: this.index + 1, before, matches });
    this.do({ op: 'journal.trimStreams', name, isPrefix, before });
    return this;
  }

  deleteStream(stream: string): this {
    const before = this.journal.lastSeq + 1;
    this.#trims.push({ index: this.index + 1, before, matches: name => name === stream });
    this.do({
      op: 'journal.deleteStream',
      stream,
      after: undefined,
      history: undefined,
      force: false,
    });
    return this;
  }

  /** Gives up a range, as `journal declare-lost --force` does. The cluster then sends a hole for it. */
  declareLost(firstSeq: number, lastSeq: number): this {
    const matches = (_: string, seq: number) => seq >= firstSeq;
    this.#trims.push({ index: this.index + 1, before: lastSeq + 1, matches });
    this.missing = subtractRanges(this.missing, [{ firstSeq, lastSeq }]);
    this.do({ op: 'journal.declareLost', firstSeq, lastSeq });
    return this;
  }

  /** Hides the entries of a rule's group, or with '' those of no rule, as the leader would. */
  expireGroup(group: string, before = this.journal.lastSeq + 1): this {
    const { rules, ruleVersion } = this.journal;
    const prefixes = ['', ...rules.values().map(({ prefix }) => prefix)];
    const matches = (stream: string) =>
      prefixes.findLast(prefix => stream.startsWith(prefix)) === group;
    this.#trims.push({ index: this.index + 1, before, matches });
    this.tick([
      { op: 'journal.trimGroup', group, before, ruleVersion, isWholePrefix: false, unread: [] },
    ]);
    return this;
  }

  /** Lets more than `keepMs` pass twice, with a backup each time. */
  async outlast(keepMs: number): Promise<void> {
    for (let round = 0; round < 2; round += 1) {
      this.wallMs += keepMs;
      this.tick();
      await this.backUp(keepMs);
    }
  }

  /** Lists the journal entries of which the target has a copy, although the cluster hides them. */
  listLeftovers(): string[] {
    const visible = new Set(
      this.points.get(this.index)?.journal.map(entry => JSON.stringify(entry)),
    );
    return [...this.store.objects.values()]
      .flatMap(
        bytes =>
          gunzipSync(bytes)
            .toString()
            .match(/{"seq":.*?}/g) ?? [],
      )
      .filter(json => !visible.has(json));
  }

  stepClock(stepMs: number): this {
    const fromMs = this.wallMs + 1000;
    this.wallMs += stepMs;
    this.run({ type: 'setClock', fromMs, toMs: fromMs + stepMs });
    return this;
  }

  /** Elects a leader whose clock is ahead by `skewMs`. */
  elect(skewMs = 0): this {
    this.term += 1;
    this.wallMs += skewMs;
    const content = { wallMs: 0, kind: 'noop', payload: new Uint8Array() } as const;
    applyEntry(this.state, { index: this.index + 1, term: this.term, ...content } as never);
    this.#remember(content);
    return this;
  }

  compact(): this {
    this.compactedIndex = this.index;
    return this;
  }

  /** Returns the disks to an index. The term stays, as it can after enough elections. */
  rollBack(index: number): this {
    this.#rollbackCount += 1;
    this.entries.length = index;
    this.state = createReplicatedState();
    for (const entry of this.entries) applyEntry(this.state, entry as never);
    this.#objects.length = this.journal.lastSeq;
    this.#batches = this.#batches.filter(batch => batch.index <= index);
    this.#trims = this.#trims.filter(trim => trim.index <= index);
    this.compactedIndex = Math.min(this.compactedIndex, index);
    this.open();
    return this;
  }

  async readLog(after = -1): Promise<LogPage> {
    this.pullCount += 1;
    const { clusterId, index } = this;
    const previousTerm = after < this.compactedIndex ? undefined : this.entries[after - 1]?.term;
    const entries = previousTerm === undefined ? [] : this.entries.slice(after, after + 3);
    const checkpoint = { scheme: hashScheme, index, hash: this.points.get(index)?.hash as never };
    return { clusterId, appliedIndex: index, previousTerm, entries, checkpoint };
  }

  readBase: Source['readBase'] = (fromSeq, save) => {
    const { clusterId, index, term, wallMs, journal, missing } = this;
    const { lastSeq } = journal;
    const retainedSeq = Math.max(journal.firstSeq, this.archiveFirstSeq);
    const firstSeq = Math.max(retainedSeq, Math.min(fromSeq, lastSeq + 1));
    const records = captureState(this.state);
    const batches = this.#batches.filter(batch => batch.firstSeq + batch.count > firstSeq);
    async function* listBatches(): AsyncGenerator<ArchivedBatch> {
      for (const batch of batches) yield sliceBatch(batch, firstSeq);
    }
    async function* listItems(): AsyncGenerator<BackupItem> {
      for (const bytes of records) yield { type: 'record', bytes, keys: 0 };
      for await (const batch of hideTrimmed(journal, listBatches())) {
        const range = { firstSeq: batch.firstSeq, lastSeq: batch.firstSeq + batch.count - 1 };
        const isMissing = intersectRanges(missing, [range])[0]?.firstSeq === range.firstSeq;
        yield isMissing ? { type: 'gap', ...range, reason: 'damaged' } : { type: 'batch', batch };
      }
    }
    const header = {
      clusterName: 'test',
      clusterId,
      position: { index, term } as Position,
      keys: 0,
      firstSeq,
      lastSeq,
      firstRetainedSeq: retainedSeq,
      madeAt: new Date(wallMs).toISOString(),
    };
    return save({ header, items: listItems() });
  };

  async record(maxAgeMs: number | undefined): Promise<void> {
    this.recordCount += 1;
    this.tick([{ op: 'auth.recordBackupKind', kind: 'follow', maxAgeMs }]);
  }

  close = (): void => undefined;

  backUp(keepMs?: number, journalObjectBytes = objectTargetBytes) {
    return updateTarget({ ...this.options, keepMs, journalObjectBytes });
  }

  /** Copies the log, and then stores a base, although none is due. */
  async addBase(): Promise<void> {
    await this.backUp();
    await new TargetWriter(this.options, this.clusterId).maintain(this.index + 1);
  }

  readCatalog(): Promise<Catalog> {
    return Catalog.read(this.store, `${this.clusterId}/`);
  }

  async verify(): Promise<string[]> {
    return (await verifyCatalog(this.options, await this.readCatalog())).problems;
  }

  /** Asserts that a point restores the data that the log had at `index`. */
  async expectRestore(point: Point, index = point.index ?? this.index): Promise<void> {
    const { state, journal } = await readPoint(this.options, point, loadItems).catch(error =>
      assert.fail(error.message),
    );
    assert.deepEqual({ hash: computeHash(state), journal }, this.points.get(index));
  }

  expectRefusal(point: Point, message: RegExp): Promise<void> {
    return assert.rejects(readPoint(this.options, point, loadItems), {
      name: 'StartupError',
      message,
    });
  }
}

/** Returns a log with bases at entries 4 and 8, and segments of two entries from 5 to 12. */
export async function createHistory(): Promise<BackedUpLog> {
  const log = new BackedUpLog();
  for (const pauseMs of [0, 0, dayMs, 0, 0]) {
    log.wallMs += pauseMs;
    await log.write(2).backUp();
  }
  return log;
}

export async function expectAllPoints(log: BackedUpLog): Promise<void> {
  for (const { first, last } of (await log.readCatalog()).ranges)
    for (let index = first; index <= last; index += 1) await log.expectRestore({ index });
}

/** Calls `action` once, before the first such request for a key that matches. */
export function interrupt(
  { store }: BackedUpLog,
  method: 'get' | 'put',
  pattern: RegExp,
  action: () => Promise<unknown>,
): void {
  const original = store[method] as (key: string, bytes?: Buffer) => Promise<never>;
  store[method] = async (key: string, bytes?: Buffer) => {
    if (pattern.test(key)) {
      Object.assign(store, { [method]: original });
      await action();
    }
    return original.call(store, key, bytes);
  };
}

export const listIntervals = (intervals: readonly { first: number; last: number }[]): string =>
  intervals.map(({ first, last }) => `${first}-${last}`).join(' ');

export async function whileFollowing(
  log: BackedUpLog,
  run: (following: Promise<void>) => Promise<void>,
  maxAgeMs = 60_000,
): Promise<void> {
  const stopper = new AbortController();
  const timing = { pullMs: 1, uploadMs: 2, recordMs: 20, checkMs: 5, silenceMs: 60_000 };
  const following = followCluster({ ...log.options, signal: stopper.signal, maxAgeMs, timing });
  // The failure is thrown below.
  following.catch(() => undefined);
  try {
    await until('the first report', () => log.recordCount > 0);
    await run(following);
  } finally {
    stopper.abort();
    await following;
  }
}
