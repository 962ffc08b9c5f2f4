import { dirname } from 'node:path';
import { createPartialPath } from '../../common/platform/private-files.ts';
import { mebibyte, type Position } from '../../common/types.ts';
import {
  assertBackupComplete,
  assertTotalsMatch,
  BackupCounter,
  type BackupItem,
  type BackupItemChunk,
  type BackupTotals,
  ChunkAssembler,
  CorruptBackupError,
  decodeItem,
  splitIntoChunks,
} from '../../formats/backup-items.ts';
import type { FileSystem } from '../fs/file-system.ts';
import {
  CorruptFileError,
  FrameReader,
  type FrameSink,
  type FrameSource,
  FrameWriter,
} from '../fs/frames.ts';

/*
 * Backup file format: a header frame, chunks of state records and journal batches, and a trailer
 * frame with totals. The first byte of each frame is its kind. In format 1, each frame holds an
 * entire item and the trailer has only a frame count. In formats 1 and 2, records are JSON.
 * Releases up to 0.10.0 refuse a file with a gap, because they do not know that kind of frame.
 * A stream cannot be deleted when its backup fails, so it ends with the cause instead of a trailer.
 */
const backupMagic = Buffer.from('GRAFTBAK');
const formatVersion = 3;
const flushThresholdBytes = mebibyte;
const chunkHeaderBytes = 24;
const frameTags = {
  header: 'H',
  record: 'R',
  batch: 'B',
  gap: 'G',
  end: 'E',
  failure: 'F',
} as const;

export type BackupHeader = {
  /** Name of the cluster that was backed up. */
  readonly clusterName: string;
  /** ID of that cluster, if it had one. */
  readonly clusterId: string | undefined;
  readonly position: Position;
  readonly keys: number;
  readonly firstSeq: number;
  readonly lastSeq: number;
  /** In the base of a continuous backup, the oldest journal entry that the cluster has. */
  readonly firstRetainedSeq?: number | undefined;
  /** Creation time in ISO 8601, for display only. */
  readonly madeAt: string;
};

/** Whether a run, also one of an earlier release, has used `candidate` as its temporary path for `path`. */
export const isPartialPath = (candidate: string, path: string): boolean =>
  candidate.startsWith(path) && /^(\.\d+)?\.part$/.test(candidate.slice(path.length));

/**
 * Writes a backup atomically and returns its size. A failure leaves no file behind. Throws a
 * CorruptBackupError if the items do not match the header.
 */
export async function writeBackup(
  fileSystem: FileSystem,
  path: string,
  header: BackupHeader,
  items: AsyncIterable<BackupItem>,
  temporaryPath = createPartialPath(path),
): Promise<number> {
  try {
    const sizeBytes = await writeBackupFile(fileSystem, temporaryPath, header, items);
    fileSystem.rename(temporaryPath, path);
    fileSystem.syncDirectory(dirname(path));
    return sizeBytes;
  } catch (error) {
    fileSystem.remove(temporaryPath);
    throw error;
  }
}

async function writeBackupFile(
  fileSystem: FileSystem,
  path: string,
  header: BackupHeader,
  items: AsyncIterable<BackupItem>,
): Promise<number> {
  const file = await fileSystem.openLogFile(path);
  try {
    const sizeBytes = await encodeBackup(file, header, items);
    await file.datasync();
    return sizeBytes;
  } finally {
    await file.close();
  }
}

/** Writes a backup to a file or stream, and returns its size. Only a complete one gets a trailer. */
export async function encodeBackup(
  sink: FrameSink,
  header: BackupHeader,
  items: AsyncIterable<BackupItem>,
): Promise<number> {
  const writer = new FrameWriter(sink, backupMagic);
  const counter = new BackupCounter();
  let itemCount = 0;
  try {
    writer.add(encodeKind('header'), Buffer.from(JSON.stringify({ formatVersion, ...header })));
    for await (const item of items) {
      counter.add(item);
      for (const chunk of splitIntoChunks(item, itemCount)) {
        writer.add(encodeKind(chunk.kind), encodeChunkHeader(chunk), chunk.data);
        if (writer.bufferedBytes >= flushThresholdBytes) await writer.flush();
      }
      itemCount += 1;
    }
    const { totals } = counter;
    assertBackupComplete(totals, header);
    const frameCount = writer.frameCount;
    writer.add(encodeKind('end'), Buffer.from(JSON.stringify({ frames: frameCount, totals })));
  } catch (error) {
    writer.add(encodeKind('failure'), Buffer.from((error as Error).message));
    // The sink itself may be the cause.
    await writer.flush().catch(() => undefined);
    throw error;
  }
  await writer.flush();
  return writer.sizeBytes;
}

const encodeKind = (kind: keyof typeof frameTags): Buffer => Buffer.from(frameTags[kind]);

