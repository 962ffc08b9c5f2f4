import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { until } from '../../fixtures/until.ts';

export type WorkerSettings = {
  /** The path of the ledger. */
  readonly ledger: string;
  readonly handlerVersion: number;
  readonly concurrency: number;
};

const program = new URL('worker-process.js', import.meta.url);

/** Keeps one worker process running for each target: a gateway's URL or a configuration file. */
export class WorkerPool {
  readonly #processes = new Set<ChildProcess>();
  /** The processes that have connected and were not killed, oldest first. */
  readonly #ready = new Set<ChildProcess>();
  #isClosed = false;

  constructor(targets: readonly string[], settings: WorkerSettings) {
    for (const target of targets) this.#start(target, settings);
  }

  waitForWorker(): Promise<ChildProcess> {
    return until('a worker to connect', () => [...this.#ready][0], 120_000);
  }

  /** Sends SIGKILL to the oldest connected worker. A new process replaces it. */
  async killOldest(): Promise<void> {
    const child = await this.waitForWorker();
    this.#ready.delete(child);
    child.kill('SIGKILL');
  }

  /** Sends SIGKILL to all workers, and waits for them to exit. */
  async close(): Promise<void> {
    this.#isClosed = true;
    const exits = [...this.#processes].map(child => once(child, 'exit'));
    for (const child of this.#processes) child.kill('SIGKILL');
    await Promise.all(exits);
  }

  #start(target: string, settings: WorkerSettings): void {
    const child = fork(program, [JSON.stringify({ target, ...settings })]);
    this.#processes.add(child);
    child.once('message', () => this.#processes.has(child) && this.#ready.add(child));
    child.once('exit', (code, signal) => {
      this.#processes.delete(child);
      this.#ready.delete(child);
      if (signal !== 'SIGKILL') {
        console.error(`FAILED: a worker ended by itself, with ${signal ?? `exit code ${code}`}`);
        process.exitCode = 1;
      } else if (!this.#isClosed) this.#start(target, settings);
    });
  }
}
