import { setImmediate as yieldToEventLoop } from 'node:timers/promises';

/**
 * Shares one run of a read barrier among all the reads that wait for it. A read never joins a run
 * that has begun, because that run may miss a write that was acknowledged before the read arrived.
 */
export class SharedBarrier {
  readonly #run: () => Promise<void>;
  #next: Promise<void> | undefined;
  #running: Promise<unknown> = Promise.resolve();

  constructor(run: () => Promise<void>) {
    this.#run = run;
  }

  wait(): Promise<void> {
    this.#next ??= this.#runNext();
    return this.#next;
  }

  async #runNext(): Promise<void> {
    await this.#running;
    // Let the other reads of this event-loop iteration join.
    await yieldToEventLoop();
    this.#next = undefined;
    const run = this.#run();
    this.#running = run.catch(() => undefined);
    await run;
  }
}
