import { basename, join } from 'node:path';
import { binarySearch } from '../../common/collections/binary-search.ts';
import { findGaps, type SeqRange } from '../../common/seq-range.ts';
import type { FileSystem } from '../fs/file-system.ts';
import { CorruptFileError } from '../fs/frames.ts';

/* A journal archive file is a sequence of frames, each holding a batch or a block of batches. */
export const archiveMagic = Buffer.from('GRAFTJNL');

export type ArchiveFile = {
  readonly path: string;
  /** Every batch up to this log index is in this file or an older one. */
  readonly throughIndex: number;
  readonly firstSeq: number;
  readonly lastSeq: number;
  /** Timestamp of the newest batch. A copy with new holes adds 1, to get a name of its own. */
  readonly wallMs: number;
  readonly sizeBytes: number;
  /** The size without compression, which retention counts. It ends the name of a file with blocks. */
  readonly plainBytes: number;
};

const archiveNamePattern = /^entries-(\d+)-(\d+)-(\d+)-(\d+)(?:-(\d+))?\.jrn$/;
export const isArchiveName = (name: string): boolean => archiveNamePattern.test(name);

export const toIndexPath = (archivePath: string): string => archivePath.replace(/\.jrn$/, '.idx');
export const isIndexName = (name: string): boolean => /^entries(-\d+){4,5}\.idx$/.test(name);

/** Returns the log index, first and last sequence number, timestamp and any plain size in a name. */
export const parseFileName = (name: string): number[] | undefined =>
  archiveNamePattern.exec(name)?.slice(1).filter(Boolean).map(Number);

export function toFileName(file: Omit<ArchiveFile, 'path'>): string {
  const { throughIndex, firstSeq, lastSeq, wallMs, sizeBytes, plainBytes } = file;
  const suffix = plainBytes === sizeBytes ? '' : `-${plainBytes}`;
  return `entries-${throughIndex}-${firstSeq}-${lastSeq}-${wallMs}${suffix}.jrn`;
}

/** Lists a directory's archive files in sequence order. */
export function listArchiveFiles(fileSystem: FileSystem, directory: string): ArchiveFile[] {
  const files: ArchiveFile[] = [];
  for (const name of fileSystem.list(directory)) {
    const [throughIndex, firstSeq, lastSeq, wallMs, namedBytes] = parseFileName(name) ?? [];
    if (throughIndex === undefined || firstSeq === undefined) continue;
    if (lastSeq === undefined || wallMs === undefined) continue;
    const path = join(directory, name);
    const sizeBytes = fileSystem.getSize(path);
    const plainBytes = namedBytes ?? sizeBytes;
    files.push({ path, throughIndex, firstSeq, lastSeq, wallMs, sizeBytes, plainBytes });
  }
  return files.sort((a, b) => a.firstSeq - b.firstSeq);
}

/**
 * A partial repair, or a crash during a rewrite, leaves files next to their replacement. Returns the
 * files that no other covers, from `firstSeq` on. Of two with the same range, the copy counts.
 */
export function withoutReplacedFiles(
  files: readonly ArchiveFile[],
  firstSeq: number,
): ArchiveFile[] {
  const getStart = (file: ArchiveFile): number => Math.max(file.firstSeq, firstSeq);
  const widestFirst = files.toSorted(
    (a, b) =>
      getStart(a) - getStart(b) ||
      b.lastSeq - a.lastSeq ||
      b.firstSeq - a.firstSeq ||
      b.wallMs - a.wallMs,
  );
  const kept: ArchiveFile[] = [];
  for (const file of widestFirst) if (file.lastSeq > (kept.at(-1)?.lastSeq ?? 0)) kept.push(file);
  return kept;
}

/** Returns the file that holds entry `seq`, or else the next one. */
export const findFileFrom = (files: readonly ArchiveFile[], seq: number): ArchiveFile | undefined =>
  files[binarySearch(0, files.length, at => (files[at]?.lastSeq ?? 0) >= seq)];

export function requireFile(files: readonly ArchiveFile[], seq: number): ArchiveFile {
  const file = findFileFrom(files, seq);
  if (file === undefined || file.firstSeq > seq)
    throw new CorruptFileError(`the file with journal entry ${seq} is missing`);
  return file;
}

export const createDamageError = ({ path }: ArchiveFile, seq: number): CorruptFileError =>
  new CorruptFileError(`${path} is damaged at journal entry ${seq}`);

/** Returns the names of the damaged files, and a name pattern for each missing range outside them. */
export function nameDamagedFiles(
  damaged: readonly ArchiveFile[],
  missing: readonly SeqRange[],
): string[] {
  const sorted = damaged.toSorted((a, b) => a.firstSeq - b.firstSeq);
  return [
    ...sorted.map(({ path }) => basename(path)),
    ...missing
      .flatMap(range => findGaps(range, sorted))
      .map(({ firstSeq, lastSeq }) => `entries-*-${firstSeq}-${lastSeq}-*.jrn`),
  ];
}
