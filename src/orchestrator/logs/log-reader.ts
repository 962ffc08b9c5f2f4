import { statSync } from 'node:fs';
import { mebibyte } from '../../common/types.ts';
import { listRotatedPaths, readFileRange, readFileTail } from './log-files.ts';

const readMaxBytes = mebibyte;
const fileMaxBytes = 4 * mebibyte;
/** Longer lines are split. */
const lineMaxBytes = 64 * 1024;
const newlineByte = 10;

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
    const tailBytes = readFileRange(this.#path, () => start, size - start);
    this.#position = start + tailBytes.length;
    let lines = this.#splitLines(tailBytes);
    for (const path of listRotatedPaths(this.#path)) {
      if (lines.length >= count) break;
      const rotatedText = readFileTail(path, fileMaxBytes).toString();
      if (rotatedText !== '') lines = [...rotatedText.replace(/\n$/, '').split('\n'), ...lines];
    }
    return count === 0 ? [] : lines.slice(-count);
  }

  /** Returns the lines written since the previous read. */
  readNew(): string[] {
    const rotatedInode = getInode(this.#rotatedPath);
    let missedLines: string[] = [];
    if (rotatedInode !== this.#rotatedInode) {
      missedLines = this.#splitLines(
        readFileRange(this.#rotatedPath, () => this.#position, fileMaxBytes),
      );
      this.#rotatedInode = rotatedInode;
      this.#position = 0;
    }
    const bytes = readFileRange(this.#path, () => this.#position, readMaxBytes);
    this.#position += bytes.length;
    return [...missedLines, ...this.#splitLines(bytes)];
  }

  /** Returns the final line if it has no trailing newline. */
  partialLine(): string[] {
    return this.#partialLine.length === 0 ? [] : [this.#partialLine.toString()];
  }

  #splitLines(bytes: Buffer): string[] {
    const buffer = Buffer.concat([this.#partialLine, bytes]);
    const isLineTooLong = buffer.length - buffer.lastIndexOf(newlineByte) > lineMaxBytes;
    const completeEnd = isLineTooLong
      ? completeUtf8Length(buffer)
      : buffer.lastIndexOf(newlineByte) + 1;
    this.#partialLine = buffer.subarray(completeEnd);
    return completeEnd === 0
      ? []
      : buffer.toString('utf8', 0, completeEnd).replace(/\n$/, '').split('\n');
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
