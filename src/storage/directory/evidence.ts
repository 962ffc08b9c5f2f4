import { link, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { isArchiveName } from '../archive/archive-file.ts';
import type { FileSystem } from '../fs/file-system.ts';
import { parseSegmentName } from '../log/segment.ts';
import { isSnapshotName, type SnapshotHeader, writeSnapshot } from '../snapshot/snapshot-file.ts';
import { metadataName } from './owned-files.ts';

/*
 * Before a repair replaces the files of a diverged server, they are kept in `diverged-<index>`. That
 * is a data directory of its own, which `export` reads. Its subdirectory `memory` holds a snapshot
 * of the state in memory, because a fault there may never have reached the disk.
 */
const evidenceNamePattern = /^diverged-\d{16}$/;
const temporaryName = 'diverged.new';
/** Older evidence is deleted, so that a recurring divergence cannot fill the disk. */
export const evidenceDirectoriesMax = 3;
/** The share of the free disk space that one directory may take. The repair needs the rest. */
const freeSpaceShare = 0.25;

export const isEvidenceName = (name: string): boolean =>
  evidenceNamePattern.test(name) || name === temporaryName;

export type Evidence = {
  /** The log index at which the state differed. */
  readonly index: number;
  readonly header: SnapshotHeader;
  readonly records: Iterable<Uint8Array>;
  readonly isStopped: () => boolean;
};

export type KeptEvidence = {
  readonly path: string;
  /** The files that were left out for lack of disk space. */
  readonly omitted: readonly string[];
};

/**
 * Keeps the server's files and its state in memory. Returns undefined if it was stopped, or if the
 * evidence for this index exists already, as after a restart during the repair.
 */
export async function keepEvidence(
  fileSystem: FileSystem,
  directory: string,
  evidence: Evidence,
): Promise<KeptEvidence | undefined> {
  const { removeDirectory, rename, syncDirectory } = fileSystem.inBackground;
  const name = `diverged-${String(evidence.index).padStart(16, '0')}`;
  const existing = fileSystem.list(directory).filter(other => evidenceNamePattern.test(other));
  if (existing.includes(name)) return undefined;
  const temporaryPath = join(directory, temporaryName);
  const newestFirst = existing.sort().reverse();
  for (const old of [temporaryName, ...newestFirst.slice(evidenceDirectoriesMax - 1)])
    await removeDirectory(join(directory, old));
  try {
    fileSystem.makeDirectory(temporaryPath);
    const omitted = await collect(fileSystem, directory, temporaryPath, evidence);
    if (evidence.isStopped()) return undefined;
    await syncDirectory(temporaryPath);
    await rename(temporaryPath, join(directory, name));
    await syncDirectory(directory);
    return { path: join(directory, name), omitted };
  } finally {
    await removeDirectory(temporaryPath);
  }
}

/** Keeps the most useful files first, as far as they fit. Returns the names of the others. */
async function collect(
  fileSystem: FileSystem,
  directory: string,
  destination: string,
  evidence: Evidence,
): Promise<string[]> {
  let remainingBytes = freeSpaceShare * fileSystem.getSpace(directory).freeBytes;
  const omitted: string[] = [];
  const keepFiles = async (isWanted: (name: string) => boolean): Promise<void> => {
    for (const name of fileSystem.list(directory).filter(isWanted).sort().reverse()) {
      const [from, to] = [join(directory, name), join(destination, name)];
      try {
        const { size } = await stat(from);
        if (size > remainingBytes) {
          omitted.push(name);
          continue;
        }
        remainingBytes -= size;
        // A hard link takes no time, but not every file system has them.
        await link(from, to).catch(() => fileSystem.inBackground.copy(from, to));
      } catch (error) {
        // A compaction has removed the file since it was listed.
        if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
      }
    }
  };
  await keepFiles(name => name === metadataName);
  await keepFiles(isSnapshotName);
  await keepFiles(name => parseSegmentName(name) !== undefined);
  const memoryBytes = await keepMemory(fileSystem, destination, evidence, remainingBytes);
  if (memoryBytes === undefined) omitted.push('memory');
  remainingBytes -= memoryBytes ?? 0;
  await keepFiles(isArchiveName);
  return omitted;
}

/** Returns the size of the snapshot, or undefined if it would exceed `maxBytes`. */
async function keepMemory(
  fileSystem: FileSystem,
  destination: string,
  { header, records, isStopped }: Evidence,
  maxBytes: number,
): Promise<number | undefined> {
  const path = join(destination, 'memory');
  let sizeBytes = 0;
  function* takeRecords(): Generator<Uint8Array> {
    for (const record of records) {
      sizeBytes += record.length;
      if (sizeBytes > maxBytes) return;
      yield record;
    }
  }
  fileSystem.makeDirectory(path);
  await writeSnapshot(fileSystem, path, header, takeRecords(), isStopped);
  if (sizeBytes <= maxBytes) return sizeBytes;
  await fileSystem.inBackground.removeDirectory(path);
  return undefined;
}
