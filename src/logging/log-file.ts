import { appendFile, mkdir, stat } from 'node:fs/promises';
import { dirname, format, parse } from 'node:path';
import { Writable } from 'node:stream';
import { rename } from '../common/platform/held-files.ts';
import { mebibyte } from '../common/types.ts';

const fileMaxBytes = 10 * mebibyte;
const logFilesMax = 5;
/** Further lines are dropped while this much waits for a slow disk. */
const backlogMaxBytes = mebibyte;

/**
 * A rotating log file: `n0.log`, then `n0.1.log` to `n0.4.log`. Lines that cannot be written, as on a
 * full disk, are dropped and counted, and writing resumes by itself. Winston's file transport stops
 * for good after one failed write, and then blocks the terminal's output too.
 */
export class LogFile extends Writable {
  readonly #path: string;
  readonly #formatLoss: (lineCount: number) => string;
  #backlog: Buffer[] = [];
  #backlogBytes = 0;
  #lostLineCount = 0;
  #activeFlush: Promise<void> | undefined;

  /** `formatLoss` returns the line that takes the place of dropped lines. */
  constructor(path: string, formatLoss: (lineCount: number) => string) {
    super();
    this.#path = path;
    this.#formatLoss = formatLoss;
  }

  override _write(line: Buffer, _encoding: string, done: () => void): void {
    if (this.#backlogBytes > backlogMaxBytes) this.#lostLineCount += 1;
    else {
      this.#backlog.push(line);
      this.#backlogBytes += line.length;
      this.#activeFlush ??= this.#flush();
    }
    done();
  }

  /** Resolves when every line so far has been written or dropped. */
  async flushed(): Promise<void> {
    await this.#activeFlush;
  }

  async #flush(): Promise<void> {
    while (this.#backlog.length > 0) {
      const [lines, lostCount] = [this.#backlog, this.#lostLineCount];
      [this.#backlog, this.#backlogBytes, this.#lostLineCount] = [[], 0, 0];
      const notice = Buffer.from(lostCount === 0 ? '' : this.#formatLoss(lostCount));
      try {
        // A full disk may have prevented the creation of the directory at startup.
        if (lostCount > 0) await mkdir(dirname(this.#path), { recursive: true, mode: 0o700 });
        await appendFile(this.#path, Buffer.concat([notice, ...lines]), { mode: 0o600 });
      } catch {
        this.#lostLineCount += lostCount + lines.length;
      }
      await this.#rotateIfFull().catch(() => undefined);
    }
    this.#activeFlush = undefined;
  }

  async #rotateIfFull(): Promise<void> {
    if ((await stat(this.#path)).size < fileMaxBytes) return;
    const { dir, name, ext } = parse(this.#path);
    // Without the dot, the server n1 would replace the log of n11.
    const getPath = (age: number): string =>
      format({ dir, name: age === 0 ? name : `${name}.${age}`, ext });
    for (let age = logFilesMax - 1; age > 0; age -= 1) {
      // The older files do not exist before the first rotations.
      await rename(getPath(age - 1), getPath(age)).catch(() => undefined);
    }
    await appendFile(this.#path, '', { mode: 0o600 });
  }
}
