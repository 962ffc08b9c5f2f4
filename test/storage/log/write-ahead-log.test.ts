import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import test from 'ava';
import type { LogIndex, Term } from '../../../src/consensus/state/types.ts';
import { SimulatedFileSystem } from '../../../src/simulation/cluster/file-system.ts';
import { toPosixPath } from '../../../src/simulation/cluster/path-map.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import { nodeFileSystem } from '../../../src/storage/fs/file-system.ts';
import { parseSegmentName } from '../../../src/storage/log/segment.ts';
import { WriteAheadLog } from '../../../src/storage/log/write-ahead-log.ts';
import { until } from '../../fixtures/until.ts';
import { entry, openLog, openMetadata } from '../crash-points.ts';
import { entriesFrom, readAll, readFrom, toComparable } from '../log-entries.ts';
import { checkBitFlips, filledDisk } from './bit-flips.ts';

/* Tests segment handling and recovery, beyond the common `LogStore` contract. */

/**
 * Reads a segment's first index from its name. Tests cannot hard-code it, because the marker
 * records that an idle log writes make segment boundaries depend on timing.
 */
const getFirstIndex = (path: string): number => parseSegmentName(basename(path)) ?? 0;

test('the write-ahead log immediately writes an entry that is appended just as its previous write finishes', async t => {
  const disk = new SimulatedFileSystem();
  const durable: number[] = [];
  const count = 8;
  const { log } = await openLog(disk, {
    persisted: async (_: number, index: number) => {
      durable.push(index);
      // Delay each append by one more microtask, so that appends arrive at every point while the
      // log's write loop is finishing.
      for (let tick = 0; tick < index; tick += 1) await Promise.resolve();
      if (index < count) log.append([entry(index + 1, 1, 1)], 0);
    },
    failed: error => t.fail(error.message),
  });
  log.append([entry(1, 1, 1)], 0);
  await until('all entries are durable', () => durable.includes(count));
  const endOffset = disk
    .content('/data/log-0000000000000001.wal')
    .findLastIndex(byte => byte !== 0);
  await log.close();
  t.true(endOffset < 96 + count * 56, 'no idle mark was written between the entries');
});

test('the write-ahead log batches 50 back-to-back appends into fewer than five fsyncs', async t => {
  const disk = new SimulatedFileSystem();
  const { log } = await openLog(disk);
  for (let index = 1; index <= 50; index += 1) log.append([entry(index, 1, 1)], 0);
  await log.close();
  t.true(log.syncCount < 5, `${log.syncCount} syncs for 50 appends`);
});

test('the write-ahead log recovers a large entry and its neighbours', async t => {
  const disk = new SimulatedFileSystem();
  const { log } = await openLog(disk);
  const payload = Buffer.alloc(2 ** 23 + 3, 'large');
  log.append([entry(1, 1, 1), { ...entry(2, 1, 1), payload }, entry(3, 1, 1)], 0);
  await until('the last entry', () => log.files.at(-1)?.lastIndex === 3);
  await log.close();
  const reopened = await openLog(disk);
  const entries = await readAll(reopened.log);
  await reopened.log.close();
  t.is(entries.length, 3);
  t.true(payload.equals(entries[1]?.payload ?? Buffer.alloc(0)));
});

// Each read waits for a turn of the event loop, and later writes wait for the truncation.
test('truncating the write-ahead log finds the entry with one read, however many records precede it', async t => {
  const disk = new SimulatedFileSystem();
  let durableIndex = 0;
  const { log } = await openLog(disk, {
    persisted: (_: number, index: number) => {
      durableIndex = index;
    },
    failed: error => t.fail(error.message),
  });
  log.append(
    Array.from({ length: 200 }, (_, offset) => entry(offset + 1, 1, 1)),
    0,
  );
  await until('all entries are durable', () => durableIndex === 200);
  disk.readCount = 0;
  log.truncate(200 as LogIndex, 1);
  await until('the truncation is durable', () => durableIndex === 199);
  t.is(disk.readCount, 1);
  await log.close();
});

test('opening a write-ahead log with a flipped bit either recovers every entry or reports that entries were lost', async t => {
  t.deepEqual(await checkBitFlips(), []);
});

