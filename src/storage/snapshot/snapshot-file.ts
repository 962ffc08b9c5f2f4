import { createHash } from 'node:crypto';
import { basename, join } from 'node:path';
import { assert } from '../../common/assert.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import {
  type ClusterId,
  type LogIndex,
  mebibyte,
  type Position,
  type Term,
} from '../../common/types.ts';
import type { FileSystem, LogFile } from '../fs/file-system.ts';
import { CorruptFileError, FrameReader, FrameWriter } from '../fs/frames.ts';

/*
 * Snapshot file format: a header frame, one frame per state record, and a trailer whose frame count
 * detects truncation. The file gets its final name once it is durable, and the name shows whether
 * it was fetched from another server. In format 1, records are JSON.
 */
const snapshotMagic = Buffer.from('GRAFTSNP');
const formatVersion = 2;
const readableVersions: readonly unknown[] = [1, formatVersion];
const recordTag = Buffer.from('R');
const flushThresholdBytes = 256 * 1024;
/** A disk that flushes a whole snapshot at once delays the syncs of the log for seconds. */
const syncIntervalBytes = 16 * mebibyte;
/** More than the trailer and the header of its frame. */
const fingerprintBytes = 64;
const temporaryName = 'snapshot.new';
const snapshotNamePattern = /^snapshot-(\d{16})(-fetched)?\.snap(?:shot)?$/;
export const isSnapshotName = (name: string): boolean => snapshotNamePattern.test(name);

export type SnapshotHeader = {
  readonly clusterName: string;
  /** The cluster ID. Undefined in snapshots created by a restore or before release 0.2. */
  readonly clusterId: ClusterId | undefined;
  readonly position: Position;
  /** Identifies the content that a restored snapshot was built from. Otherwise undefined. */
  readonly origin?: string | undefined;
  /** In a restored snapshot, the ID of the cluster that had the data before. */
  readonly previousClusterId?: string | undefined;
  /**
   * The feature level that a server must support to load this snapshot. Defaults to 1 in old files.
   */
  readonly commandLevel: number;
};
export type SavedSnapshot = { readonly path: string; readonly sizeBytes: number };

/** Lists the snapshot paths in a directory, newest first. */
export const listSnapshotPaths = (fileSystem: FileSystem, directory: string): string[] =>
  fileSystem
    .list(directory)
    .filter(name => snapshotNamePattern.test(name))
    .sort()
    .reverse()
    .map(name => join(directory, name));

/**
 * Writes a snapshot in chunks, yielding to the event loop in between, then removes older snapshots.
 * Returns undefined if `isStopped` became true during the write.
 */
export async function writeSnapshot(
  fileSystem: FileSystem,
  directory: string,
  header: SnapshotHeader,
  records: Iterable<Uint8Array>,
  isStopped: () => boolean = () => false,
): Promise<SavedSnapshot | undefined> {
  const temporaryPath = join(directory, temporaryName);
  try {
    const sizeBytes = await writeRecords(fileSystem, temporaryPath, header, records, isStopped);
    if (sizeBytes === undefined) return undefined;
    const path = await installSnapshotFile(fileSystem, directory, temporaryPath, header, false);
    return { path, sizeBytes };
  } finally {
    // If the temporary file still exists, the write failed or was stopped.
    await fileSystem.inBackground.remove(temporaryPath);
  }
}

/** Returns the file size, or undefined if the write was stopped. */
async function writeRecords(
  fileSystem: FileSystem,
  temporaryPath: string,
  header: SnapshotHeader,
  records: Iterable<Uint8Array>,
  isStopped: () => boolean,
): Promise<number | undefined> {
  fileSystem.remove(temporaryPath);
  const file = await fileSystem.openLogFile(temporaryPath);
  const writer = new FrameWriter(file, snapshotMagic);
  let syncedBytes = 0;
  try {
    writer.add(encodeJson({ formatVersion, ...header }));
    for (const record of records) {
      writer.add(recordTag, record);
      if (writer.bufferedBytes < flushThresholdBytes) continue;
      await writer.flush();
      if (isStopped()) return undefined;
      if (writer.sizeBytes - syncedBytes < syncIntervalBytes) continue;
      await file.datasync();
      syncedBytes = writer.sizeBytes;
    }
    writer.add(encodeJson({ frames: writer.frameCount }));
    await writer.flush();
  } finally {
    await file.close();
  }
  return writer.sizeBytes;
}

