import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import type { LogIndex, Term } from '../../src/consensus/state/types.ts';
import { nodeFileSystem } from '../../src/storage/fs/file-system.ts';
import type { FloorStore } from '../../src/storage/log/log-watermark.ts';
import { emptyLog, type LogContent, MemoryStore } from '../../src/storage/log/memory-store.ts';
import { WriteAheadLog } from '../../src/storage/log/write-ahead-log.ts';
import type { LogStore } from '../../src/storage/log-store.ts';
import { until } from '../fixtures/until.ts';
import { entry } from './crash-points.ts';
import { entriesFrom, plain, read, readAll, readFrom } from './log-entries.ts';

/* The conformance suite for every `LogStore` implementation. */

/** Simulates a data directory that predates watermarks. */
const noFloor: FloorStore = { logFloor: undefined, update: () => undefined };

type Told = { readonly generation: number; readonly index: number };
type Rig = {
  readonly store: LogStore;
  readonly told: Told[];
  /** Waits until all pending writes are durable. */
  settle(): Promise<void>;
  /** Restarts the store on the same disk. */
  reopen(): Promise<Rig>;
};

function memoryRig(disk: LogContent = emptyLog): Rig {
  const told: Told[] = [];
  const store = new MemoryStore(
    { persisted: (generation, index) => told.push({ generation, index }), failed: () => undefined },
    disk,
  );
  return {
    store,
    told,
    settle: async () => store.completeWrites(),
    reopen: async () => memoryRig(store.crash(0)),
  };
}

async function diskRig(t: ExecutionContext, folder?: string): Promise<Rig> {
  const directory = folder ?? mkdtempSync(join(tmpdir(), 'gossip-raft-log-'));
  const told: Told[] = [];
  const { log } = await WriteAheadLog.open({
    directory,
    directoryId: 'directory-1',
    fileSystem: nodeFileSystem,
    listener: {
      persisted: (generation, index) => told.push({ generation, index }),
      failed: error => t.fail(error.message),
    },
    floorStore: noFloor,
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
    told,
    settle: async () => {
      await until('all entries are durable', () => told.at(-1)?.index === log.lastIndex);
    },
    reopen: async () => {
      await log.close();
      return diskRig(t, directory);
    },
  };
}

const rigs: readonly (readonly [string, (t: ExecutionContext) => Promise<Rig> | Rig])[] = [
  ['memory store', () => memoryRig()],
  ['write-ahead log', t => diskRig(t)],
];
for (const [name, createRig] of rigs) {
  test(`${name}: appended entries are readable at once and later reported durable`, async t => {
    const { store, told, settle } = await createRig(t);
    t.is(store.lastIndex, 0 as LogIndex);
    store.append(entriesFrom(1, 3), 0);
    store.append(entriesFrom(4, 2), 0);
    t.is(store.lastIndex, 5 as LogIndex);
    t.deepEqual(plain(await readAll(store)), plain(entriesFrom(1, 5)));
    await settle();
    t.deepEqual(told.at(-1), { generation: 0, index: 5 });
  });

  test(`${name}: a read respects its range and byte limit, but returns at least one entry`, async t => {
    const { store, settle } = await createRig(t);
    store.append(entriesFrom(1, 60), 0);
    await settle();
    t.deepEqual(
      (await read(store, 7, 9)).map(({ index }) => Number(index)),
      [7, 8, 9],
    );
    t.is((await read(store, 2, 60, 1)).length, 1);
    const some = await read(store, 1, 60, 400);
    t.true(some.length > 1 && some.length < 10);
    t.deepEqual(await read(store, 61, 70), []);
  });

  test(`${name}: entries of any size can be read from any index`, async t => {
    const { store, settle } = await createRig(t);
    const sizes = [10, 300_000, 20, 1_000_000, 262_096, 262_144, 5, 700_000, 1];
    const entries = sizes.map((size, place) => entry(place + 8, 1, size));
    store.append([...entriesFrom(1, 7), ...entries], 0);
    await settle();
    store.append(entriesFrom(17, 20), 0);
    await settle();
    for (const one of entries.filter(({ kind }) => kind === 'command')) {
      const [found] = await read(store, one.index, store.lastIndex, 1);
      t.is(found?.index, one.index);
      t.true(Buffer.from(found?.payload ?? []).equals(one.payload));
    }
    t.is((await read(store, 8, 16)).length, 9);
  });

  test(`${name}: a read after a truncation returns the replacement entries`, async t => {
    const { store, settle } = await createRig(t);
    store.append(entriesFrom(1, 60), 0);
    await settle();
    t.is((await read(store, 7, 12)).length, 6);
    const reading = read(store, 3, 14);
    store.truncate(10 as LogIndex, 1);
    const larger = Array.from({ length: 50 }, (_, place) => entry(10 + place, 2, 100));
    store.append(larger, 1);
    await Promise.all([reading, settle()]);
    for (const index of [13, 15]) {
      t.deepEqual(plain(await read(store, index, index)), plain([entry(index, 2, 100)]));
    }
  });

  test(`${name}: a truncation and later appends survive a restart`, async t => {
    const rig = await createRig(t);
    rig.store.append(entriesFrom(1, 40), 0);
    await rig.settle();
    rig.store.truncate(12 as LogIndex, 1);
    rig.store.append(entriesFrom(12, 5, 2), 1);
    const expected = plain([...entriesFrom(1, 11), ...entriesFrom(12, 5, 2)]);
    t.deepEqual(plain(await readAll(rig.store)), expected);
    await rig.settle();
    t.deepEqual(rig.told.at(-1), { generation: 1, index: 16 });
    const { store } = await rig.reopen();
    t.is(store.lastIndex, 16 as LogIndex);
    t.deepEqual(plain(await readAll(store)), expected);
  });

  test(`${name}: reset restarts the log after a snapshot`, async t => {
    const { store, told, settle } = await createRig(t);
    store.append(entriesFrom(1, 40), 0);
    store.reset({ term: 3 as Term, index: 100 as LogIndex }, 1);
    t.is(store.lastIndex, 100 as LogIndex);
    t.deepEqual(await read(store, 30, 40), []);
    store.append(entriesFrom(101, 30, 3), 1);
    await settle();
    t.deepEqual(told.at(-1), { generation: 1, index: 130 });
    t.deepEqual(plain(await readFrom(store, 101)), plain(entriesFrom(101, 30, 3)));
    store.truncate(110 as LogIndex, 2);
    store.append(entriesFrom(110, 2, 4), 2);
    await settle();
    t.is((await readFrom(store, 101)).length, 11);
  });

  test(`${name}: an append that would leave a gap fails an assertion`, async t => {
    const { store } = await createRig(t);
    t.throws(() => store.append(entriesFrom(2, 1), 0), { message: /no gap/ });
  });
}
