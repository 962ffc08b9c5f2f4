import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import test from 'ava';
import type { LogIndex, Term } from '../../../src/consensus/state/types.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import { nodeFileSystem } from '../../../src/storage/fs/file-system.ts';
import { firstIndexOf } from '../../../src/storage/log/segment.ts';
import { WriteAheadLog } from '../../../src/storage/log/write-ahead-log.ts';
import { until } from '../../fixtures/until.ts';
import { checkBitFlips, filledDisk } from '../bit-flips.ts';
import { entry, openLog, openMetadata } from '../crash-points.ts';
import { entriesFrom, plain, readAll, readFrom } from '../log-entries.ts';
import { SimulatedDisk } from '../simulated-disk.ts';

/* What the log of a server does with its files, beyond the contract of all logs. */

/** The first entry of a file. On a slow machine the log falls silent, and files hold marks, too. */
const firstIn = (path: string): number => firstIndexOf(basename(path)) ?? 0;

test('an entry that comes just as the log falls silent does not wait for the next one', async t => {
  const disk = new SimulatedDisk();
  const durable: number[] = [];
  const count = 8;
  const { log } = await openLog(disk, {
    persisted: async (_: number, index: number) => {
      durable.push(index);
      // Each one a little later than the one before.
      for (let turn = 0; turn < index; turn += 1) await Promise.resolve();
      if (index < count) log.append([entry(index + 1, 1, 1)], 0);
    },
    failed: error => t.fail(error.message),
  });
  log.append([entry(1, 1, 1)], 0);
  await until('all of them', () => durable.includes(count));
  const ends = disk.content('/data/log-0000000000000001.wal').findLastIndex(byte => byte !== 0);
  await log.close();
  t.true(ends < 96 + count * 56, 'no silence was noted between them');
});

test('writes that wait for the disk share one sync', async t => {
  const disk = new SimulatedDisk();
  const { log } = await openLog(disk);
  for (let index = 1; index <= 50; index += 1) log.append([entry(index, 1, 1)], 0);
  await log.close();
  t.true(log.syncCount < 5, `${log.syncCount} syncs for 50 appends`);
});

test('a log with a flipped bit, zeros, a cut or a file left out is whole, or says that it is not', async t => {
  t.deepEqual(await checkBitFlips(), []);
});

test('a missing part of the log is named; what lies before stays, the rest is put aside', async t => {
  const disk = await filledDisk(24);
  const [, second = '', third = ''] = disk.paths().filter(path => path.endsWith('.wal'));
  const [from, next] = [firstIn(second), firstIn(third)];
  disk.remove(second);
  const { recovered, shortfall, log } = await openLog(disk);
  await log.close();
  t.is(shortfall?.file, third);
  t.is(shortfall?.why, `entries ${from} to ${next - 1} are missing before it`);
  t.is(shortfall?.heldBefore, 24);
  t.is(recovered.lastIndex, (from - 1) as LogIndex);
  t.true(disk.paths().some(path => path.startsWith(`${shortfall?.folder}/`)));
  t.true(openMetadata(disk).isRecovering);
});

test('a mark that was torn in a file that is full does no harm', async t => {
  const disk = new SimulatedDisk();
  const { log } = await openLog(disk);
  log.append(entriesFrom(1, 8), 0);
  const first = '/data/log-0000000000000001.wal';
  const before = (): number => disk.content(first).findLastIndex(byte => byte !== 0);
  await until('the entries are there', () => before() > 700);
  const end = before();
  // Written after a silence, without a sync.
  await until('the mark is there', () => before() > end + 40);
  log.append(entriesFrom(9, 3), 0);
  await log.close();
  const torn = disk.content(first);
  disk.overwrite(first, torn.fill(0, before() - 10, before() + 1));
  const { recovered, shortfall, log: again } = await openLog(disk);
  t.is(shortfall, undefined);
  t.is(recovered.lastIndex, 11 as LogIndex);
  t.deepEqual(plain(await readAll(again)), plain(entriesFrom(1, 11)));
  await again.close();
});

test('a log of which nothing is left is not an empty one', async t => {
  const disk = await filledDisk(24);
  for (const path of disk.paths().filter(one => one.endsWith('.wal'))) disk.remove(path);
  const { recovered, shortfall, log } = await openLog(disk);
  await log.close();
  t.is(recovered.lastIndex, 0 as LogIndex);
  t.regex(shortfall?.why ?? '', /it is missing/);
  t.is(shortfall?.heldBefore, 24);
});