/** Installs a completely downloaded snapshot under its final name. */
export const installFetchedSnapshot = (
  fileSystem: FileSystem,
  directory: string,
  temporaryPath: string,
  header: NamingHeader,
): Promise<string> => installSnapshotFile(fileSystem, directory, temporaryPath, header, true);

/**
 * Marks a local snapshot as fetched from a peer, so that startup accepts a log that ends earlier.
 */
export async function markAsFetched(
  fileSystem: FileSystem,
  directory: string,
  { index }: Position,
): Promise<void> {
  const { rename, syncDirectory } = fileSystem.inBackground;
  const paths = listSnapshotPaths(fileSystem, directory);
  const path = paths.find(
    other => parseSnapshotIndex(other) === index && !isFetchedSnapshot(other),
  );
  assert(path !== undefined, 'a local snapshot must exist to be marked as fetched');
  await rename(path, path.replace(/\.\w+$/, '-fetched$&'));
  await syncDirectory(directory);
}

type NamingHeader = Pick<SnapshotHeader, 'position' | 'commandLevel'>;

function toSnapshotName({ position, commandLevel }: NamingHeader, isFetched: boolean): string {
  const extension = commandLevel >= featureLevels.longSnapshotExtension ? 'snapshot' : 'snap';
  const index = String(position.index).padStart(16, '0');
  return `snapshot-${index}${isFetched ? '-fetched' : ''}.${extension}`;
}

async function installSnapshotFile(
  fileSystem: FileSystem,
  directory: string,
  temporaryPath: string,
  header: NamingHeader,
  isFetched: boolean,
): Promise<string> {
  const { index } = header.position;
  const existingPaths = listSnapshotPaths(fileSystem, directory);
  const newerPath = existingPaths.find(other => parseSnapshotIndex(other) > index);
  if (newerPath !== undefined) {
    // A newer snapshot was fetched while this one was being written.
    await fileSystem.inBackground.remove(temporaryPath);
    return newerPath;
  }
  // The log may end before a fetched snapshot, so a local one at the same index keeps that mark.
  const wasFetched = existingPaths.some(
    other => parseSnapshotIndex(other) === index && isFetchedSnapshot(other),
  );
  const path = join(directory, toSnapshotName(header, isFetched || wasFetched));
  const { rename, remove, syncDirectory } = fileSystem.inBackground;
  // Sync before renaming, so that a file with a snapshot name always survives a power failure.
  await syncFile(fileSystem, temporaryPath);
  await rename(temporaryPath, path);
  await syncDirectory(directory);
  for (const other of existingPaths) if (other !== path) await remove(other);
  return path;
}

async function syncFile(fileSystem: FileSystem, path: string): Promise<void> {
  const file = await fileSystem.openLogFile(path);
  await file.datasync().finally(() => file.close());
}

export const parseSnapshotIndex = (path: string): number =>
  Number(snapshotNamePattern.exec(basename(path))?.[1]);

/**
 * Returns true for a snapshot from another server. The local log may end before such a snapshot.
 */
export const isFetchedSnapshot = (path: string): boolean => /-fetched\.\w+$/.test(path);

