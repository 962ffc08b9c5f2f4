import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import type { LogIndex, Term } from '../../src/consensus/state/types.ts';
import { nodeFileSystem } from '../../src/storage/fs/file-system.ts';
import type { WatermarkStore } from '../../src/storage/log/log-watermark.ts';
import { emptyLog, type LogContent, MemoryStore } from '../../src/storage/log/memory-store.ts';
import { WriteAheadLog } from '../../src/storage/log/write-ahead-log.ts';
import type { LogStore } from '../../src/storage/log-store.ts';
import { until } from '../fixtures/until.ts';
import { entry } from './crash-points.ts';
import { entriesFrom, read, readAll, readFrom, toComparable } from './log-entries.ts';

/* The conformance suite for every `LogStore` implementation. */

/** Simulates an old data directory whose metadata does not record how far the log extends. */
const noWatermark: WatermarkStore = {
  logFloor: undefined,
  update: () => undefined,
  updateInBackground: async () => undefined,
};

type Ack = { readonly generation: number; readonly index: number };
type Fixture = {
  readonly store: LogStore;
  readonly acks: Ack[];
  /** Waits until all pending writes are durable. */
  settle(): Promise<void>;
  /** Restarts the store on the same disk. */
  reopen(): Promise<Fixture>;
};

function memoryFixture(disk: LogContent = emptyLog): Fixture {
  const acks: Ack[] = [];
  const store = new MemoryStore(
    { persisted: (generation, index) => acks.push({ generation, index }), failed: () => undefined },
    disk,
  );
  return {
    store,
    acks,
    settle: async () => store.completeWrites(),
    reopen: async () => memoryFixture(store.crash(0)),
  };
}

async function diskFixture(t: ExecutionContext, folder?: string): Promise<Fixture> {
  const directory = folder ?? mkdtempSync(join(tmpdir(), 'gossip-raft-log-'));
  const acks: Ack[] = [];
  const { log } = await WriteAheadLog.open({
    directory,
    directoryId: 'directory-1',
    fileSystem: nodeFileSystem,
    listener: {
      persisted: (generation, index) => acks.push({ generation, index }),
      failed: error => t.fail(error.message),
    },
    watermarkStore: noWatermark,
    segmentMaxBytes: 2000,
    tailMaxBytes: 500,
    canRebuild: false,
  });
  t.teardown(async () => {
    await log.close();
    rmSync(directory, { recursive: true, force: true });
  });
  return {
    store: log,
    acks,
    settle: async () => {
      await until('all entries are durable', () => acks.at(-1)?.index === log.lastIndex);
    },
    reopen: async () => {
      await log.close();
      return diskFixture(t, directory);
    },
  };
}

