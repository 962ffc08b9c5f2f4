import type { ArchivedBatch } from '../../../src/formats/journal-batch.ts';
import { PowerLoss, SimulatedFileSystem } from '../../../src/simulation/cluster/file-system.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import { JournalArchive } from '../../../src/storage/archive/journal-archive.ts';
import { CorruptFileError } from '../../../src/storage/fs/frames.ts';
import { openMetadata } from '../crash-points.ts';
import { generateCorruptions } from '../log/bit-flips.ts';
import { floorAt, floorForSize } from './floors.ts';

const directory = '/data';

/** Builds batches of two journal entries each, at every second log index. */
export const batches = (firstSeq: number, count: number, size = 20): ArchivedBatch[] =>
  Array.from({ length: count }, (_, index) => {
    const seq = firstSeq + 2 * index;
    const data = Buffer.from(`[${seq},"${'x'.repeat(size)}"]`);
    return { index: seq + 1, term: 3, wallMs: 1000 * seq, firstSeq: seq, count: 2, data };
  });
export async function* toAsync(items: readonly ArchivedBatch[]): AsyncGenerator<ArchivedBatch> {
  yield* items;
}
/** Opens an archive whose manifest is persisted in the metadata. */
export const openArchive = (disk: SimulatedFileSystem): Promise<JournalArchive> =>
  Promise.resolve().then(() => new JournalArchive(disk, directory, openMetadata(disk)));

const fileBatches = 4;
const fileCount = 4;
const perFile = 2 * fileBatches;
const lastSeq = fileCount * perFile;
/** Returns the batch containing `seq` and all later batches. */
const expectedFrom = (seq: number): ArchivedBatch[] =>
  batches(1, lastSeq / 2).filter(({ firstSeq, count }) => firstSeq + count > seq);

export async function filledArchive(disk: SimulatedFileSystem): Promise<JournalArchive> {
  const archive = await openArchive(disk);
  for (let file = 0; file < fileCount; file += 1) {
    const added = batches(1 + file * perFile, fileBatches);
    await archive.add(toAsync(added), (file + 1) * 20);
  }
  return archive;
}

/**
 * Corrupts each file in many ways. A read from any position must return correct entries or fail,
 * and the archive must identify the missing range and accept its repair.
 */
export async function checkArchiveCorruption(): Promise<string[]> {
  const intact = new SimulatedFileSystem();
  await filledArchive(intact);
  const violations: string[] = [];
  for (const path of intact.paths().filter(entry => entry.endsWith('.jrn'))) {
    // With a step of 41 bytes, one truncation falls exactly between two frames.
    for (const { description, content } of generateCorruptions(intact.content(path), 37, 41)) {
      const disk = intact.afterKill();
      if (content === undefined) disk.remove(path);
      else disk.overwrite(path, content);
      const violation = await verifyArchive(disk).catch((error: Error) => error.message);
      if (violation !== undefined) violations.push(`${description} of ${path}: ${violation}`);
    }
  }
  return violations;
}

async function verifyArchive(disk: SimulatedFileSystem): Promise<string | undefined> {
  const archive = await openArchive(disk);
  for (let seq = 1; seq <= lastSeq; seq += 3) {
    const violation = await verifyRead(archive, seq);
    if (violation !== undefined) return violation;
  }
  const { firstSeq, lastSeq: last, throughIndex } = archive;
  if (firstSeq !== 1 || last !== lastSeq || throughIndex !== fileCount * 20) {
    return `unexpected range ${firstSeq} to ${last}, through log index ${throughIndex}`;
  }
  await archive.mender.fill(expectedFrom(1));
  await archive.mender.recheck(parts => parts);
  for (const repaired of [archive, await openArchive(disk)]) {
    if (repaired.nameDamagedFiles().length > 0) return 'the repair left gaps';
    const violation = await verifyRead(repaired, 1, true);
    if (violation !== undefined) return `after repair: ${violation}`;
  }
  return undefined;
}

async function verifyRead(
  archive: JournalArchive,
  seq: number,
  mustSucceed = false,
): Promise<string | undefined> {
  const actual: ArchivedBatch[] = [];
  const expected = expectedFrom(seq);
  let error: Error | undefined;
  try {
    for await (const batch of archive.read(seq)) actual.push(batch);
  } catch (thrown) {
    error = thrown as Error;
  }
  if (error !== undefined && (mustSucceed || !(error instanceof CorruptFileError)))
    return error.message;
  const isPrefix = actual.every((batch, index) => isSame(batch, expected[index]));
  if (!isPrefix) return `a read from ${seq} returned wrong entries`;
  const isShort = actual.length < expected.length;
  return isShort && error === undefined
    ? `a read from ${seq} ended early without an error`
    : undefined;
}

const isSame = (batch: ArchivedBatch, other: ArchivedBatch | undefined): boolean =>
  batch.firstSeq === other?.firstSeq &&
  batch.count === other.count &&
  batch.index === other.index &&
  Buffer.from(batch.data).equals(other.data);

