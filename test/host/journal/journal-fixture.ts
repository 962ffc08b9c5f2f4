import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import { scheduler } from '../../../src/common/scheduling/scheduler.ts';
import type { SeqRange } from '../../../src/common/seq-range.ts';
import type { Entry, LogIndex, Term, WallMs } from '../../../src/consensus/state/types.ts';
import type { ArchivedBatch } from '../../../src/formats/journal-batch.ts';
import { createCounters } from '../../../src/host/core/counters.ts';
import { Compactor } from '../../../src/host/journal/compactor.ts';
import { readPage } from '../../../src/host/journal/journal-page.ts';
import {
  findJournalGap,
  getJournal,
  type JournalEntry,
  type JournalSources,
  readBatches,
  readUnarchivedBatches,
  UnreadableJournalError,
} from '../../../src/host/journal/journal-reader.ts';
import { PageCache } from '../../../src/host/journal/page-cache.ts';
import { type Command, encodeCommand } from '../../../src/machines/runtime/command.ts';
import {
  captureState,
  StateBuilder,
} from '../../../src/machines/runtime/encoding/snapshot-records.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import {
  type AppliedItem,
  applyEntry,
  createReplicatedState,
} from '../../../src/machines/runtime/replicated-state.ts';
import type { Result } from '../../../src/machines/runtime/result.ts';
import type { Transaction } from '../../../src/machines/runtime/transaction.ts';
import { SimulatedFileSystem } from '../../../src/simulation/cluster/file-system.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import { JournalArchive } from '../../../src/storage/archive/journal-archive.ts';
import { MemoryStore } from '../../../src/storage/log/memory-store.ts';
import { openArchive } from '../../storage/archive/archive-corruption.ts';

/*
 * Randomized test of journal reads. Each run applies random appends, compactions, restarts and
 * corruption to one server, and compares reads with a list of the appended entries. A read must
 * return every entry with its original sequence number, or fail explicitly.
 */

const timers = {
  after: () => () => undefined,
  yieldToEventLoop: () => Promise.resolve(),
  scheduler,
  slice: () => () => true,
};

/** The log, state and journal archive of one server, on a simulated disk. */
export class JournalFixture {
  readonly disk = new SimulatedFileSystem();
  readonly log = new MemoryStore({ persisted: () => undefined, failed: () => undefined });
  state = createReplicatedState();
  archive: JournalArchive;
  readonly counters = createCounters();
  pages = new PageCache(64 * 1024 * 1024, this.counters);
  /** The reference model: sequence number n is at index n - 1. */
  readonly posted: string[] = [];
  readonly #snapshots: { readonly records: readonly Uint8Array[]; readonly index: number }[] = [];
  #sequence = 0;
  /** The timestamp of new log entries. */
  wallMs = 1;

  private constructor(archive: JournalArchive, disk: SimulatedFileSystem) {
    this.archive = archive;
    this.disk = disk;
    this.#append({ type: 'openSession', nonce: 'n' });
  }

  static async create(): Promise<JournalFixture> {
    const disk = new SimulatedFileSystem();
    return new JournalFixture(await openArchive(disk), disk);
  }

  get sources(): JournalSources {
    const { state, log, archive } = this;
    return { state, log, archive, timers };
  }

  get archiveFiles(): readonly string[] {
    return this.disk.paths().filter(path => path.endsWith('.jrn'));
  }

  post(count: number): void {
    this.#sequence += 1;
    this.#append(this.#transact(this.#createAppend(count)));
  }

  /** Appends one log entry with several transactions, each with zero or more batches. */
  postTogether(counts: readonly (readonly number[])[]): void {
    const items = counts.map(batches => {
      this.#sequence += 1;
      const success = batches.flatMap(count => this.#createAppend(count));
      return this.#createItem(success);
    });
    this.#append({ type: 'transact', session: 1, ackedBelow: this.#sequence, items });
  }

  #createAppend(count: number): Operation[] {
    const objects = Array.from({ length: count }, (_, offset) => `{"a":${this.#next + offset}}`);
    const first = this.#next;
    this.posted.push(...objects);
    return [toAppend(objects, `batch ${first}`)];
  }

