import { setTimeout as wait } from 'node:timers/promises';

/** Again and again until it is done: what was not taken away may run. */
export async function untilDone(run: () => Promise<unknown>, retryMs: number): Promise<void> {
  for (;;) {
    try {
      await run();
      return;
    } catch {
      await wait(retryMs);
    }
  }
}