/** Verifies a snapshot and passes on its records in order. Throws a CorruptFileError if invalid. */
export async function readSnapshot(
  fileSystem: Pick<FileSystem, 'openToRead'>,
  path: string,
  /** Receives each encoded record, which is JSON text for a format 1 file. */
  onRecord: (record: Uint8Array) => void,
): Promise<SnapshotHeader & { readonly sizeBytes: number }> {
  const file = await fileSystem.openToRead(path);
  try {
    const reader = new FrameReader(file, path);
    await reader.readMagic(snapshotMagic, 'snapshot');
    const header = parseHeader(decodeJson(await reader.next()), path);
    let lastFrame = await reader.next();
    for (
      let nextFrame = await reader.next();
      nextFrame !== undefined;
      nextFrame = await reader.next()
    ) {
      if (lastFrame !== undefined) onRecord(decodeRecord(lastFrame));
      lastFrame = nextFrame;
    }
    const frameCount = (decodeJson(lastFrame) as { frames?: number } | undefined)?.frames;
    if (frameCount !== reader.frameCount - 1) throw new CorruptFileError(`${path} is truncated`);
    return { ...header, sizeBytes: await file.sizeBytes() };
  } finally {
    await file.close();
  }
}

/** Reads only the header. Throws a CorruptFileError if it is invalid. */
export async function readSnapshotHeader(
  fileSystem: FileSystem,
  path: string,
): Promise<SnapshotHeader> {
  const file = await fileSystem.openToRead(path);
  try {
    const reader = new FrameReader(file, path);
    await reader.readMagic(snapshotMagic, 'snapshot');
    return parseHeader(decodeJson(await reader.next()), path);
  } finally {
    await file.close();
  }
}

/** Identifies a file by its size and its end: the checksum of the last frame covers all frames. */
export async function readFingerprint(file: Pick<LogFile, 'read' | 'sizeBytes'>): Promise<string> {
  const sizeBytes = await file.sizeBytes();
  const end = Buffer.alloc(fingerprintBytes);
  await file.read(end, Math.max(0, sizeBytes - end.length));
  return `${sizeBytes}-${createHash('sha256').update(end).digest('hex').slice(0, 32)}`;
}

function parseHeader(value: unknown, path: string): SnapshotHeader {
  const {
    formatVersion: version,
    clusterName,
    clusterId,
    position,
    origin,
    previousClusterId,
    commandLevel = 1,
  } = (value ?? {}) as Partial<SnapshotHeader & { formatVersion: number }>;
  // Snapshots from before release 0.2 store the cluster name under the key `clusterId`.
  const name = clusterName ?? clusterId;
  if (!readableVersions.includes(version) || name === undefined || position === undefined) {
    throw new CorruptFileError(
      `${path} has an unsupported header; expected format version ${formatVersion} or older`,
    );
  }
  const { term, index } = position;
  return {
    clusterName: name,
    clusterId: clusterName === undefined ? undefined : clusterId,
    position: { term: term as Term, index: index as LogIndex },
    origin,
    previousClusterId,
    commandLevel,
  };
}

/** Encodes JSON as Latin-1 (tag `L`) if every character fits in a byte, or else as UTF-8 (`U`). */
function encodeJson(record: object): Buffer {
  const text = JSON.stringify(record);
  const needsUtf8 = /[\u0100-\uffff]/.test(text);
  return Buffer.from(`${needsUtf8 ? 'U' : 'L'}${text}`, needsUtf8 ? 'utf8' : 'latin1');
}

/** Extracts a state record from a frame. Files in format version 1 store their records as JSON. */
const decodeRecord = (payload: Buffer): Uint8Array =>
  payload[0] === recordTag[0]
    ? payload.subarray(1)
    : Buffer.from(JSON.stringify(decodeJson(payload)));

/** Decodes a JSON frame. Returns undefined if the frame is missing or has another tag. */
function decodeJson(payload: Buffer | undefined): unknown {
  const tag = String.fromCharCode(payload?.[0] ?? 0);
  if (payload === undefined || (tag !== 'U' && tag !== 'L')) return undefined;
  return JSON.parse(payload.subarray(1).toString(tag === 'U' ? 'utf8' : 'latin1'));
}
