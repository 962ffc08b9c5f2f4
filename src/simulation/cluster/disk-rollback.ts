import type { Environment } from './environment.ts';

/** A server must detect its rolled-back disk within this many election timeouts. */
const detectionElectionTimeouts = 20;

/**
 * Tracks whether a server's data directory is unusable and must be replaced. After a rollback to an
 * older copy, the server runs with stale state until its peers reveal the rollback. With corrupt
 * metadata, it refuses to start.
 */
export class DiskHealth {
  readonly #serverId: string;
  readonly #env: Environment;
  #status: 'intact' | 'undetected' | 'detected' | 'corrupt' = 'intact';

  constructor(serverId: string, env: Environment) {
    this.#serverId = serverId;
    this.#env = env;
  }

  /** Whether the directory is rolled back or corrupt, even if the server has not detected it. */
  get isUnusable(): boolean {
    return this.#status !== 'intact';
  }

  get isUndetected(): boolean {
    return this.#status === 'undetected';
  }

  /** Whether the server has detected the problem and stopped. */
  get isDetected(): boolean {
    return this.#status === 'detected' || this.#status === 'corrupt';
  }

  get isCorrupt(): boolean {
    return this.#status === 'corrupt';
  }

  markCorrupt(): void {
    this.#status = 'corrupt';
    this.#env.coverage.increment('corrupt metadata rejected');
  }

  markRolledBack(): void {
    this.#status = 'undetected';
  }

  markWiped(): void {
    this.#status = 'intact';
  }

  /**
   * Fails the simulation unless a server that starts from a rolled-back disk detects the rollback
   * and halts in time. The fault injector keeps its peers reachable meanwhile.
   */
  onStart(): void {
    if (!this.isUnusable) return;
    this.#status = 'undetected';
    const { queue, now, options, fail } = this.#env;
    queue.push(now() + detectionElectionTimeouts * options.timings.electionTimeoutMs, () => {
      if (this.isUndetected)
        fail(`${this.#serverId} keeps running on a rolled-back data directory`);
    });
  }

  onHalt(reason: string): void {
    const { coverage, fail } = this.#env;
    if (!this.isUnusable) {
      fail(`${this.#serverId} halted unexpectedly: ${reason}`);
      return;
    }
    this.#status = 'detected';
    coverage.increment('disk rollback detected');
  }
}
