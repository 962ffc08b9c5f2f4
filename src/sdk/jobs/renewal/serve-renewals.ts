import { postEvent, serveRequests } from '../../../common/platform/thread.ts';
import type { BackendAddress, JobBackend } from '../backend/backend.ts';
import { LeaseRenewer, type RenewerMessage } from './lease-renewer.ts';
import type { ThreadReply, ThreadRequest } from './renewal-thread.ts';

type Channel = {
  readonly renewer: LeaseRenewer;
  readonly key: string;
  readonly backend: JobBackend;
};

/** Runs in the renewal thread. Workers with the same address share one backend. */
export function serveRenewals(openBackend: (address: BackendAddress) => JobBackend): void {
  const channels = new Map<number, Channel>();
  const reply = postEvent<ThreadReply>;
  const findBackend = (key: string): JobBackend | undefined =>
    [...channels.values()].find(other => other.key === key)?.backend;

  const open = (channel: number, address: BackendAddress): void => {
    const post = (message: RenewerMessage): void => reply({ channel, message });
    try {
      const key = JSON.stringify(address);
      const backend = findBackend(key) ?? openBackend(address);
      channels.set(channel, { key, backend, renewer: new LeaseRenewer(backend, post, post) });
      post('ready');
    } catch (error) {
      reply({ channel, failure: (error as Error).message });
    }
  };

  serveRequests((request: ThreadRequest | 'ping') => {
    if (request === 'ping') return;
    const existing = channels.get(request.channel);
    if (request.type === 'open') open(request.channel, request.address);
    else if (request.type === 'command') existing?.renewer.handle(request.command);
    else if (existing !== undefined) {
      channels.delete(request.channel);
      existing.renewer.close();
      if (findBackend(existing.key) === undefined) existing.backend.close();
    }
  });
}
