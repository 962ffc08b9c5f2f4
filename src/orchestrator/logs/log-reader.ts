import { statSync } from 'node:fs';
import { mebibyte } from '../../common/types.ts';
import { getLastWriteMs, getSize, listRotatedPaths, readFileRange } from './log-files.ts';
import { getTimesPath, type Mark, parseMarks, readMarks } from './log-times.ts';

const readMaxBytes = mebibyte;
const fileMaxBytes = 4 * mebibyte;
/** Longer lines are split. */
const lineMaxBytes = 64 * 1024;
const newlineByte = 10;

export type TimedLine = { readonly text: string; readonly atMs: number };
/** Unix times in milliseconds. Both ends are included. */
export type Period = {
  readonly sinceMs?: number | undefined;
  readonly untilMs?: number | undefined;
};

export const isInPeriod = ({ atMs }: TimedLine, { sinceMs = 0, untilMs = atMs }: Period): boolean =>
  sinceMs <= atMs && atMs <= untilMs;

/** Reads an instance's log line by line, following it across rotations. */
export class LogReader {
  readonly #path: string;
  #position = 0;
  /** The marks that are not behind `#position`, and how far their file has been read. */
  #marks: readonly Mark[] = [];
  #marksPosition = 0;
  /** Inode of the newest rotated file. A change means that the current file was truncated. */
  #rotatedInode: number | undefined;
  /** Bytes of a line whose newline has not been read yet. */
  #partialLine: Buffer = Buffer.alloc(0);

  constructor(path: string) {
    this.#path = path;
    this.#rotatedInode = getInode(this.#rotatedPath);
  }

  get #rotatedPath(): string {
    return `${this.#path}.1`;
  }

  skipToEnd(): void {
    this.#position = getSize(this.#path);
  }

  /** Returns the last `count` lines of a period, including rotated files. `readNew` continues after them. */
  tail(count: number, period: Period = {}): TimedLine[] {
    this.#position = Math.max(0, getSize(this.#path) - fileMaxBytes);
    let lines = this.#readCurrent(fileMaxBytes).filter(line => isInPeriod(line, period));
    for (const path of listRotatedPaths(this.#path)) {
      if (lines.length >= count || getLastWriteMs(path) < (period.sinceMs ?? 0)) break;
      const reader = new LogReader(path);
      const rotatedLines = [...reader.#readCurrent(fileMaxBytes), ...reader.partialLine()];
      lines = [...rotatedLines.filter(line => isInPeriod(line, period)), ...lines];
    }
    return count === 0 ? [] : lines.slice(-count);
  }

  /** Returns the lines written since the previous read. */
  readNew(): TimedLine[] {
    const rotatedInode = getInode(this.#rotatedPath);
    let missedLines: TimedLine[] = [];
    if (rotatedInode !== this.#rotatedInode) {
      this.#marks = readMarks(this.#rotatedPath);
      missedLines = this.#readLines(this.#rotatedPath, fileMaxBytes);
      this.#rotatedInode = rotatedInode;
      this.#position = 0;
      this.#marks = [];
      this.#marksPosition = 0;
    }
    return [...missedLines, ...this.#readCurrent(readMaxBytes)];
  }

  /** Returns the final line if it has no trailing newline. */
  partialLine(): TimedLine[] {
    const atMs = Math.floor(getLastWriteMs(this.#path));
    return this.#partialLine.length === 0 ? [] : [{ text: this.#partialLine.toString(), atMs }];
  }

  #readCurrent(maxBytes: number): TimedLine[] {
    const bytes = readFileRange(getTimesPath(this.#path), () => this.#marksPosition, fileMaxBytes);
    this.#marksPosition += bytes.lastIndexOf(newlineByte) + 1;
    const marks = [...this.#marks, ...parseMarks(bytes.toString('latin1'))];
    this.#marks = marks.filter(({ offset }) => offset > this.#position);
    return this.#readLines(this.#path, maxBytes);
  }

  /** A line has the time of the first mark after it, or else that of the file's last write. */
  #readLines(path: string, maxBytes: number): TimedLine[] {
    const bytes = readFileRange(path, () => this.#position, maxBytes);
    if (bytes.length === 0) return [];
    const buffer = Buffer.concat([this.#partialLine, bytes]);
    this.#position += bytes.length;
    const isLineTooLong = buffer.length - buffer.lastIndexOf(newlineByte) > lineMaxBytes;
    const completeEnd = isLineTooLong
      ? completeUtf8Length(buffer)
      : buffer.lastIndexOf(newlineByte) + 1;
    this.#partialLine = buffer.subarray(completeEnd);
    const bufferOffset = this.#position - buffer.length;
    const lastWriteMs = Math.floor(getLastWriteMs(path));
    const lines: TimedLine[] = [];
    let markIndex = 0;
    for (let start = 0; start < completeEnd;) {
      const newline = buffer.indexOf(newlineByte, start);
      const end = newline === -1 ? completeEnd : newline;
      while ((this.#marks[markIndex]?.offset ?? Infinity) <= bufferOffset + end) markIndex += 1;
      const atMs = this.#marks[markIndex]?.atMs ?? lastWriteMs;
      lines.push({ text: buffer.toString('utf8', start, end), atMs });
      start = end + 1;
    }
    return lines;
  }
}

/** The length of `bytes` without an incomplete UTF-8 character at the end. */
function completeUtf8Length(bytes: Buffer): number {
  // Look in the last three bytes for a UTF-8 lead byte whose character runs past the end. 0xc0,
  // 0xe0 and 0xf0 are the lowest lead bytes of two-, three- and four-byte characters.
  const index = [0xc0, 0xe0, 0xf0].findIndex(
    (leadByteMin, distanceFromEnd) => (bytes.at(-1 - distanceFromEnd) ?? 0) >= leadByteMin,
  );
  return bytes.length - (index + 1);
}

const getInode = (path: string): number | undefined =>
  statSync(path, { throwIfNoEntry: false })?.ino;
