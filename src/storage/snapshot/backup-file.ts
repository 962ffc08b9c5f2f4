import { dirname } from 'node:path';
import { mebibyte, type Position } from '../../common/types.ts';
import {
  BackupCount,
  type BackupPart,
  type BackupPiece,
  type BackupTotals,
  BrokenBackup,
  demandSame,
  demandWhole,
  PieceJoiner,
  partOf,
  piecesOf,
} from '../../formats/backup-items.ts';
import type { FileSystem } from '../fs/file-system.ts';
import { DamagedFile, FrameReader, FrameWriter } from '../fs/frames.ts';

/*
 * Backup file format: a header frame, chunks of state records and journal batches, and a trailer
 * frame with totals. The first byte of each frame is its kind. In format 1, each frame holds an
 * entire item and the trailer has only a frame count. In formats 1 and 2, records are JSON.
 */
const magic = Buffer.from('GRAFTBAK');
const formatVersion = 3;
const writeBytes = mebibyte;
const pieceHeaderBytes = 24;
const kinds = { header: 'H', record: 'R', batch: 'B', end: 'E' } as const;

export type BackupHeader = {
  /** Name of the cluster that was backed up. */
  readonly clusterName: string;
  /** ID of that cluster, if it had one. */
  readonly clusterId: string | undefined;
  readonly position: Position;
  readonly keys: number;
  readonly firstSeq: number;
  readonly lastSeq: number;
  /** Creation time in ISO 8601, for display only. */
  readonly madeAt: string;
};

/** Returns the temporary path used while a backup is being written. */
export const partPath = (path: string): string => `${path}.part`;

/**
 * Writes a backup atomically and returns its size. A failure leaves no file behind. Throws a
 * CorruptBackupError if the items do not match the header.
 */
export async function writeBackup(
  fileSystem: FileSystem,
  path: string,
  header: BackupHeader,
  parts: AsyncIterable<BackupPart>,
): Promise<number> {
  const temporary = partPath(path);
  try {
    const sizeBytes = await write(fileSystem, temporary, header, parts);
    fileSystem.rename(temporary, path);
    fileSystem.syncDirectory(dirname(path));
    return sizeBytes;
  } catch (error) {
    fileSystem.remove(temporary);
    throw error;
  }
}

async function write(
  fileSystem: FileSystem,
  path: string,
  header: BackupHeader,
  parts: AsyncIterable<BackupPart>,
): Promise<number> {
  fileSystem.remove(path);
  const file = await fileSystem.openLogFile(path);
  const writer = new FrameWriter(file, magic);
  const count = new BackupCount();
  let itemCount = 0;
  try {
    writer.add(kindOf('header'), Buffer.from(JSON.stringify({ formatVersion, ...header })));
    for await (const part of parts) {
      count.add(part);
      for (const piece of piecesOf(part, itemCount)) {
        writer.add(kindOf(piece.kind), pieceHeader(piece), piece.data);
        if (writer.waitingBytes >= writeBytes) await writer.flush();
      }
      itemCount += 1;
    }
    const { totals } = count;
    demandWhole(totals, header);
    const frames = writer.frameCount;
    writer.add(kindOf('end'), Buffer.from(JSON.stringify({ frames, totals })));
    await writer.flush();
    await file.datasync();
  } finally {
    await file.close();
  }
  return writer.sizeBytes;
}

const kindOf = (kind: keyof typeof kinds): Buffer => Buffer.from(kinds[kind]);

function pieceHeader({ item, offset, sizeBytes }: BackupPiece): Buffer {
  const header = Buffer.alloc(pieceHeaderBytes);
  header.writeDoubleLE(item, 0);
  header.writeDoubleLE(offset, 8);
  header.writeDoubleLE(sizeBytes, 16);
  return header;
}

const pieceIn = (kind: BackupPart['type'], frame: Buffer): BackupPiece => ({
  kind,
  item: frame.readDoubleLE(0),
  offset: frame.readDoubleLE(8),
  sizeBytes: frame.readDoubleLE(16),
  data: frame.subarray(pieceHeaderBytes),
});

/** Reads only the header. Throws a CorruptFileError if it is invalid. */
export async function backupHeader(fileSystem: FileSystem, path: string): Promise<BackupHeader> {
  const file = await fileSystem.openToRead(path);
  try {
    return (await beginningOf(new FrameReader(file, path), path)).header;
  } finally {
    await file.close();
  }
}

/**
 * Yields the verified items in order. Throws a CorruptFileError for a corrupt or incomplete file,
 * possibly only after the last item.
 */
export async function* readBackup(
  fileSystem: FileSystem,
  path: string,
): AsyncGenerator<BackupPart> {
  const file = await fileSystem.openToRead(path);
  try {
    yield* partsIn(new FrameReader(file, path), path);
  } catch (error) {
    if (!(error instanceof BrokenBackup)) throw error;
    throw new DamagedFile(`${path} is corrupt: ${error.message}`);
  } finally {
    await file.close();
  }
}

async function* partsIn(reader: FrameReader, path: string): AsyncGenerator<BackupPart> {
  const { header, isOfPieces } = await beginningOf(reader, path);
  const joiner = new PieceJoiner();
  const count = new BackupCount();
  for (let frame = await reader.next(); frame !== undefined; frame = await reader.next()) {
    const letter = String.fromCharCode(frame[0] ?? 0);
    const rest = frame.subarray(1);
    if (letter === kinds.end) {
      demandEnd(rest, reader, count.totals);
      demandWhole(count.totals, header);
      if (!joiner.isIdle) throw new BrokenBackup('the last item is incomplete');
      if (await reader.isAtEnd()) return;
      throw new DamagedFile(`${path} has extra data after the end of the backup`);
    }
    const kind = kindIn(letter);
    const part = isOfPieces ? joiner.add(pieceIn(kind, rest)) : partOf(kind, rest);
    if (part === undefined) continue;
    count.add(part);
    yield part;
  }
  throw new DamagedFile(`${path} is truncated`);
}

function kindIn(letter: string): BackupPart['type'] {
  if (letter === kinds.record) return 'record';
  if (letter === kinds.batch) return 'batch';
  throw new BrokenBackup('a frame has an unknown kind');
}

function demandEnd(frame: Buffer, reader: FrameReader, found: BackupTotals): void {
  const { frames, totals = found } = JSON.parse(frame.toString()) as {
    readonly frames: number;
    readonly totals?: BackupTotals;
  };
  if (frames !== reader.frameCount - 1) throw new BrokenBackup('the frame count does not match');
  demandSame(found, totals);
}

type Beginning = { readonly header: BackupHeader; readonly isOfPieces: boolean };

async function beginningOf(reader: FrameReader, path: string): Promise<Beginning> {
  await reader.begin(magic, 'backup');
  const frame = await reader.next();
  if (frame === undefined) throw new DamagedFile(`${path} is truncated`);
  const isHeader = String.fromCharCode(frame[0] ?? 0) === kinds.header;
  const header = isHeader ? JSON.parse(frame.subarray(1).toString()) : {};
  switch (header.formatVersion) {
    case 2:
    case formatVersion:
      return { header, isOfPieces: true };
    case 1:
      // Format 1 has no cluster ID and stores the cluster name under the key `clusterId`.
      return {
        header: { ...header, clusterName: header.clusterId, clusterId: undefined },
        isOfPieces: false,
      };
    default:
      throw new DamagedFile(
        `${path} has format version ${header.formatVersion}, but this release reads up to ` +
          `${formatVersion}; restore it with the release that created it`,
      );
  }
}