  /** Appends a duplicate of the last request, which the session deduplicates. */
  appendDuplicate(): void {
    if (this.#sequence > 0) {
      this.#append(this.#transact([toAppend(['{"repeated":true}'], 'repeated')]));
    }
  }

  raiseLevel(history?: string, level = supportedFeatureLevel): void {
    this.#append({ type: 'raiseLevel', level, ...(history && { history }) });
  }

  /** Applies one transaction, and returns the reason if it aborts. */
  run(...operations: readonly Operation[]): string | undefined {
    const result = this.transact({ compare: [], success: operations, failure: [] });
    return result.type === 'aborted' ? result.reason : undefined;
  }

  transact(transaction: Transaction): Result {
    this.#sequence += 1;
    const items = [{ sequence: this.#sequence, idempotency: undefined, transaction }];
    const [item] = this.#append({
      type: 'transact',
      session: 1,
      ackedBelow: this.#sequence,
      items,
    });
    return (item as AppliedItem).result;
  }

  runAsLeader(...operations: readonly Operation[]): void {
    this.#append({ type: 'tick', idempotencyMaxBytes: undefined, operations });
  }

  trim(before: number): void {
    this.#sequence += 1;
    this.#append(this.#transact([{ op: 'journal.trim', before }]));
  }

  erase(): void {
    this.#append({ type: 'erase' });
  }

  setKey(): void {
    this.#sequence += 1;
    const range = { start: encodeUtf8('k'), end: encodeUtf8('l') };
    this.#append(this.#transact([{ op: 'keys.delete', ...range, wantsPrevious: false }]));
  }

  /** Takes a snapshot, then archives and compacts as the Compactor does. */
  async save(): Promise<void> {
    const index = this.state.appliedIndex;
    this.#snapshots.push({ records: [...captureState(this.state)], index });
    await this.archive.add(readUnarchivedBatches(this.sources, index), index);
    getJournal(this.state).places.dropThrough(this.archive.throughIndex);
    const olderSnapshotIndex = this.#snapshots.at(-2)?.index ?? 0;
    if (olderSnapshotIndex >= this.log.firstIndex) this.log.compact(olderSnapshotIndex);
  }

  /** Takes a snapshot, loses the log before it without archiving, and restarts. */
  async loseUnarchived(): Promise<void> {
    const index = this.state.appliedIndex;
    this.#snapshots.push({ records: [...captureState(this.state)], index });
    const lostThrough = index - (this.#sequence % 3);
    if (lostThrough >= this.log.firstIndex) this.log.compact(lostThrough);
    await this.restart();
  }

  /** Compacts the log as the scrubber does to discard a corrupt segment. */
  dropLogBefore(index: number): Promise<boolean> {
    return this.#createCompactor().dropBefore(index as LogIndex);
  }

  /** Takes a snapshot and runs the real Compactor. */
  compactAfterSnapshot(): Promise<void> {
    const compactor = this.#createCompactor();
    const index = this.state.appliedIndex as LogIndex;
    this.#snapshots.push({ records: [...captureState(this.state)], index });
    return compactor.snapshotSaved({ term: 1 as Term, index });
  }

  #createCompactor(): Compactor {
    const { log } = this;
    const compact = (first: LogIndex): Promise<LogIndex> => {
      if (first > log.firstIndex) log.compact(first - 1);
      return Promise.resolve(first);
    };
    const { firstIndex } = log;
    return new Compactor({
      sources: {
        ...this.sources,
        log: {
          firstIndex,
          read: range => log.read(range),
          readParts: parts => log.readParts(parts),
          compact,
          dropThrough: compact,
        },
      },
      snapshotIndex: this.#snapshots.at(-1)?.index ?? 0,
      compacted: () => undefined,
    });
  }

  /** Returns a range of entries as one batch, as a peer would supply it. */
  toBatch({ firstSeq, lastSeq }: SeqRange, index: number): ArchivedBatch {
    const data = Buffer.from(`[${this.posted.slice(firstSeq - 1, lastSeq).join()}]`);
    return { index, term: 1, wallMs: 1, firstSeq, count: lastSeq - firstSeq + 1, data };
  }

