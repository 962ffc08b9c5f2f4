import { system } from './system.ts';

/** Limits the extra time for reading a response that arrived while the event loop was blocked. */
const lateTimerGraceMaxMs = 1000;

/**
 * Calls `onTimeout` after `delayMs`, and returns a function that cancels it. Timers run before I/O,
 * so a late one waits a little longer: a blocked process would otherwise discard a response
 * that has arrived, and blame the server.
 */
export function startTimer(delayMs: number, onTimeout: () => void): () => void {
  const dueAtMs = system.now() + delayMs;
  let timer = system.setTimeout(() => {
    const lateMs = Math.max(1, system.now() - dueAtMs);
    timer = system.setTimeout(onTimeout, Math.min(lateMs, lateTimerGraceMaxMs));
  }, delayMs);
  return () => system.clearTimeout(timer);
}
