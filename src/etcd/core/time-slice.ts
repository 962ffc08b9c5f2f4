import { setImmediate as yieldToEventLoop } from 'node:timers/promises';

/** Longest time that one call keeps the event loop from handling peer messages. */
const sliceMs = 5;

export class TimeSlice {
  #endsAtMs = performance.now() + sliceMs;

  get isOver(): boolean {
    return performance.now() > this.#endsAtMs;
  }

  async renew(): Promise<void> {
    await yieldToEventLoop();
    this.#endsAtMs = performance.now() + sliceMs;
  }
}
