import type { Surroundings } from './environment.ts';

/** A server must detect its rolled-back disk within this many election timeouts. */
const findingTimeouts = 20;

/**
 * Tracks whether a server's data directory is unusable and must be replaced. After a rollback to an
 * older copy, the server runs with stale state until its peers reveal the rollback. With corrupt
 * metadata, it refuses to start.
 */
export class DiskAge {
  readonly #owner: string;
  readonly #around: Surroundings;
  #is: 'intact' | 'undetected' | 'detected' | 'corrupt' = 'intact';

  constructor(owner: string, around: Surroundings) {
    this.#owner = owner;
    this.#around = around;
  }

  /** Whether the directory is rolled back or corrupt, even if the server has not detected it. */
  get isOlder(): boolean {
    return this.#is !== 'intact';
  }

  get isUnknown(): boolean {
    return this.#is === 'undetected';
  }

  /** Whether the server has detected the problem and stopped. */
  get isFound(): boolean {
    return this.#is === 'detected' || this.#is === 'corrupt';
  }

  get isRefused(): boolean {
    return this.#is === 'corrupt';
  }

  refused(): void {
    this.#is = 'corrupt';
    this.#around.marks.note('corrupt metadata rejected');
  }

  putBack(): void {
    this.#is = 'undetected';
  }

  wiped(): void {
    this.#is = 'intact';
  }

  /**
   * Requires the server to detect the rollback and halt after every start. Its peers are reachable.
   */
  started(): void {
    if (!this.isOlder) return;
    this.#is = 'undetected';
    const { queue, now, options, fail } = this.#around;
    queue.push(now() + findingTimeouts * options.timings.electionTimeoutMs, () => {
      if (this.isUnknown) fail(`${this.#owner} keeps running on a rolled-back data directory`);
    });
  }

  halted(reason: string): void {
    const { marks, fail } = this.#around;
    if (!this.isOlder) {
      fail(`${this.#owner} halted unexpectedly: ${reason}`);
      return;
    }
    this.#is = 'detected';
    marks.note('disk rollback detected');
  }
}
