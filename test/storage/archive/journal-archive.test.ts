import test from 'ava';
import type { ArchivedBatch } from '../../../src/formats/journal-batch.ts';
import { PowerLoss, SimulatedFileSystem } from '../../../src/simulation/cluster/file-system.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import { archiveMagic } from '../../../src/storage/archive/archive-file.ts';
import { JournalArchive } from '../../../src/storage/archive/journal-archive.ts';
import { CorruptFileError } from '../../../src/storage/fs/frames.ts';
import {
  batches,
  checkArchiveCorruption,
  checkArchiveCrashes,
  checkDropped,
  checkExtending,
  checkInterruptedTransfer,
  filledArchive,
  openArchive,
  toAsync,
} from './archive-corruption.ts';
import { floorAt, floorForSize } from './floors.ts';

const directory = '/data';

async function readFrom(archive: JournalArchive, seq: number): Promise<ArchivedBatch[]> {
  const result: ArchivedBatch[] = [];
  for await (const batch of archive.read(seq)) result.push(batch);
  return result;
}

test('JournalArchive reads entries from any sequence number, across file boundaries and after being reopened', async t => {
  const disk = new SimulatedFileSystem();
  const archive = new JournalArchive(disk, directory);
  t.is(archive.firstSeq, undefined);
  await archive.add(toAsync(batches(1, 10)), 30);
  await archive.add(toAsync([]), 40);
  await archive.add(toAsync(batches(21, 5)), 60);
  for (const opened of [archive, new JournalArchive(disk, directory)]) {
    t.deepEqual([opened.firstSeq, opened.lastSeq, opened.throughIndex], [1, 30, 60]);
    t.deepEqual(await readFrom(opened, 1), [...batches(1, 10), ...batches(21, 5)]);
    t.deepEqual(await readFrom(opened, 20), [...batches(19, 1), ...batches(21, 5)]);
    t.deepEqual(await readFrom(opened, 31), []);
  }
});

test('the journal archive starts a new file at the size limit, and retention deletes the oldest files', async t => {
  const disk = new SimulatedFileSystem();
  const archive = new JournalArchive(disk, directory);
  await archive.add(toAsync(batches(1, 6, 9_000_000)), 100);
  const names = disk.paths().filter(path => path.endsWith('.jrn'));
  t.is(names.length, 3);
  await archive.drop();
  t.is(archive.firstSeq, 1);
  await archive.drop(floorForSize(archive, 40_000_000));
  t.is(archive.firstSeq, 5);
  archive.expireBefore(floorAt(9));
  await archive.drop();
  t.is(archive.firstSeq, 9);
  await archive.drop(floorForSize(archive, 1));
  t.is(archive.firstSeq, 9, 'the newest file is always kept');
});

test('a power loss during JournalArchive.add keeps the existing entries and adds either all new entries or none', async t => {
  const baseline = new SimulatedFileSystem();
  const first = new JournalArchive(baseline, directory);
  await first.add(toAsync(batches(1, 4)), 20);
  const operationsBefore = baseline.operationCount;
  await first.add(toAsync(batches(9, 4)), 40);
  const seen = new Set<number>();
  for (let point = operationsBefore; point <= baseline.operationCount; point += 1) {
    for (let survival = 0; survival < 20; survival += 1) {
      const disk = new SimulatedFileSystem();
      const archive = new JournalArchive(disk, directory);
      await archive.add(toAsync(batches(1, 4)), 20);
      disk.failsAfter = point;
      await archive.add(toAsync(batches(9, 4)), 40).catch((error: Error) => {
        if (!(error instanceof PowerLoss)) throw error;
      });
      const rebootedDisk = disk.afterPowerLoss(new Random(100 * point + survival));
      const reopened = new JournalArchive(rebootedDisk, directory);
      t.deepEqual(await readFrom(reopened, 1), batches(1, reopened.lastSeq / 2));
      seen.add(reopened.lastSeq);
    }
  }
  t.deepEqual(seen, new Set([8, 16]));
});

test('reading a journal archive file throws CorruptFileError after a bit flip in any frame', async t => {
  const disk = new SimulatedFileSystem();
  const archive = new JournalArchive(disk, directory);
  await archive.add(toAsync(batches(1, 2)), 20);
  const path = disk.paths().find(name => name.endsWith('.jrn')) ?? '';
  const file = await disk.openLogFile(path);
  const bytes = Buffer.alloc(await file.sizeBytes());
  await file.read(bytes, 0);
  for (let index = archiveMagic.length; index < bytes.length; index += 1) {
    const corruptBytes = Buffer.from(bytes);
    corruptBytes[index] = (corruptBytes[index] ?? 0) ^ 1;
    await file.write(corruptBytes, 0);
    await t.throwsAsync(readFrom(archive, 1), { instanceOf: CorruptFileError }, `byte ${index}`);
  }
});

