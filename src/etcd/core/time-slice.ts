import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import pLimit from 'p-limit';

/** Longest time that one call keeps the event loop from handling peer messages. */
const sliceMs = 5;

const turns = pLimit(1);

/** Runs one piece of work per event-loop iteration, so that concurrent calls cannot delay heartbeats. */
export const inTurn = <Result>(work: () => Result): Promise<Result> =>
  turns(() => yieldToEventLoop().then(work));

let turnEndsAtMs: number | undefined;

/**
 * Call this before work on a client's input. All calls share one slice per event-loop iteration. It
 * returns a promise to wait for if that slice is over.
 */
export function waitIfTurnIsOver(): Promise<void> | undefined {
  const nowMs = performance.now();
  if (turnEndsAtMs === undefined) {
    turnEndsAtMs = nowMs + sliceMs;
    setImmediate(() => {
      turnEndsAtMs = undefined;
    });
  }
  return nowMs > turnEndsAtMs ? inTurn(() => undefined) : undefined;
}

export class TimeSlice {
  #endsAtMs = performance.now() + sliceMs;

  get isOver(): boolean {
    return performance.now() > this.#endsAtMs;
  }

  async renew(): Promise<void> {
    await inTurn(() => undefined);
    this.#endsAtMs = performance.now() + sliceMs;
  }
}