test('a log that nobody else can rebuild is refused, and left as it is', async t => {
  const disk = await filledDisk(24);
  const [first = ''] = disk.paths().filter(path => path.endsWith('.wal'));
  // Just behind the first entry, whether or not a silence was marked there.
  disk.overwrite(first, disk.content(first).subarray(0, 200));
  const before = disk.afterKill();
  const alone = WriteAheadLog.open({
    directory: '/data',
    directoryId: 'directory-1',
    fileSystem: disk,
    floorStore: openMetadata(disk),
    listener: { persisted: () => undefined, failed: () => undefined },
    segmentMaxBytes: 700,
    tailMaxBytes: 200,
    canRebuild: false,
  });
  await t.throwsAsync(alone, { message: /in entry 2\. No majority.*put the file back.*recover/ });
  t.deepEqual(disk.paths(), before.paths());
  t.false(openMetadata(disk).isRecovering);
});

test('what is damaged below the snapshot does no harm: the log begins behind it', async t => {
  const disk = await filledDisk(40);
  const [first = '', second = '', third = ''] = disk.paths().filter(path => path.endsWith('.wal'));
  disk.overwrite(first, disk.content(first).fill(0, 200, 300));
  disk.overwrite(second, disk.content(second).fill(0, 0, 96));
  const opened = await openLog(disk, undefined, 1e6, mark(1, 30, false));
  const { recovered, shortfall, repaired, log } = opened;
  t.is(shortfall, undefined);
  t.is(repaired?.path, first);
  t.is(recovered.lastIndex, 40 as LogIndex);
  t.deepEqual(plain(await readFrom(log, 17)), plain(entriesFrom(17, 24)));
  await log.close();
  t.deepEqual(
    disk.paths().find(path => /^.data.log/.test(path)),
    third,
  );
});

test('a log that lost what follows the snapshot begins anew behind it, and is recovering', async t => {
  const disk = await filledDisk(40);
  const snapshot = '/data/snapshot-0000000000000030.snap';
  await disk.openLogFile(snapshot);
  const files = disk.paths().filter(path => path.endsWith('.wal'));
  const holding = files.findLast(path => firstIn(path) < 29) ?? '';
  disk.overwrite(holding, disk.content(holding).fill(0, 200, 300));
  const { recovered, shortfall, log } = await openLog(disk, undefined, 1e6, mark(1, 30, false));
  await log.close();
  t.regex(shortfall?.why ?? '', /corrupt at byte \d+, in entry \d+/);
  t.deepEqual(recovered.base, mark(1, 30, false).position);
  t.is(recovered.lastIndex, 30 as LogIndex);
  t.false(disk.paths().includes(snapshot), 'it stands for itself now');
  const { recovered: again, shortfall: none } = await openLog(
    disk,
    undefined,
    1e6,
    mark(1, 30, true),
  );
  t.is(again.lastIndex, 30 as LogIndex);
  t.is(none, undefined);
});

test('a failing disk is told once, and nothing is acknowledged after it', async t => {
  const disk = new SimulatedDisk();
  const errors: string[] = [];
  const told: number[] = [];
  const { log } = await openLog(disk, {
    persisted: (_, index) => told.push(index),
    failed: error => errors.push(error.message),
  });
  log.append([entry(1, 1)], 0);
  await until('the first entry is durable', () => told.includes(1));
  disk.errorAt = disk.operationCount + 2;
  disk.errorCode = 'EIO';
  log.append([entry(2, 1)], 0);
  await until('the failure', () => errors.length > 0);
  log.append([entry(3, 1)], 0);
  await log.close();
  t.deepEqual(errors, ['no space left on device']);
  t.deepEqual(told, [1]);
});

const mark = (term: number, index: number, isFetched: boolean) => ({
  position: { term: term as Term, index: index as LogIndex },
  isFetched,
});

