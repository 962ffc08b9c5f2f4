import { setTimeout as wait } from 'node:timers/promises';

/** Retries without limit. Cleanup must not give up, since a leftover container may be running. */
export async function retryForever(
  run: () => Promise<unknown>,
  retryDelayMs: number,
): Promise<void> {
  for (;;) {
    try {
      await run();
      return;
    } catch {
      await wait(retryDelayMs);
    }
  }
}