test('opening a write-ahead log with a missing segment file reports the loss, keeps earlier segments and quarantines later ones', async t => {
  const disk = await filledDisk(24);
  const [, second = '', third = ''] = disk.paths().filter(path => path.endsWith('.wal'));
  const [from, next] = [getFirstIndex(second), getFirstIndex(third)];
  disk.remove(second);
  const { recovered, shortfall, log } = await openLog(disk);
  await log.close();
  t.is(toPosixPath(shortfall?.file ?? ''), third);
  t.is(shortfall?.why, `entries ${from} to ${next - 1} are missing before it`);
  t.is(shortfall?.formerLastIndex, 24);
  t.is(recovered.lastIndex, (from - 1) as LogIndex);
  t.true(disk.paths().some(path => path.startsWith(toPosixPath(`${shortfall?.folder}/`))));
  t.true(openMetadata(disk).isRecovering);
});

test('the write-ahead log recovers all entries when the marker record that follows a full segment’s last entry is only partly written', async t => {
  const disk = new SimulatedFileSystem();
  const { log } = await openLog(disk);
  log.append(entriesFrom(1, 8), 0);
  const first = '/data/log-0000000000000001.wal';
  const before = (): number => disk.content(first).findLastIndex(byte => byte !== 0);
  await until('the entries are written', () => before() > 700);
  const end = before();
  // The log writes a durability mark when it becomes idle, and does not sync the mark.
  await until('the mark is written', () => before() > end + 40);
  log.append(entriesFrom(9, 3), 0);
  await log.close();
  const torn = disk.content(first);
  disk.overwrite(first, torn.fill(0, before() - 10, before() + 1));
  const { recovered, shortfall, log: reopened } = await openLog(disk);
  t.is(shortfall, undefined);
  t.is(recovered.lastIndex, 11 as LogIndex);
  t.deepEqual(toComparable(await readAll(reopened)), toComparable(entriesFrom(1, 11)));
  await reopened.close();
});

test('opening a write-ahead log whose segment files were all deleted reports the lost entries instead of treating the log as new', async t => {
  const disk = await filledDisk(24);
  for (const path of disk.paths().filter(name => name.endsWith('.wal'))) disk.remove(path);
  const { recovered, shortfall, log } = await openLog(disk);
  await log.close();
  t.is(recovered.lastIndex, 0 as LogIndex);
  t.regex(shortfall?.why ?? '', /the file is missing/);
  t.is(shortfall?.formerLastIndex, 24);
});

test('WriteAheadLog.open fails and leaves the files in place if the log is corrupt and peers cannot supply the lost entries', async t => {
  const disk = await filledDisk(24);
  const [first = ''] = disk.paths().filter(path => path.endsWith('.wal'));
  // Truncate just after the first entry, whether or not a durability mark follows that entry.
  disk.overwrite(first, disk.content(first).subarray(0, 200));
  const before = disk.afterKill();
  const opening = WriteAheadLog.open({
    directory: '/data',
    directoryId: 'directory-1',
    fileSystem: disk,
    watermarkStore: openMetadata(disk),
    listener: { persisted: () => undefined, failed: () => undefined },
    segmentMaxBytes: 700,
    tailMaxBytes: 200,
    canRebuild: false,
  });
  await t.throwsAsync(opening, {
    message: /in entry 2\. No majority.*restore the original file.*recover/,
  });
  t.deepEqual(disk.paths(), before.paths());
  t.false(openMetadata(disk).isRecovering);
});

test('log corruption causes no data loss if the snapshot covers the corrupt entries', async t => {
  const disk = await filledDisk(40);
  const [first = '', second = '', third = ''] = disk.paths().filter(path => path.endsWith('.wal'));
  disk.overwrite(first, disk.content(first).fill(0, 200, 300));
  disk.overwrite(second, disk.content(second).fill(0, 0, 96));
  const opened = await openLog(disk, undefined, 1e6, snapshotAt(1, 30, false));
  const { recovered, shortfall, repaired, log } = opened;
  t.is(shortfall, undefined);
  t.is(toPosixPath(repaired?.path ?? ''), first);
  t.is(recovered.lastIndex, 40 as LogIndex);
  t.deepEqual(toComparable(await readFrom(log, 17)), toComparable(entriesFrom(17, 24)));
  await log.close();
  t.deepEqual(
    disk.paths().find(path => /^.data.log/.test(path)),
    third,
  );
});

