import { exitWithError } from './fail.ts';

/**
 * Runs `stop` and exits on SIGTERM or SIGINT. Does the same when the parent's IPC channel
 * closes, unless `outlivesParent` is set.
 */
export function stopOnSignal(stop: () => Promise<void>, { outlivesParent = false } = {}): void {
  const shutDown = (): void => {
    stop().then(() => process.exit(0), exitWithError);
  };
  process.once('SIGTERM', shutDown);
  process.once('SIGINT', shutDown);
  if (!outlivesParent) process.once('disconnect', shutDown);
  // Keep a repeated signal from interrupting the shutdown.
  for (const signal of ['SIGTERM', 'SIGINT'] as const) {
    process.on(signal, () => undefined);
  }
}
