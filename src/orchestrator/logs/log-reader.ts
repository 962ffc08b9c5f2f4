import { statSync } from 'node:fs';
import { mebibyte } from '../../common/types.ts';
import { formerFilesOf, readEnd, readFrom } from './log-files.ts';

const stepMaxBytes = mebibyte;
const fileMaxBytes = 4 * mebibyte;
/** Longer lines are split. */
const lineMaxBytes = 64 * 1024;
const newline = 10;

/** Reads an instance's log line by line, following it across rotations. */
export class OutputReader {
  readonly #path: string;
  #position = 0;
  /** Inode of the newest rotated file. A change means that the current file was truncated. */
  #former: number | undefined;
  /** Bytes of a line whose newline has not been read yet. */
  #rest: Buffer = Buffer.alloc(0);

  constructor(path: string) {
    this.#path = path;
    this.#former = inodeOf(this.#formerPath);
  }

  get #formerPath(): string {
    return `${this.#path}.1`;
  }

  /** Returns the last `count` lines, including rotated files. `readNew` continues after them. */
  last(count: number): string[] {
    const { size = 0 } = statSync(this.#path, { throwIfNoEntry: false }) ?? {};
    const start = Math.max(0, size - fileMaxBytes);
    const end = readFrom(this.#path, () => start, size - start);
    this.#position = start + end.length;
    let lines = this.#linesOf(end);
    for (const path of formerFilesOf(this.#path)) {
      if (lines.length >= count) break;
      const former = readEnd(path, fileMaxBytes).toString();
      if (former !== '') lines = [...former.replace(/\n$/, '').split('\n'), ...lines];
    }
    return count === 0 ? [] : lines.slice(-count);
  }

  /** Returns the lines written since the previous read. */
  more(): string[] {
    const former = inodeOf(this.#formerPath);
    let missed: string[] = [];
    if (former !== this.#former) {
      missed = this.#linesOf(readFrom(this.#formerPath, () => this.#position, fileMaxBytes));
      this.#former = former;
      this.#position = 0;
    }
    const bytes = readFrom(this.#path, () => this.#position, stepMaxBytes);
    this.#position += bytes.length;
    return [...missed, ...this.#linesOf(bytes)];
  }

  /** Returns the final line if it has no trailing newline. */
  rest(): string[] {
    return this.#rest.length === 0 ? [] : [this.#rest.toString()];
  }

  #linesOf(bytes: Buffer): string[] {
    const all = Buffer.concat([this.#rest, bytes]);
    const isLong = all.length - all.lastIndexOf(newline) > lineMaxBytes;
    const end = isLong ? completeLength(all) : all.lastIndexOf(newline) + 1;
    this.#rest = all.subarray(end);
    return end === 0 ? [] : all.toString('utf8', 0, end).replace(/\n$/, '').split('\n');
  }
}

/** The length of `bytes` without an incomplete UTF-8 character at the end. */
function completeLength(bytes: Buffer): number {
  // The smallest lead bytes of characters longer than one, two and three bytes.
  const index = [0xc0, 0xe0, 0xf0].findIndex((lead, back) => (bytes.at(-1 - back) ?? 0) >= lead);
  return bytes.length - (index + 1);
}

const inodeOf = (path: string): number | undefined =>
  statSync(path, { throwIfNoEntry: false })?.ino;