// A pause caused by another test would add a marker record, and move the segments' boundaries.
test.serial(
  'a write-ahead log that loses entries newer than the snapshot to corruption reopens at the snapshot index and reports the loss',
  async t => {
    const disk = await filledDisk(40);
    const snapshot = '/data/snapshot-0000000000000030.snap';
    await disk.openLogFile(snapshot);
    const files = disk.paths().filter(path => path.endsWith('.wal'));
    const segment = files.findLast(path => getFirstIndex(path) < 29) ?? '';
    disk.overwrite(segment, disk.content(segment).fill(0, 200, 300));
    const { recovered, shortfall, log } = await openLog(
      disk,
      undefined,
      1e6,
      snapshotAt(1, 30, false),
    );
    await log.close();
    t.regex(shortfall?.why ?? '', /invalid record at byte \d+, in entry \d+/);
    t.deepEqual(recovered.base, snapshotAt(1, 30, false).position);
    t.is(recovered.lastIndex, 30 as LogIndex);
    t.false(disk.paths().includes(snapshot), 'the snapshot is renamed as fetched');
    const { recovered: reopened, shortfall: none } = await openLog(
      disk,
      undefined,
      1e6,
      snapshotAt(1, 30, true),
    );
    t.is(reopened.lastIndex, 30 as LogIndex);
    t.is(none, undefined);
  },
);

test('the write-ahead log reports an I/O error once and reports no later entries as persisted', async t => {
  const disk = new SimulatedFileSystem();
  const errors: string[] = [];
  const acks: number[] = [];
  const { log } = await openLog(disk, {
    persisted: (_, index) => acks.push(index),
    failed: error => errors.push(error.message),
  });
  log.append([entry(1, 1)], 0);
  await until('the first entry is durable', () => acks.includes(1));
  disk.errorAt = disk.operationCount + 2;
  disk.errorCode = 'EIO';
  log.append([entry(2, 1)], 0);
  await until('the failure', () => errors.length > 0);
  log.append([entry(3, 1)], 0);
  await log.close();
  t.deepEqual(errors, ['no space left on device']);
  t.deepEqual(acks, [1]);
});

const snapshotAt = (term: number, index: number, isFetched: boolean) => ({
  position: { term: term as Term, index: index as LogIndex },
  isFetched,
});

test('compaction removes the segments that a snapshot covers, and the log then starts at the first remaining entry', async t => {
  const disk = await filledDisk(40);
  const { log } = await openLog(disk);
  const before = disk.paths().length;
  t.is(await log.compact(3 as LogIndex), undefined, 'the first segment extends past index 3');
  const baseIndex = (await log.compact(30 as LogIndex)) ?? 0;
  t.true(baseIndex > 10 && baseIndex <= 30);
  t.true(disk.paths().length < before);
  t.deepEqual(
    toComparable(await readFrom(log, baseIndex + 1)),
    toComparable(entriesFrom(baseIndex + 1, 40 - baseIndex)),
  );
  await log.close();

  const without = await openLog(disk.afterKill());
  t.regex(without.shortfall?.why ?? '', new RegExp(`entries 1 to ${baseIndex - 1} are missing`));
  const { recovered, log: reopened } = await openLog(
    disk,
    undefined,
    200,
    snapshotAt(1, 30, false),
  );
  t.deepEqual(recovered.base, { term: 1, index: baseIndex } as never);
  t.is(recovered.lastIndex, 40 as LogIndex);
  await reopened.close();
});

