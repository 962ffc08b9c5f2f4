import type { ServerContext } from '../core/server-context.ts';

type ShutdownContext = Pick<ServerContext, 'host' | 'requests'>;

/** On a leader, transfers leadership before shutdown to spare the cluster an election timeout. */
export function handOverLeadership({ host, requests }: ShutdownContext): Promise<void> {
  if (host.view().role !== 'leader' || host.isStopped) return Promise.resolve();
  return new Promise(resolve =>
    requests.transferLeadership(undefined, () => resolve(), 'shutdown'),
  );
}

/** Stops consensus when the whole cluster is shutting down, so that no transfer is waited for. */
export function stopConsensus({ host, requests }: ShutdownContext): void {
  host.stop();
  requests.stopped();
}
