import { join } from 'node:path';
import type { FileSystem } from './fs/file-system.ts';
import { findEntryOffset, type Segment } from './log/segment.ts';
import { listSnapshotPaths, parseSnapshotIndex } from './snapshot/snapshot-file.ts';

/** The files of a snapshot or an archive file that is being written. */
const unfinishedNames = ['snapshot.new', 'entries.new'];

export type CompactionSources = {
  readonly fileSystem: FileSystem;
  readonly directory: string;
  readonly log: { readonly files: readonly Segment[] };
  readonly archive: { readonly throughIndex: number };
};

const snapshotPaths = new WeakMap<CompactionSources, string | undefined>();

/**
 * Estimates the disk space that a compaction takes before it frees any: a new snapshot beside the
 * old one, and the newer entries, each of which ends up in the snapshot or in the journal archive.
 */
export function estimateCompactionBytes(sources: CompactionSources): number {
  const { fileSystem, directory, log, archive } = sources;
  const snapshotPath = findSnapshot(sources);
  const snapshotBytes = snapshotPath === undefined ? 0 : fileSystem.getSize(snapshotPath);
  const snapshotIndex = snapshotPath === undefined ? 0 : parseSnapshotIndex(snapshotPath);
  const newerBytes = countLogBytesAfter(log.files, Math.min(snapshotIndex, archive.throughIndex));
  const writtenBytes = sum(unfinishedNames.map(name => fileSystem.getSize(join(directory, name))));
  return Math.max(0, snapshotBytes + newerBytes - writtenBytes);
}

/** This runs every second, and an old journal has too many files to list them so often. */
function findSnapshot(sources: CompactionSources): string | undefined {
  const { fileSystem, directory } = sources;
  const knownPath = snapshotPaths.get(sources);
  // A new snapshot deletes the older ones.
  if (knownPath !== undefined && fileSystem.getSize(knownPath) > 0) return knownPath;
  const [path] = listSnapshotPaths(fileSystem, directory);
  snapshotPaths.set(sources, path);
  return path;
}

/** Returns the size of the log entries after `index`. */
export const countLogBytesAfter = (segments: readonly Segment[], index: number): number =>
  sum(
    segments
      .filter(({ lastIndex }) => lastIndex > index)
      .map(segment => segment.endOffset - findEntryOffset(segment, index + 1)),
  );

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);
