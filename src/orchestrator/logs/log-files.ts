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
import { copyMarks, getTimesPath, markLog, parseMarks, readMarks } from './log-times.ts';

/* Rotation and reading of service log files. */

const rotateAtBytes = 2 * mebibyte;
/** The most bytes kept when a log is rotated. Only a service that logs very heavily exceeds it. */
const rotatedMaxBytes = 4 * mebibyte;
const logFilesMax = 5;
const tailBytes = 8 * 1024;
const tailLines = 20;
/** More than one line of a file of times. */
const markMaxBytes = 64;

/**
 * Rotates a full log by copying and truncating it, because the service keeps the file open. Lines
 * written between the two steps are lost. At most the last `rotatedMaxBytes` are kept.
 */
export function rotateLogIfFull(path: string): void {
  try {
    const size = getSize(path);
    if (size + getSize(getTimesPath(path)) < rotateAtBytes) return;
    // If the copy fails, for example on a full disk, keep the log until it exceeds
    // `rotatedMaxBytes`.
    if (!tryArchiveTail(path) && size <= rotatedMaxBytes) return;
    truncateSync(path);
    rmSync(getTimesPath(path), { force: true });
  } catch {
    // The file was removed externally.
  }
}

/** Copies the log's tail to `.1`. Returns false, leaving older files as they are, if that fails. */
function tryArchiveTail(path: string): boolean {
  const tempPath = `${path}.new`;
  try {
    const start = Math.max(0, getSize(path) - rotatedMaxBytes);
    writeFileSync(
      tempPath,
      readFileRange(path, () => start, rotatedMaxBytes),
      { mode: 0o600 },
    );
    copyMarks(path, tempPath, start);
  } catch {
    for (const file of [tempPath, getTimesPath(tempPath)]) rmSync(file, { force: true });
    return false;
  }
  for (let index = logFilesMax - 1; index > 1; index -= 1) {
    if (existsSync(`${path}.${index - 1}`)) renameLog(`${path}.${index - 1}`, `${path}.${index}`);
  }
  renameLog(tempPath, `${path}.1`);
  return true;
}

function renameLog(from: string, to: string): void {
  // The logs of releases before 0.6.0 have no times.
  if (existsSync(getTimesPath(from))) renameSync(getTimesPath(from), getTimesPath(to));
  else rmSync(getTimesPath(to), { force: true });
  renameSync(from, to);
}

/** Records the time of what a process has written since the last call, and rotates a full log. */
export function maintainLog(path: string): void {
  try {
    const lastMark = parseMarks(readFileTail(getTimesPath(path), markMaxBytes).toString()).at(-1);
    if (getSize(path) !== (lastMark?.offset ?? 0)) markLog(path);
  } catch {
    // The agent is out of file descriptors. The next call tries again.
  }
  rotateLogIfFull(path);
}

/** Returns the file's size, or 0 if it does not exist. */
export const getSize = (path: string): number =>
  statSync(path, { throwIfNoEntry: false })?.size ?? 0;

/** Returns the path of an instance's current log file. */
export const instanceLogPath = (folder: string, instance: string): string =>
  join(folder, instance, 'output.log');
/** Returns the paths of the rotated log files, newest first. */
export const listRotatedPaths = (path: string): string[] =>
  Array.from({ length: logFilesMax - 1 }, (_, index) => `${path}.${index + 1}`);

/** Returns the paths of all files of a log. */
export const listLogFiles = (path: string): string[] =>
  [path, ...listRotatedPaths(path)].flatMap(file => [file, getTimesPath(file)]);

const findRunStart = (path: string): number =>
  readMarks(path).findLast(({ startsRun }) => startsRun)?.offset ?? 0;

/** Returns the last lines of the latest run, for use in exit messages. */
export const readLastLines = (path: string): string =>
  readFileRange(path, ({ size }) => Math.max(findRunStart(path), size - tailBytes), tailBytes)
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
