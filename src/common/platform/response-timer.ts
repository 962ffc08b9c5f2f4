import { system } from './system.ts';

/** Limits the extra time for reading a response that arrived while the event loop was blocked. */
const lateTimerGraceMaxMs = 1000;

/** Returns how much longer a timer that was due at `dueAtMs` waits for a response. */
export const getLateTimerGraceMs = (dueAtMs: number): number =>
  Math.min(Math.max(1, system.now() - dueAtMs), lateTimerGraceMaxMs);

/**
 * Calls `onTimeout` after `delayMs`, and returns a function that cancels it. Timers run before I/O,
 * so a late one waits a little longer: a blocked process would otherwise discard a response
 * that has arrived, and blame the server.
 */
export function startTimer(delayMs: number, onTimeout: () => void): () => void {
  const dueAtMs = system.now() + delayMs;
  let timer = system.setTimeout(() => {
    timer = system.setTimeout(onTimeout, getLateTimerGraceMs(dueAtMs));
  }, delayMs);
  return () => system.clearTimeout(timer);
}