test('files that a snapshot holds are removed, and the log begins with one of its entries', async t => {
  const disk = await filledDisk(40);
  const { log } = await openLog(disk);
  const before = disk.paths().length;
  t.is(await log.compact(3 as LogIndex), undefined, 'the first file holds more than that');
  const baseIndex = (await log.compact(30 as LogIndex)) ?? 0;
  t.true(baseIndex > 10 && baseIndex <= 30);
  t.true(disk.paths().length < before);
  t.deepEqual(
    plain(await readFrom(log, baseIndex + 1)),
    plain(entriesFrom(baseIndex + 1, 40 - baseIndex)),
  );
  await log.close();

  const without = await openLog(disk.afterKill());
  t.regex(without.shortfall?.why ?? '', new RegExp(`entries 1 to ${baseIndex - 1} are missing`));
  const { recovered, log: again } = await openLog(disk, undefined, 200, mark(1, 30, false));
  t.deepEqual(recovered.base, { term: 1, index: baseIndex } as never);
  t.is(recovered.lastIndex, 40 as LogIndex);
  await again.close();
});

test('a snapshot that came from elsewhere begins the log anew, unless the log holds it', async t => {
  const disk = await filledDisk(40);
  const { recovered: held, log } = await openLog(disk, undefined, 200, mark(1, 30, true));
  t.is(held.base.index, 0 as LogIndex);
  await log.close();
  const { recovered, log: begun } = await openLog(disk, undefined, 200, mark(2, 30, true));
  t.deepEqual(recovered, {
    base: mark(2, 30, true).position,
    runs: [],
    lastIndex: 30,
    tail: [],
  } as never);
  t.deepEqual(disk.paths(), ['/data/metadata.json']);
  begun.append(entriesFrom(31, 3, 2), 0);
  await begun.close();
  const { recovered: later } = await openLog(disk, undefined, 200, mark(2, 30, true));
  t.deepEqual(later.base, mark(2, 30, true).position);
  t.is(later.lastIndex, 33 as LogIndex);
});

test('a log file of another data directory is refused', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-log-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const open = (directoryId: string) =>
    WriteAheadLog.open({
      directory: folder,
      directoryId,
      fileSystem: nodeFileSystem,
      listener: { persisted: () => undefined, failed: () => undefined },
      floorStore: { logFloor: undefined, update: () => undefined },
      segmentMaxBytes: 2000,
      tailMaxBytes: 500,
      canRebuild: false,
    });
  const { log } = await open('directory-1');
  log.append([entry(1, 1)], 0);
  await log.close();
  await t.throwsAsync(open('directory-2'), { message: /belongs to another data directory/ });
  const [name = ''] = readdirSync(folder);
  writeFileSync(join(folder, name), readFileSync(join(folder, name)).subarray(0, 50));
  const { recovered, log: reopened } = await open('directory-1');
  await reopened.close();
  t.is(recovered.lastIndex, 0 as LogIndex, 'a file that was never begun is begun again');
});

test('who reads or cuts a log that has just begun anew meets nothing of the older one', async t => {
  const disk = new SimulatedDisk();
  const failed = (error: Error): void => t.fail(error.message);
  let durable = 0;
  const persisted = (_: number, index: number): void => {
    durable = index;
  };
  const { log } = await openLog(disk, { persisted, failed });
  for (let first = 1; first < 100; first += 10) {
    log.append(entriesFrom(first, 10), 0);
    await until('they are on the disk', () => durable === first + 9);
  }
  t.true(log.files.length > 4);
  log.reset({ term: 1 as Term, index: 200 as LogIndex }, 1);
  const range = { throughIndex: 100 as LogIndex, maxBytes: 1000 };
  const read = [1, 40, 90].map(index => log.read({ ...range, fromIndex: index as LogIndex }));
  t.deepEqual(await Promise.all(read), [[], [], []]);
  t.is(log.firstIndex, 201 as LogIndex);
  t.is(await log.compact(90 as LogIndex), undefined);
  await log.close();
});

test('what a failed sync has left in memory alone is on the disk after the next start', async t => {
  const disk = new SimulatedDisk();
  const first = await openLog(disk);
  first.log.append(entriesFrom(1, 1), 0);
  await first.log.close();
  let hasFailed = false;
  const failed = (): void => {
    hasFailed = true;
  };
  const { log } = await openLog(disk, { persisted: () => undefined, failed });
  disk.errorCode = 'EIO';
  // It is written, and then synced.
  disk.errorAt = disk.operationCount + 2;
  log.append(entriesFrom(2, 1), 0);
  await until('the sync has failed', () => hasFailed);
  await log.close();
  const again = await openLog(disk);
  t.is(again.log.lastIndex, 2 as LogIndex);
  await again.log.close();
  const { log: last, recovered } = await openLog(disk.afterPowerLoss(new Random(1)));
  t.is(recovered.lastIndex, 2 as LogIndex);
  await last.close();
});
