import type { ServerContext } from '../core/server-context.ts';

type Parts = Pick<ServerContext, 'host' | 'requests'>;

/** A leader transfers its leadership before it leaves: nobody has to find out that it is gone. */
export function leave({ host, requests }: Parts): Promise<void> {
  if (host.view().role !== 'leader' || host.isStopped) return Promise.resolve();
  return new Promise(resolve => requests.transferLeadership(undefined, () => resolve()));
}

/** Nobody is there to lead instead: no transfer is begun, and nobody waits for one that was. */
export function silence({ host, requests }: Parts): void {
  host.stop();
  requests.stopped();
}