test('opening the write-ahead log with a snapshot from a peer discards the log unless it contains the snapshot’s last entry', async t => {
  const disk = await filledDisk(40);
  const { recovered: retained, log } = await openLog(disk, undefined, 200, snapshotAt(1, 30, true));
  t.is(retained.base.index, 0 as LogIndex);
  await log.close();
  const { recovered, log: resetLog } = await openLog(disk, undefined, 200, snapshotAt(2, 30, true));
  t.deepEqual(recovered, {
    base: snapshotAt(2, 30, true).position,
    runs: [],
    lastIndex: 30,
    tail: [],
  } as never);
  t.deepEqual(disk.paths(), ['/data/metadata.json']);
  resetLog.append(entriesFrom(31, 3, 2), 0);
  await resetLog.close();
  const { recovered: later } = await openLog(disk, undefined, 200, snapshotAt(2, 30, true));
  t.deepEqual(later.base, snapshotAt(2, 30, true).position);
  t.is(later.lastIndex, 33 as LogIndex);
});

test('WriteAheadLog.open rejects a segment file written under another data directory ID', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-log-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const open = (directoryId: string) =>
    WriteAheadLog.open({
      directory: folder,
      directoryId,
      fileSystem: nodeFileSystem,
      listener: { persisted: () => undefined, failed: () => undefined },
      watermarkStore: {
        logFloor: undefined,
        update: () => undefined,
        updateInBackground: async () => undefined,
      },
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
  t.is(recovered.lastIndex, 0 as LogIndex, 'a segment with an incomplete header is discarded');
});

test('right after WriteAheadLog.reset(), read() returns none of the discarded entries and compact() does nothing', async t => {
  const disk = new SimulatedFileSystem();
  const failed = (error: Error): void => t.fail(error.message);
  let durable = 0;
  const persisted = (_: number, index: number): void => {
    durable = index;
  };
  const { log } = await openLog(disk, { persisted, failed });
  for (let first = 1; first < 100; first += 10) {
    log.append(entriesFrom(first, 10), 0);
    await until('the entries are durable', () => durable === first + 9);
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

test('reopening the write-ahead log persists entries that a failed fsync left in the page cache, so they survive a power loss', async t => {
  const disk = new SimulatedFileSystem();
  const first = await openLog(disk);
  first.log.append(entriesFrom(1, 1), 0);
  await first.log.close();
  let hasFailed = false;
  const failed = (): void => {
    hasFailed = true;
  };
  const { log } = await openLog(disk, { persisted: () => undefined, failed });
  disk.errorCode = 'EIO';
  // Let the write succeed and the following sync fail.
  disk.errorAt = disk.operationCount + 2;
  log.append(entriesFrom(2, 1), 0);
  await until('the sync has failed', () => hasFailed);
  await log.close();
  const reopened = await openLog(disk);
  t.is(reopened.log.lastIndex, 2 as LogIndex);
  await reopened.log.close();
  const { log: last, recovered } = await openLog(disk.afterPowerLoss(new Random(1)));
  t.is(recovered.lastIndex, 2 as LogIndex);
  await last.close();
});

test('the write-ahead log starts the write of an idle log within append, before the host applies earlier entries', async t => {
  const disk = new SimulatedFileSystem();
  const { log } = await openLog(disk);
  log.append([entry(1, 1, 1)], 0);
  await until('the first entry is durable', () => log.syncCount > 0);
  await yieldToEventLoop();
  const { operationCount } = disk;
  log.append([entry(2, 1, 1)], 0);
  t.true(disk.operationCount > operationCount);
  await log.close();
});

test.serial('a read into a reused buffer returns intact entries, whatever the sizes', async t => {
  const disk = new SimulatedFileSystem();
  const entries = entriesFrom(1, 30);
  const first = await openLog(disk);
  first.log.append(entries, 0);
  await first.log.close();
  const { log } = await openLog(disk);
  const buffer = Buffer.alloc(600);
  let reuseCount = 0;
  for (let maxBytes = 1; maxBytes < 700; maxBytes += 23) {
    for (const { index: fromIndex } of entries.toReversed()) {
      const found = await log.read({ fromIndex, throughIndex: log.lastIndex, maxBytes, buffer });
      t.deepEqual(
        toComparable(found),
        toComparable(entries.slice(fromIndex - 1).slice(0, found.length || 1)),
      );
      if (found[0]?.payload.buffer === buffer.buffer) reuseCount += 1;
    }
  }
  t.true(reuseCount > 0);
  await log.close();
});
