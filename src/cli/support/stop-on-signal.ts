import { exitWithError } from './fail.ts';

/**
 * Runs `stop` and exits on SIGTERM, SIGINT or SIGHUP. Does the same when the parent's IPC channel
 * closes, unless `outlivesParent` is set.
 */
export function stopOnSignal(stop: () => Promise<void>, { outlivesParent = false } = {}): void {
  const shutDown = (): void => {
    stop().then(() => process.exit(0), exitWithError);
  };
  process.once('SIGTERM', shutDown);
  process.once('SIGINT', shutDown);
  // SIGHUP means the terminal closed. The no-op handlers below keep a repeated signal from
  // interrupting the shutdown.
  process.once('SIGHUP', shutDown);
  if (!outlivesParent) process.once('disconnect', shutDown);
  for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const) {
    process.on(signal, () => undefined);
  }
}
