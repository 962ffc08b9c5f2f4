import { statSync } from 'node:fs';
import { mebibyte } from '../../common/types.ts';
import { readEnd, readFrom, rotatedPaths } from './log-files.ts';

const readMaxBytes = mebibyte;
const fileMaxBytes = 4 * mebibyte;
/** Longer lines are split. */
const lineMaxBytes = 64 * 1024;
const newline = 10;

/** Reads an instance's log line by line, following it across rotations. */
export class LogReader {
  readonly #path: string;
  #position = 0;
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

  /** Returns the last `count` lines, including rotated files. `readNew` continues after them. */
  tail(count: number): string[] {
    const { size = 0 } = statSync(this.#path, { throwIfNoEntry: false }) ?? {};
    const start = Math.max(0, size - fileMaxBytes);
    const end = readFrom(this.#path, () => start, size - start);
    this.#position = start + end.length;
    let lines = this.#splitLines(end);
    for (const path of rotatedPaths(this.#path)) {
      if (lines.length >= count) break;
      const rotated = readEnd(path, fileMaxBytes).toString();
      if (rotated !== '') lines = [...rotated.replace(/\n$/, '').split('\n'), ...lines];
    }
    return count === 0 ? [] : lines.slice(-count);
  }

  /** Returns the lines written since the previous read. */
  readNew(): string[] {
    const rotated = getInode(this.#rotatedPath);
    let missedLines: string[] = [];
    if (rotated !== this.#rotatedInode) {
      missedLines = this.#splitLines(
        readFrom(this.#rotatedPath, () => this.#position, fileMaxBytes),
      );
      this.#rotatedInode = rotated;
      this.#position = 0;
    }
    const bytes = readFrom(this.#path, () => this.#position, readMaxBytes);
    this.#position += bytes.length;
    return [...missedLines, ...this.#splitLines(bytes)];
  }

  /** Returns the final line if it has no trailing newline. */
  partialLine(): string[] {
    return this.#partialLine.length === 0 ? [] : [this.#partialLine.toString()];
  }

  #splitLines(bytes: Buffer): string[] {
    const buffer = Buffer.concat([this.#partialLine, bytes]);
    const isLong = buffer.length - buffer.lastIndexOf(newline) > lineMaxBytes;
    const end = isLong ? completeLength(buffer) : buffer.lastIndexOf(newline) + 1;
    this.#partialLine = buffer.subarray(end);
    return end === 0 ? [] : buffer.toString('utf8', 0, end).replace(/\n$/, '').split('\n');
  }
}

/** The length of `bytes` without an incomplete UTF-8 character at the end. */
function completeLength(bytes: Buffer): number {
  // Look in the last three bytes for a UTF-8 lead byte whose character runs past the end. 0xc0,
  // 0xe0 and 0xf0 are the lowest lead bytes of two-, three- and four-byte characters.
  const index = [0xc0, 0xe0, 0xf0].findIndex((lead, back) => (bytes.at(-1 - back) ?? 0) >= lead);
  return bytes.length - (index + 1);
}

const getInode = (path: string): number | undefined =>
  statSync(path, { throwIfNoEntry: false })?.ino;
