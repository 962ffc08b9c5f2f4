import { existsSync } from 'node:fs';
import { appendFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { makeFolder } from '../../common/platform/make-directory.ts';
import { rotateIfFull } from '../../common/platform/rotate-file.ts';
import { mebibyte } from '../../common/types.ts';

const flushEveryMs = 500;
/** Then it begins anew, and the one before is kept. */
const fileMaxBytes = 10 * mebibyte;

/** Rows of measurements, which nobody waits for. */
export class CsvFile {
  readonly #path: string;
  readonly #header: string;
  readonly #timer: NodeJS.Timeout;
  #rows: string[] = [];
  #writing: Promise<void> = Promise.resolve();

  constructor(path: string, header: readonly string[]) {
    this.#path = path;
    this.#header = `${header.join()}\n`;
    makeFolder(dirname(path));
    this.#timer = setInterval(() => this.#flush(), flushEveryMs);
  }

  add(...values: readonly (string | number)[]): void {
    this.#rows.push(`${values.join()}\n`);
  }

  async close(): Promise<void> {
    clearInterval(this.#timer);
    this.#flush();
    await this.#writing;
  }

  #flush(): void {
    const rows = this.#rows;
    this.#rows = [];
    if (rows.length === 0) return;
    // A disk that takes no measurements is no reason to serve nobody.
    this.#writing = this.#writing.then(() => this.#write(rows.join(''))).catch(() => undefined);
  }

  async #write(rows: string): Promise<void> {
    rotateIfFull(this.#path, `${this.#path}.1`, fileMaxBytes);
    const header = existsSync(this.#path) ? '' : this.#header;
    await appendFile(this.#path, header + rows, { mode: 0o600 });
  }
}