test('JournalArchive reports the same first sequence number after its oldest file, or every file, is lost', async t => {
  const disk = new SimulatedFileSystem();
  const archive = await openArchive(disk);
  for (const [index, first] of [1, 21, 41].entries()) {
    await archive.add(toAsync(batches(first, 10)), 20 * (index + 1));
  }
  const files = (): string[] => disk.paths().filter(path => path.endsWith('.jrn'));
  await archive.drop(floorForSize(archive, 1700));
  t.is(archive.firstSeq, 21);
  const [oldestFile = ''] = files();
  disk.remove(oldestFile);
  const reopened = await openArchive(disk);
  t.is(reopened.firstSeq, 21, 'the file starting at 21 was lost, not dropped');
  for (const path of files()) disk.remove(path);
  t.is((await openArchive(disk)).firstSeq, 21);
});

test('a power loss while old journal archive files are being deleted leaves no gap in the remaining entries', async t => {
  const createFilled = async (): Promise<{
    disk: SimulatedFileSystem;
    archive: JournalArchive;
  }> => {
    const disk = new SimulatedFileSystem();
    const archive = await openArchive(disk);
    for (const [index, first] of [1, 21, 41].entries()) {
      await archive.add(toAsync(batches(first, 10)), 20 * (index + 1));
    }
    return { disk, archive };
  };
  const baseline = await createFilled();
  const operationsBefore = baseline.disk.operationCount;
  await baseline.archive.drop(floorForSize(baseline.archive, 1));
  for (let point = operationsBefore; point <= baseline.disk.operationCount; point += 1) {
    for (let survival = 0; survival < 10; survival += 1) {
      const { disk, archive } = await createFilled();
      disk.failsAfter = point;
      await archive.drop(floorForSize(archive, 1)).catch((error: Error) => {
        if (!(error instanceof PowerLoss)) throw error;
      });
      const rebootedDisk = disk.afterPowerLoss(new Random(100 * point + survival));
      const reopened = await openArchive(rebootedDisk);
      const first = reopened.firstSeq ?? 0;
      t.deepEqual(await readFrom(reopened, 1), batches(first, (61 - first) / 2), `at ${point}`);
    }
  }
});

test('a corrupt journal archive file never returns wrong entries and can be repaired', async t => {
  t.deepEqual(await checkArchiveCorruption(), []);
});

test('a power loss while journal archive files are added or deleted loses no entry that should be retained', async t => {
  t.deepEqual(await checkArchiveCrashes(10), []);
});

test('JournalArchive reports the entries of a lost file as missing, but not those of a file deleted by the retention limit', async t => {
  const disk = new SimulatedFileSystem();
  const archive = await filledArchive(disk);
  t.deepEqual(archive.findMissing(), []);
  archive.expireBefore(floorAt(9));
  await archive.drop();
  t.is(archive.firstSeq, 9);
  t.deepEqual(archive.findMissing(), []);
  const [, second = ''] = archive.files.map(({ path }) => path);
  disk.remove(second);
  const reopened = await openArchive(disk);
  t.deepEqual(reopened.findMissing(), [{ firstSeq: 17, lastSeq: 24 }]);
  t.deepEqual(reopened.nameDamagedFiles(), ['entries-*-17-24-*.jrn']);
  await t.throwsAsync(readFrom(reopened, 9), { message: /journal entry 17 is missing/ });
  await reopened.mender.fill(batches(17, 3));
  t.deepEqual(reopened.findMissing(), [{ firstSeq: 23, lastSeq: 24 }]);
  await reopened.mender.fill(batches(17, 4));
  t.deepEqual(await readFrom(reopened, 9), batches(9, 12));
});

test('JournalArchive continues from its last sequence number after all its entry files are lost', async t => {
  const disk = new SimulatedFileSystem();
  const archive = await filledArchive(disk);
  for (const { path } of archive.files) disk.remove(path);
  const empty = await openArchive(disk);
  t.deepEqual([empty.firstSeq, empty.lastSeq, empty.throughIndex], [1, 32, 80]);
  t.deepEqual(empty.findMissing(), [{ firstSeq: 1, lastSeq: 32 }]);
  await empty.add(toAsync(batches(33, 2)), 100);
  t.deepEqual(await readFrom(empty, 33), batches(33, 2));
});

test('extending the journal archive with a range of entries is idempotent', async t => {
  t.is(await checkExtending(), undefined);
});

test('an interrupted copy of archived journal entries from another server leaks no file and can be retried', async t => {
  t.is(await checkInterruptedTransfer(), undefined);
});

test('JournalArchive does not report corruption when a read reaches a file that the retention limit has deleted', async t => {
  t.is(await checkDropped(), undefined);
});

test('JournalArchive.hold(n) prevents deletion of the files with entry n or later until released, but not of older files', async t => {
  const disk = new SimulatedFileSystem();
  const archive = new JournalArchive(disk, directory);
  for (let first = 1; first <= 31; first += 10)
    await archive.add(toAsync(batches(first, 5)), first);
  const release = archive.hold(15);
  await archive.drop(floorForSize(archive, 1));
  t.is(archive.firstSeq, 11);
  release();
  await archive.drop(floorForSize(archive, 1));
  t.is(archive.firstSeq, 31);
});