const fixtures: readonly (readonly [
  string,
  (t: ExecutionContext) => Promise<Fixture> | Fixture,
])[] = [
  ['memory store', () => memoryFixture()],
  ['write-ahead log', t => diskFixture(t)],
];
for (const [name, createFixture] of fixtures) {
  test(`${name}: appended entries are readable at once and later reported durable`, async t => {
    const { store, acks, settle } = await createFixture(t);
    t.is(store.lastIndex, 0 as LogIndex);
    store.append(entriesFrom(1, 3), 0);
    store.append(entriesFrom(4, 2), 0);
    t.is(store.lastIndex, 5 as LogIndex);
    t.deepEqual(toComparable(await readAll(store)), toComparable(entriesFrom(1, 5)));
    await settle();
    t.deepEqual(acks.at(-1), { generation: 0, index: 5 });
  });

  test(`${name}: a read respects its range and byte limit, but returns at least one entry`, async t => {
    const { store, settle } = await createFixture(t);
    store.append(entriesFrom(1, 60), 0);
    await settle();
    t.deepEqual(
      (await read(store, 7, 9)).map(({ index }) => Number(index)),
      [7, 8, 9],
    );
    t.is((await read(store, 2, 60, 1)).length, 1);
    const limitedEntries = await read(store, 1, 60, 400);
    t.true(limitedEntries.length > 1 && limitedEntries.length < 10);
    t.deepEqual(await read(store, 61, 70), []);
  });

  test(`${name}: entries of any size can be read from any index`, async t => {
    const { store, settle } = await createFixture(t);
    const sizes = [10, 300_000, 20, 1_000_000, 262_096, 262_144, 5, 700_000, 1];
    const entries = sizes.map((size, offset) => entry(offset + 8, 1, size));
    store.append([...entriesFrom(1, 7), ...entries], 0);
    await settle();
    store.append(entriesFrom(17, 20), 0);
    await settle();
    for (const expected of entries.filter(({ kind }) => kind === 'command')) {
      const [actual] = await read(store, expected.index, store.lastIndex, 1);
      t.is(actual?.index, expected.index);
      t.true(Buffer.from(actual?.payload ?? []).equals(expected.payload));
    }
    t.is((await read(store, 8, 16)).length, 9);
  });

  test(`${name}: parts of payloads can be read from old and new entries`, async t => {
    const { store, settle } = await createFixture(t);
    const entries = Array.from({ length: 60 }, (_, at) => entry(at + 1, 1, 100));
    for (const start of [0, 20, 40]) {
      store.append(entries.slice(start, start + 20), 0);
      await settle();
    }
    const commands = entries.filter(({ kind }) => kind === 'command');
    const parts = [...commands, { index: 61 }].map(({ index }) => ({
      index,
      offset: 3,
      sizeBytes: 9,
    }));
    t.deepEqual(
      (await store.readParts(parts)).map(part => part && Buffer.from(part)),
      [...commands.map(({ payload }) => Buffer.from(payload.subarray(3, 12))), undefined],
    );
  });

  test(`${name}: a read after a truncation returns the replacement entries`, async t => {
    const { store, settle } = await createFixture(t);
    store.append(entriesFrom(1, 60), 0);
    await settle();
    t.is((await read(store, 7, 12)).length, 6);
    const pendingRead = read(store, 3, 14);
    store.truncate(10 as LogIndex, 1);
    const largerEntries = Array.from({ length: 50 }, (_, offset) => entry(10 + offset, 2, 100));
    store.append(largerEntries, 1);
    await Promise.all([pendingRead, settle()]);
    for (const index of [13, 15]) {
      t.deepEqual(
        toComparable(await read(store, index, index)),
        toComparable([entry(index, 2, 100)]),
      );
    }
  });

  test(`${name}: a truncation and later appends survive a restart`, async t => {
    const fixture = await createFixture(t);
    fixture.store.append(entriesFrom(1, 40), 0);
    await fixture.settle();
    fixture.store.truncate(12 as LogIndex, 1);
    fixture.store.append(entriesFrom(12, 5, 2), 1);
    const expected = toComparable([...entriesFrom(1, 11), ...entriesFrom(12, 5, 2)]);
    t.deepEqual(toComparable(await readAll(fixture.store)), expected);
    await fixture.settle();
    t.deepEqual(fixture.acks.at(-1), { generation: 1, index: 16 });
    const { store } = await fixture.reopen();
    t.is(store.lastIndex, 16 as LogIndex);
    t.deepEqual(toComparable(await readAll(store)), expected);
  });

  test(`${name}: reset() discards all entries, and appends continue after the given snapshot index`, async t => {
    const { store, acks, settle } = await createFixture(t);
    store.append(entriesFrom(1, 40), 0);
    store.reset({ term: 3 as Term, index: 100 as LogIndex }, 1);
    t.is(store.lastIndex, 100 as LogIndex);
    t.deepEqual(await read(store, 30, 40), []);
    store.append(entriesFrom(101, 30, 3), 1);
    await settle();
    t.deepEqual(acks.at(-1), { generation: 1, index: 130 });
    t.deepEqual(toComparable(await readFrom(store, 101)), toComparable(entriesFrom(101, 30, 3)));
    store.truncate(110 as LogIndex, 2);
    store.append(entriesFrom(110, 2, 4), 2);
    await settle();
    t.is((await readFrom(store, 101)).length, 11);
  });

  test(`${name}: append() throws if the new entries would leave a gap in the log indexes`, async t => {
    const { store } = await createFixture(t);
    t.throws(() => store.append(entriesFrom(2, 1), 0), { message: /no gap/ });
  });
}
