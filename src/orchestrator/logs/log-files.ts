import {
  closeSync,
  existsSync,
  fstatSync,
  openSync,
  readSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { mebibyte } from '../../common/types.ts';

/* Rotation and reading of service log files. */

const rotateAtBytes = 2 * mebibyte;
/** The most bytes kept when a log is rotated. Only a service that logs very heavily exceeds it. */
const rotatedMaxBytes = 4 * mebibyte;
const logFilesMax = 5;
const tailBytes = 8 * 1024;
const tailLines = 20;

/**
 * Rotates a full log by copying and truncating it, because the service keeps the file open. Lines
 * written between the two steps are lost. At most the last `rotatedMaxBytes` are kept.
 */
export function rotateLogIfFull(path: string): void {
  try {
    const { size = 0 } = statSync(path, { throwIfNoEntry: false }) ?? {};
    if (size < rotateAtBytes) return;
    // If the copy fails, for example on a full disk, keep the log until it exceeds
    // `rotatedMaxBytes`.
    if (tryArchiveTail(path) || size > rotatedMaxBytes) truncateSync(path);
  } catch {
    // The file was removed externally.
  }
}

/** Copies the log's tail to `.1`. Returns false, leaving older files as they are, if that fails. */
function tryArchiveTail(path: string): boolean {
  const tempPath = `${path}.new`;
  try {
    writeFileSync(tempPath, readFileTail(path, rotatedMaxBytes), { mode: 0o600 });
  } catch {
    rmSync(tempPath, { force: true });
    return false;
  }
  for (let index = logFilesMax - 1; index > 1; index -= 1) {
    if (existsSync(`${path}.${index - 1}`)) renameSync(`${path}.${index - 1}`, `${path}.${index}`);
  }
  renameSync(tempPath, `${path}.1`);
  return true;
}

/** Returns the path of an instance's current log file. */
export const instanceLogPath = (folder: string, instance: string): string =>
  join(folder, instance, 'output.log');
/** Returns the paths of the rotated log files, newest first. */
export const listRotatedPaths = (path: string): string[] =>
  Array.from({ length: logFilesMax - 1 }, (_, index) => `${path}.${index + 1}`);

/** Returns the last lines of a log, for use in exit messages. */
export const readLastLines = (path: string): string =>
  readFileTail(path, tailBytes)
    .toString()
    // The tail may begin in the middle of a character.
    .replace(/^\uFFFD+/, '')
    .trimEnd()
    .split('\n')
    .slice(-tailLines)
    .join('\n');

/** Reads up to `maxBytes` from the end of a file. A missing file reads as empty. */
export const readFileTail = (path: string, maxBytes: number): Buffer =>
  readFileRange(path, ({ size }) => size - maxBytes, maxBytes);

export function readFileRange(
  path: string,
  getPosition: (fd: { readonly size: number }) => number,
  maxBytes: number,
): Buffer {
  if (!existsSync(path)) return Buffer.alloc(0);
  const file = openSync(path, 'r');
  try {
    const { size } = fstatSync(file);
    const position = Math.max(0, getPosition({ size }));
    const bytes = Buffer.alloc(Math.max(0, Math.min(maxBytes, size - position)));
    return bytes.subarray(0, readSync(file, bytes, 0, bytes.length, position));
  } finally {
    closeSync(file);
  }
}

/** Returns the file's modification time, or 0 if it does not exist. */
export const getLastWriteMs = (path: string): number =>
  statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
