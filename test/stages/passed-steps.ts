import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs';
import { dirname } from 'node:path';

/**
 * Remembers in a file what has passed, one line each, so that an interrupted or failed run can
 * continue. It does not notice changes to the product. Without a file, every step runs.
 */
export class PassedSteps {
  readonly #path: string | undefined;

  constructor(path?: string) {
    this.#path = path;
  }

  has(record: string): boolean {
    if (this.#path === undefined || !existsSync(this.#path)) return false;
    return readFileSync(this.#path, 'utf8').split('\n').includes(record);
  }

  add(record: string): void {
    if (this.#path === undefined) return;
    mkdirSync(dirname(this.#path), { recursive: true });
    appendFileSync(this.#path, `${record}\n`);
  }
}