function encodeChunkHeader({ item, offset, sizeBytes }: BackupItemChunk): Buffer {
  const header = Buffer.alloc(chunkHeaderBytes);
  header.writeDoubleLE(item, 0);
  header.writeDoubleLE(offset, 8);
  header.writeDoubleLE(sizeBytes, 16);
  return header;
}

const decodeChunk = (kind: BackupItem['type'], frame: Buffer): BackupItemChunk => ({
  kind,
  item: frame.readDoubleLE(0),
  offset: frame.readDoubleLE(8),
  sizeBytes: frame.readDoubleLE(16),
  data: frame.subarray(chunkHeaderBytes),
});

/**
 * Yields the verified items in order. Throws a CorruptFileError for a corrupt or incomplete file,
 * possibly only after the last item.
 */
export async function* readBackup(
  fileSystem: FileSystem,
  path: string,
): AsyncGenerator<BackupItem> {
  const file = await fileSystem.openToRead(path);
  try {
    yield* (await decodeBackup(file, path)).items;
  } finally {
    await file.close();
  }
}

export type DecodedBackup = {
  readonly header: BackupHeader;
  readonly items: AsyncIterable<BackupItem>;
};

/** Like `readBackup`, for an open file or a stream. Errors call it `name`. */
export async function decodeBackup(source: FrameSource, name: string): Promise<DecodedBackup> {
  const reader = new FrameReader(source, name);
  const preamble = await readPreamble(reader, name);
  async function* verifyItems(): AsyncGenerator<BackupItem> {
    try {
      yield* readItems(reader, name, preamble);
    } catch (error) {
      if (!(error instanceof CorruptBackupError)) throw error;
      throw new CorruptFileError(`${name} is corrupt: ${error.message}`);
    }
  }
  return { header: preamble.header, items: verifyItems() };
}

async function* readItems(
  reader: FrameReader,
  path: string,
  { header, isChunked }: Preamble,
): AsyncGenerator<BackupItem> {
  const assembler = new ChunkAssembler();
  const counter = new BackupCounter();
  for (let frame = await reader.next(); frame !== undefined; frame = await reader.next()) {
    const frameTag = String.fromCharCode(frame[0] ?? 0);
    const frameBody = frame.subarray(1);
    if (frameTag === frameTags.end) {
      verifyTrailer(frameBody, reader, counter.totals);
      assertBackupComplete(counter.totals, header);
      if (!assembler.isIdle) throw new CorruptBackupError('the last item is incomplete');
      if (await reader.isAtEnd()) return;
      throw new CorruptFileError(`${path} has extra data after the end of the backup`);
    }
    const kind = decodeKind(frameTag, frameBody, path);
    const item = isChunked
      ? assembler.add(decodeChunk(kind, frameBody))
      : decodeItem(kind, frameBody);
    if (item === undefined) continue;
    counter.add(item);
    yield item;
  }
  throw new CorruptFileError(`${path} is truncated`);
}

function decodeKind(frameTag: string, frameBody: Buffer, path: string): BackupItem['type'] {
  if (frameTag === frameTags.record) return 'record';
  if (frameTag === frameTags.batch) return 'batch';
  if (frameTag === frameTags.gap) return 'gap';
  if (frameTag === frameTags.failure)
    throw new CorruptFileError(`${path} is incomplete: ${frameBody}`);
  throw new CorruptBackupError(
    `a frame (data block) has the unknown type ${JSON.stringify(frameTag)}`,
  );
}

function verifyTrailer(frame: Buffer, reader: FrameReader, actualTotals: BackupTotals): void {
  const { frames: frameCount, totals = actualTotals } = JSON.parse(frame.toString()) as {
    /** The number of frames. The name is a key of the stored trailer. */
    readonly frames: number;
    readonly totals?: BackupTotals;
  };
  if (frameCount !== reader.frameCount - 1)
    throw new CorruptBackupError(
      `the trailer lists ${frameCount} frames (data blocks), but the file has ${reader.frameCount - 1}`,
    );
  assertTotalsMatch(actualTotals, totals);
}

type Preamble = { readonly header: BackupHeader; readonly isChunked: boolean };

async function readPreamble(reader: FrameReader, path: string): Promise<Preamble> {
  await reader.readMagic(backupMagic, 'backup');
  const frame = await reader.next();
  if (frame === undefined) throw new CorruptFileError(`${path} is truncated`);
  const isHeader = String.fromCharCode(frame[0] ?? 0) === frameTags.header;
  const header = isHeader ? JSON.parse(frame.subarray(1).toString()) : {};
  switch (header.formatVersion) {
    case 2:
    case formatVersion:
      return { header, isChunked: true };
    case 1:
      // Format 1 has no cluster ID and stores the cluster name under the key `clusterId`.
      return {
        header: { ...header, clusterName: header.clusterId, clusterId: undefined },
        isChunked: false,
      };
    default:
      throw new CorruptFileError(
        `${path} has format version ${header.formatVersion}, but this release reads up to ` +
          `${formatVersion}; restore it with the release that created it`,
      );
  }
}