  /**
   * Loads the newest snapshot and replays the log. With `knowsArchive` false, it simulates a 0.1
   * data directory, which does not record the expected contents of the archive.
   */
  async restart(knowsArchive = true): Promise<void> {
    this.archive = knowsArchive
      ? await openArchive(this.disk)
      : new JournalArchive(this.disk, '/data');
    await this.archive.drop();
    const lastSnapshot = this.#snapshots.at(-1);
    const builder = new StateBuilder();
    for (const record of lastSnapshot?.records ?? []) builder.add(record);
    if (lastSnapshot !== undefined) this.state = builder.finish();
    else this.state = createReplicatedState();
    for (let index = (lastSnapshot?.index ?? 0) + 1; index <= this.log.lastIndex; index += 1) {
      const entry = this.log.entryAt(index);
      if (entry !== undefined) applyEntry(this.state, entry);
    }
    this.pages.reset();
  }

  /**
   * Reads a journal page and describes any difference from the model. The read is allowed to fail
   * if `isCorrupt` is set.
   */
  async checkPage(from: number, limit: number, isCorrupt: boolean): Promise<string | undefined> {
    const label = `page of ${limit} from ${from}`;
    try {
      const entries = await this.page(from, limit);
      // Retention is disabled, so the journal always starts at 1.
      const start = from - 1;
      const expected = this.posted.slice(start, start + limit);
      const actual = entries.map(({ data }) => Buffer.from(data).toString());
      const matches =
        JSON.stringify(actual) === JSON.stringify(expected) &&
        entries.every(({ seq }, offset) => seq === start + 1 + offset);
      return matches
        ? undefined
        : `${label}: got ${actual.slice(0, 3).join()}, expected ${expected[0]}`;
    } catch (error) {
      if (!(error instanceof UnreadableJournalError)) throw error;
      return isCorrupt
        ? undefined
        : `${label}: the read failed although nothing is corrupt: ${error.message}`;
    }
  }

  async page(from: number, limit: number): Promise<readonly JournalEntry[]> {
    const { lastSeq: throughSeq } = getJournal(this.state);
    return (await readPage(this.sources, { from, limit, throughSeq })).entries;
  }

  get #next(): number {
    return this.posted.length + 1;
  }

  #createItem(success: readonly Operation[]) {
    const transaction = { compare: [], success, failure: [] };
    return { sequence: this.#sequence, idempotency: undefined, transaction };
  }

  #transact(success: readonly Operation[]): Command {
    const items = [this.#createItem(success)];
    return { type: 'transact', session: 1, ackedBelow: this.#sequence, items };
  }

  #append(command: Command) {
    const entry: Entry = {
      index: (this.log.lastIndex + 1) as LogIndex,
      term: 1 as Term,
      wallMs: this.wallMs as WallMs,
      kind: 'command',
      payload: encodeCommand(command),
    };
    this.log.append([entry], 0);
    this.log.completeWrites();
    const items = applyEntry(this.state, entry);
    this.pages.onApplied(this.state);
    return items;
  }
}

const toAppend = (objects: readonly string[], batchId: string): Operation => {
  const data = Buffer.from(`[${objects.join()}]`);
  return { op: 'journal.append', batchId, count: objects.length, data };
};

/** Reads the journal from `from` to its current end, calling `betweenBatches` after each batch. */
export async function readDuring(
  server: JournalFixture,
  from: number,
  betweenBatches: () => Promise<void>,
): Promise<readonly string[]> {
  const actual: string[] = [];
  for await (const { data } of readBatches(server.sources, from)) {
    actual.push(...Buffer.from(data).toString().slice(1, -1).split(','));
    await betweenBatches();
  }
  return actual;
}

/** Runs the scenario with seeds 1 to `seeds` and returns the first failure. */
export async function checkJournalReading(seeds: number): Promise<string | undefined> {
  for (let seed = 1; seed <= seeds; seed += 1) {
    const failure = await runScenario(new Random(seed)).catch((error: Error) => error.message);
    if (failure !== undefined) return `seed ${seed}: ${failure}`;
  }
  return undefined;
}

