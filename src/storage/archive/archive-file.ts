import { basename, join } from 'node:path';
import { binarySearch } from '../../common/collections/binary-search.ts';
import { type ArchivedBatch, decodeBatch } from '../../formats/journal-batch.ts';
import type { FileSystem } from '../fs/file-system.ts';
import { CorruptFileError, type FramePosition, FrameReader } from '../fs/frames.ts';
import type { SeqRange } from './archive-manifest.ts';

/* A journal archive file is a sequence of frames, each holding a batch and its log position. */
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
};

const archiveNamePattern = /^entries-(\d+)-(\d+)-(\d+)-(\d+)\.jrn$/;
export const isArchiveName = (name: string): boolean => archiveNamePattern.test(name);

export const toIndexPath = (archivePath: string): string => archivePath.replace(/\.jrn$/, '.idx');
export const isIndexName = (name: string): boolean => /^entries(-\d+){4}\.idx$/.test(name);

/** Returns the log index, first and last sequence number, and timestamp in a file's name. */
export const parseFileName = (name: string): number[] | undefined =>
  archiveNamePattern.exec(name)?.slice(1).map(Number);

/** Lists a directory's archive files in sequence order. */
export function listArchiveFiles(fileSystem: FileSystem, directory: string): ArchiveFile[] {
  const files: ArchiveFile[] = [];
  for (const name of fileSystem.list(directory)) {
    const [throughIndex, firstSeq, lastSeq, wallMs] = parseFileName(name) ?? [];
    if (throughIndex === undefined || firstSeq === undefined) continue;
    if (lastSeq === undefined || wallMs === undefined) continue;
    const path = join(directory, name);
    const sizeBytes = fileSystem.getSize(path);
    files.push({ path, throughIndex, firstSeq, lastSeq, wallMs, sizeBytes });
  }
  return files.sort((a, b) => a.firstSeq - b.firstSeq);
}

/**
 * A crash during a rewrite leaves files next to their replacement. Returns the files that no other
 * covers, from `firstSeq` on. An interrupted rewrite is repeated, so either of two equals will do.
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
    throw new CorruptFileError(`the file with journal entry ${seq} is missing or corrupt`);
  return file;
}

/** Receives a batch, and the position after it in its file. */
export type BatchListener = (batch: ArchivedBatch, end: FramePosition) => void;

export type ScanOptions = {
  readonly onBatch?: BatchListener;
  /** Checks the batches without yielding them, which would cost more than the check. */
  readonly onlyVerifies?: boolean;
};

/** Yields a file's batches. Throws a CorruptFileError unless they cover the range in its name. */
export async function* readArchiveFile(
  fileSystem: Pick<FileSystem, 'openToRead'>,
  file: ArchiveFile,
  { onBatch, onlyVerifies = false }: ScanOptions = {},
): AsyncGenerator<ArchivedBatch> {
  const { path, firstSeq, lastSeq } = file;
  const openedFile = await fileSystem.openToRead(path);
  try {
    const reader = new FrameReader(openedFile, path);
    await reader.readMagic(archiveMagic, 'journal archive file');
    let nextSeq = firstSeq;
    for (;;) {
      const frame = reader.nextBuffered() ?? (await reader.next());
      if (frame === undefined) break;
      const batch = decodeBatch(frame);
      if (batch.firstSeq !== nextSeq)
        throw new CorruptFileError(
          `${path} has unexpected sequence numbers: expected entry ${nextSeq}, found ${batch.firstSeq}`,
        );
      onBatch?.(batch, reader.position);
      if (!onlyVerifies) yield batch;
      nextSeq += batch.count;
    }
    // Only this check detects a truncation that falls exactly between two frames.
    if (nextSeq !== lastSeq + 1) throw new CorruptFileError(`${path} is truncated`);
  } finally {
    await openedFile.close();
  }
}

export function parseRange(path: string): SeqRange {
  const [, firstSeq = 0, lastSeq = 0] = parseFileName(basename(path)) ?? [];
  return { firstSeq, lastSeq };
}

export function nameDamagedFiles(
  corruptPaths: readonly string[],
  missing: readonly SeqRange[],
): string[] {
  const names = corruptPaths.map(path => basename(path));
  const hasFile = ({ firstSeq, lastSeq }: SeqRange): boolean =>
    names.some(name => name.includes(`-${firstSeq}-${lastSeq}-`));
  const rangesWithoutFile = missing.filter(range => !hasFile(range));
  return [
    ...names,
    ...rangesWithoutFile.map(({ firstSeq, lastSeq }) => `entries-*-${firstSeq}-${lastSeq}-*.jrn`),
  ];
}
