import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { EventQueue } from '../core/event-queue.ts';
import { assertInvariant } from '../core/failure.ts';

/** The virtual time and the events of one cluster, or of several that run side by side. */
export class Timeline {
  readonly queue = new EventQueue();
  #nowMs = 0;
  #violation: string | undefined;

  readonly now = (): number => this.#nowMs;

  readonly fail = (violation: string): void => {
    this.#violation ??= violation;
  };

  async runFor(durationMs: number, isDone = (): boolean => false): Promise<void> {
    const endMs = this.#nowMs + durationMs;
    while (this.#nowMs < endMs && !isDone()) {
      const event = this.queue.pop();
      if (event === undefined) return;
      this.#nowMs = Math.max(this.#nowMs, event.atMs);
      event.run();
      // The streams and promises of the shipped client can continue after any event.
      await yieldToEventLoop();
      assertInvariant(this.#violation === undefined, this.#violation ?? '');
    }
  }
}