async function runScenario(random: Random): Promise<string | undefined> {
  const server = await JournalFixture.create();
  // With a low append rate, the archive ends long before the log starts.
  const postRate = random.pick([0.1, 0.5, 0.9]);
  const step = async (): Promise<void> => {
    if (random.chance(0.05)) await server.save();
    else if (random.chance(0.02)) await server.restart();
    else if (random.chance(0.3 * postRate)) server.postTogether(randomBatchSizes(random));
    else if (random.chance(postRate)) server.post(1 + random.below(4));
    else if (random.chance(0.5)) server.setKey();
    else server.appendDuplicate();
  };
  for (let count = 0; count < 150; count += 1) {
    await step();
    if (!random.chance(0.1)) continue;
    const failure = await server.checkPage(...randomPage(random, server), false);
    if (failure !== undefined) return failure;
  }
  return (
    (await readDuringCompaction(random, server)) ??
    (await dropCorruptSegment(random, server)) ??
    (await fillGap(random, server)) ??
    corruptArchive(random, server)
  );
}

/** Reads the newest entries from the log while they are being archived and compacted. */
async function readDuringCompaction(
  random: Random,
  server: JournalFixture,
): Promise<string | undefined> {
  const from = server.posted.length + 1;
  for (let count = 0; count < 30; count += 1) {
    if (random.chance(0.5)) server.post(1 + random.below(3));
    else server.appendDuplicate();
  }
  const expected = server.posted.slice(from - 1).join();
  const betweenBatches = async (): Promise<void> => {
    if (random.chance(0.1)) await server.save();
    else server.post(2);
  };
  const actual = (await readDuring(server, from, betweenBatches)).join();
  return actual === expected ? undefined : `read ${actual} during compaction, expected ${expected}`;
}

/** Checks that discarding a corrupt log segment loses no journal entries. */
async function dropCorruptSegment(
  random: Random,
  server: JournalFixture,
): Promise<string | undefined> {
  const { length } = server.posted;
  if (random.chance(0.5)) await server.save();
  server.post(1);
  const { firstIndex, lastIndex } = server.log;
  await server.dropLogBefore(firstIndex + 1 + random.below(lastIndex - firstIndex));
  return server.checkPage(1, length + 1, false);
}

/** Checks that entries lost before archiving are detected and can be restored from a peer. */
async function fillGap(random: Random, server: JournalFixture): Promise<string | undefined> {
  await server.loseUnarchived();
  for (let count = 0; count < 5; count += 1) {
    const failure = await server.checkPage(...randomPage(random, server), true);
    if (failure !== undefined) return failure;
  }
  const gap = findJournalGap(server.sources);
  if (gap !== undefined) {
    const batch = server.toBatch(gap, gap.throughIndex);
    await server.archive.skip(gap);
    await server.archive.mender.fill([batch]);
  }
  if (findJournalGap(server.sources) !== undefined)
    return 'the gap is still reported after it was filled';
  server.post(2);
  await server.save();
  const { length } = server.posted;
  return server.checkPage(1, length, false);
}

async function corruptArchive(random: Random, server: JournalFixture): Promise<string | undefined> {
  const files = server.archiveFiles;
  if (files.length < 2) return undefined;
  const [path = ''] = files.slice(random.below(files.length));
  let knowsArchive = true;
  if (random.chance(0.3)) {
    for (const file of files) server.disk.remove(file);
    knowsArchive = random.chance(0.5);
  } else if (random.chance(0.5)) server.disk.remove(path);
  else {
    const content = server.disk.content(path);
    const offset = random.below(content.length);
    content[offset] = (content[offset] ?? 0) ^ (1 << random.below(8));
    server.disk.overwrite(path, content);
  }
  if (!knowsArchive || random.chance(0.5)) await server.restart(knowsArchive);
  for (let count = 0; count < 10; count += 1) {
    const failure = await server.checkPage(...randomPage(random, server), true);
    if (failure !== undefined) return failure;
  }
  return undefined;
}

const randomBatchSizes = (random: Random): number[][] =>
  Array.from({ length: 1 + random.below(3) }, () =>
    Array.from({ length: random.below(3) }, () => 1 + random.below(3)),
  );

const randomPage = (random: Random, { posted }: JournalFixture): [from: number, limit: number] => [
  1 + random.below(posted.length + 3),
  1 + random.below(20),
];
