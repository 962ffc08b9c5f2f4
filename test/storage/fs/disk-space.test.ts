import { existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { StartupError } from '../../../src/common/errors/startup-error.ts';
import { noPosition } from '../../../src/consensus/state/position.ts';
import { monitorDiskSpace } from '../../../src/server/lifecycle/disk-events.ts';
import { SimulatedFileSystem } from '../../../src/simulation/cluster/file-system.ts';
import { isIndexName } from '../../../src/storage/archive/archive-file.ts';
import { DiskSpace } from '../../../src/storage/fs/disk-space.ts';
import {
  type FileSystem,
  type LogFile,
  nodeFileSystem,
} from '../../../src/storage/fs/file-system.ts';
import { openServerStorage } from '../../../src/storage/server-storage.ts';
import { until } from '../../fixtures/until.ts';
import { batches, toAsync } from '../archive/archive-corruption.ts';
import { entry, openLog } from '../crash-points.ts';
import { diskSpaceCases } from './disk-space-cases.ts';

const directory = '/data';
const reserveBytes = 1000;

const outOfSpace = (code = 'ENOSPC'): Error => Object.assign(new Error('out of space'), { code });

/** A simulated disk whose free space the test controls. */
class SmallDisk extends SimulatedFileSystem {
  freeBytes = 1e6;
  pollCount = 0;
  /** Makes writes fail with EDQUOT although the disk reports free space. */
  isQuotaUsedUp = false;
  openedCount = 0;

  override async openLogFile(path: string): Promise<LogFile> {
    this.openedCount += 1;
    const file = await super.openLogFile(path);
    const write = file.write.bind(file);
    file.write = (...args) =>
      this.isQuotaUsedUp ? Promise.reject(outOfSpace('EDQUOT')) : write(...args);
    return file;
  }

  override getSpace(): { readonly freeBytes: number; readonly totalBytes: number } {
    this.pollCount += 1;
    return { freeBytes: this.freeBytes, totalBytes: 1e6 };
  }
}

for (const { title, run } of diskSpaceCases) test(title, t => t.notThrowsAsync(async () => run()));

test('the write-ahead log retries a write that fails on a full disk, but never retries a failed fsync', async t => {
  const largeBytes = 100_000;
  const disk = new SimulatedFileSystem();
  const events: number[] = [];
  const errors: string[] = [];
  const { log } = await openLog(disk, {
    persisted: (_, index) => events.push(index),
    failed: error => errors.push(error.message),
  });
  log.append([entry(1, 1)], 0);
  await until('the first entry is durable', () => events.includes(1));
  // This entry is too large for write-through or preallocation, so it takes one write and one sync.
  disk.errorAt = disk.operationCount + 1;
  log.append([entry(2, 1, largeBytes)], 0);
  await until('the second entry is durable after a retry', () => events.includes(2));
  t.deepEqual(errors, []);
  log.append([entry(3, 1)], 0);
  await until('the next segment is created', () => events.includes(3));
  disk.errorAt = disk.operationCount + 2;
  log.append([entry(4, 1, largeBytes)], 0);
  await until('the failure', () => errors.length > 0);
  t.deepEqual(errors, ['no space left on device']);
  await log.close();
});

async function startStorage(t: ExecutionContext, fileSystem: FileSystem) {
  const path = mkdtempSync(join(tmpdir(), 'gossip-raft-reserve-'));
  t.teardown(() => rmSync(path, { recursive: true }));
  const storage = await openServerStorage({
    dataDirectory: path,
    clusterName: 'cluster',
    nodeId: 'n0',
    tailMaxBytes: 1000,
    segmentMaxBytes: 500,
    reserveBytes,
    listener: { persisted: () => undefined, failed: error => t.fail(error.message) },
    load: () => Promise.resolve({ position: noPosition, isFetched: false, damaged: [] }),
    fileSystem,
  });
  t.teardown(() => storage.close());
  await storage.space.start();
  return { path, storage };
}

test("the journal's index leaves the space that the next compaction needs", async t => {
  const countIndexes = async (compactionBytes: number): Promise<number> => {
    const getSpace = () => ({ freeBytes: 1e7, totalBytes: 1e8 });
    const { path, storage } = await startStorage(t, { ...nodeFileSystem, getSpace });
    storage.space.estimateCompactionBytes = () => compactionBytes;
    await storage.archive.add(toAsync(batches(1, 2)), 4);
    await storage.archive.indexAhead();
    return readdirSync(path).filter(isIndexName).length;
  };
  t.deepEqual([await countIndexes(9e6), await countIndexes(1e7 - reserveBytes)], [1, 0]);
});

test('a journal archive write on a full disk fails instead of freeing all the disk space reserved for the Raft log', async t => {
  let isFull = false;
  const { path, storage } = await startStorage(t, {
    ...nodeFileSystem,
    async openLogFile(name) {
      const file = await nodeFileSystem.openLogFile(name);
      const write = file.write.bind(file);
      file.write = (...args) => (isFull ? Promise.reject(outOfSpace()) : write(...args));
      return file;
    },
  });
  isFull = true;
  await t.throwsAsync(storage.archive.add(toAsync(batches(1, 2)), 4), { message: 'out of space' });
  t.true(existsSync(join(path, 'reserve')));
});

test('DiskSpace reports the disk as full and leaves no partial file when reserving emergency space exceeds the disk quota', async t => {
  const disk = new SmallDisk();
  disk.isQuotaUsedUp = true;
  const space = new DiskSpace(disk, directory, reserveBytes);
  await space.start();
  t.teardown(() => space.stop());
  t.deepEqual([space.isFull, disk.paths(), disk.openCount], [true, [], 0]);
  const { openedCount, pollCount } = disk;
  await until('two more polls', () => disk.pollCount > pollCount + 3);
  t.is(disk.openedCount, openedCount, 'the refill is not retried on every poll');
  t.true(space.isFull);
  disk.isQuotaUsedUp = false;
  await until('the disk has space again', () => !space.isFull);
  t.deepEqual(disk.paths(), ['/data/reserve', '/data/reserve-metadata']);
});

test('an I/O error while reserving disk space fails startup and closes all files', async t => {
  const disk = new SmallDisk();
  disk.errorAt = disk.operationCount + 3;
  disk.errorCode = 'EIO';
  const space = new DiskSpace(disk, directory, reserveBytes);
  let isClosed = false;
  const close = async (): Promise<void> => {
    isClosed = true;
  };
  await t.throwsAsync(monitorDiskSpace({ space, close }), {
    instanceOf: StartupError,
    message: /cannot write to the data directory: the disk reported an I\/O error; check it/,
  });
  t.deepEqual([isClosed, disk.paths(), disk.openCount], [true, [], 0]);
});
