import { existsSync } from 'node:fs';
import { appendFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { assertOwnFile } from '../../common/platform/foreign-files.ts';
import { createPrivateFolder } from '../../common/platform/private-files.ts';
import { rotateIfFull } from '../../common/platform/rotate-file.ts';
import { mebibyte } from '../../common/types.ts';

const flushIntervalMs = 500;
/** Size at which the file is rotated. One previous file is kept. */
const fileMaxBytes = 10 * mebibyte;

/** Buffers rows of measurements and appends them to a CSV file in the background. */
export class CsvFile {
  readonly #path: string;
  readonly #header: string;
  readonly #timer: NodeJS.Timeout;
  #rows: string[] = [];
  #pendingWrite: Promise<void> = Promise.resolve();

  /** Throws a StartupError if another program has written the file. */
  constructor(path: string, header: readonly string[]) {
    this.#path = path;
    this.#header = `${header.join()}\n`;
    for (const file of [path, `${path}.1`])
      assertOwnFile(file, new RegExp(`^${this.#header}`), 'a timing file of this server');
    createPrivateFolder(dirname(path), { isShared: true });
    this.#timer = setInterval(() => this.#flush(), flushIntervalMs).unref();
  }

  add(...values: readonly (string | number)[]): void {
    this.#rows.push(`${values.join()}\n`);
  }

  async close(): Promise<void> {
    clearInterval(this.#timer);
    this.#flush();
    await this.#pendingWrite;
  }

  #flush(): void {
    const rows = this.#rows;
    this.#rows = [];
    if (rows.length === 0) return;
    // Ignore write errors: losing measurements must not stop the server.
    this.#pendingWrite = this.#pendingWrite
      .then(() => this.#write(rows.join('')))
      .catch(() => undefined);
  }

  async #write(rows: string): Promise<void> {
    rotateIfFull(this.#path, `${this.#path}.1`, fileMaxBytes);
    const header = existsSync(this.#path) ? '' : this.#header;
    await appendFile(this.#path, header + rows, { mode: 0o600 });
  }
}