/** Simulates a power loss at every step of adding and dropping files. Nothing may go missing. */
export async function checkArchiveCrashes(survivals: number): Promise<string[]> {
  const intact = new SimulatedFileSystem();
  await addAndDrop(intact, []);
  const violations: string[] = [];
  for (let point = 1; point <= intact.operationCount; point += 1) {
    const disk = new SimulatedFileSystem();
    disk.failsAfter = point;
    const added = [0];
    await addAndDrop(disk, added).catch((error: unknown) => {
      if (!(error instanceof PowerLoss)) throw error;
    });
    for (let survival = 0; survival < survivals; survival += 1) {
      const rebootedDisk = disk.afterPowerLoss(new Random(point, survival));
      const archive = await openArchive(rebootedDisk);
      const isIntact = archive.lastSeq >= Math.max(...added) && archive.findMissing().length === 0;
      const violation = isIntact
        ? undefined
        : `ends at ${archive.lastSeq}, lacks ${archive.nameDamagedFiles()}`;
      if (violation !== undefined) violations.push(`at ${point}, ${survival}: ${violation}`);
    }
  }
  return violations;
}

async function addAndDrop(disk: SimulatedFileSystem, added: number[]): Promise<void> {
  const archive = await openArchive(disk);
  for (const first of [1, 9, 17]) {
    await archive.add(toAsync(batches(first, 4)), first + 20);
    added.push(archive.lastSeq);
  }
  await archive.drop(floorForSize(archive, 1));
  // These batches follow a gap, as if from a server that has dropped more entries.
  const received = { batches: toAsync(batches(41, 4)), throughIndex: 90, lastSeq: 48 };
  await archive.receive({ ...received, floor: floorAt(41) });
  added.push(archive.lastSeq);
}

/** Checks that a lost range after the archive's end is added once. */
export async function checkExtending(): Promise<string | undefined> {
  const disk = new SimulatedFileSystem();
  const archive = await filledArchive(disk);
  const gap = { firstSeq: lastSeq + 1, lastSeq: lastSeq + 8, throughIndex: 200 };
  await archive.skip(gap);
  const fill = () => archive.mender.fill(batches(lastSeq + 1, 4));
  await Promise.all([fill(), fill()]);
  for (const opened of [archive, await openArchive(disk)]) {
    const state = [
      opened.lastSeq,
      opened.throughIndex,
      opened.findMissing().length,
      opened.files.length,
    ];
    if (state.join() !== [lastSeq + 8, 200, 0, fileCount + 1].join())
      return `unexpected archive state: ${state}`;
    let count = 0;
    for await (const batch of opened.read(1)) count += batch.count;
    if (count !== lastSeq + 8) return `unexpected entry count: ${count}`;
  }
  return undefined;
}

/** Checks that an interrupted transfer leaves no temporary file and no open descriptor. */
export async function checkInterruptedTransfer(): Promise<string | undefined> {
  const disk = new SimulatedFileSystem();
  const archive = await filledArchive(disk);
  const [lostFile] = archive.files;
  if (lostFile === undefined) return 'there are no files';
  disk.remove(lostFile.path);
  await verifyRead(archive, 1);
  const paths = disk.paths().join();
  const next = { lastSeq: lastSeq + 8, throughIndex: 200, floor: floorAt(1) };
  const attempts = [
    () => archive.mender.fill(batches(1, fileBatches), () => interruptedBatches(1)),
    // It would keep a log entry that is known to be whole.
    () => archive.receive({ ...next, batches: interruptedBatches(lastSeq + 1, 1) }),
    () => archive.add(interruptedBatches(lastSeq + 1), 200),
  ];
  for (const [index, attempt] of attempts.entries()) {
    const error = await attempt().then(
      () => undefined,
      ({ message }: Error) => message,
    );
    if (error !== 'interrupted') return `attempt ${index} ended with ${error}`;
    if (disk.openCount > 0) return `attempt ${index} leaves ${disk.openCount} files open`;
    if (disk.paths().join() !== paths) return `attempt ${index} leaves a file`;
  }
  await archive.mender.fill(batches(1, fileBatches));
  return archive.findMissing().length > 0 ? 'a retry did not fill the gap' : undefined;
}

async function* interruptedBatches(firstSeq: number, count = 2): AsyncGenerator<ArchivedBatch> {
  yield* batches(firstSeq, count);
  throw new Error('interrupted');
}

/** Checks that reading a file just dropped by retention is not reported as corruption. */
export async function checkDropped(): Promise<string | undefined> {
  const disk = new SimulatedFileSystem();
  const archive = await filledArchive(disk);
  const [oldestFile] = archive.files;
  if (oldestFile === undefined) return 'there are no files';
  await archive.drop(floorForSize(archive, 1));
  await archive
    .readFile(oldestFile)
    .next()
    .catch(() => undefined);
  const [name] = archive.nameDamagedFiles();
  return name === undefined ? undefined : `the dropped file ${name} is reported as corrupt`;
}
