import { appendFileSync, existsSync, mkdirSync } from 'node:fs';
import { dirname } from 'node:path';
import { StringDecoder } from 'node:string_decoder';
import { rotateLogIfFull } from './log-files.ts';
import { getTimesPath, markLog } from './log-times.ts';

/** Longer lines are split, so that output without line breaks cannot fill the agent's memory. */
const lineMaxLength = 64 * 1024;

/** Reassembles lines from chunks, which may end in the middle of a line or of a character. */
export class LineSplitter {
  readonly #decoder = new StringDecoder('utf8');
  #partialLine = '';

  /** Returns the lines that this chunk completes, without their line breaks. */
  push(chunk: Buffer): string[] {
    const lines = (this.#partialLine + this.#decoder.write(chunk)).split(/\r?\n/);
    this.#partialLine = lines.pop() ?? '';
    return this.#partialLine.length < lineMaxLength ? lines : [...lines, ...this.flush()];
  }

  /** Returns the unfinished last line, if there is one. */
  flush(): string[] {
    const line = this.#partialLine;
    this.#partialLine = '';
    return line === '' ? [] : [line];
  }
}

/** Appends lines to an instance's log. `service` labels them, for units with several services. */
export function appendLines(path: string, lines: readonly string[], service?: string): void {
  if (lines.length === 0) return;
  const prefix = service === undefined ? '' : `${service} | `;
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    // Date what an earlier release has written.
    if (!existsSync(getTimesPath(path))) markLog(path);
    appendFileSync(path, lines.map(line => `${prefix}${line}\n`).join(''), { mode: 0o600 });
  } catch {
    // Drop the output if the disk is full. Other services depend on the agent staying up.
  }
  markLog(path);
  rotateLogIfFull(path);
}
