import type { Endpoint } from '../../common/addresses.ts';
import { claimPort } from '../../config/port-claims.ts';
import { getServerContext, withServerContext } from '../core/server-context.ts';
import type { ServerOptions } from '../core/server-options.ts';

/** Claims the port of a running server until it has stopped, so that other checkouts avoid it. */
export function withPortClaim<Server extends { stop(): Promise<void> }>(
  server: Server,
  { configuration, dataRoot }: ServerOptions,
  endpoint: Endpoint,
): Server {
  const endClaim = claimPort(configuration, dataRoot, endpoint);
  let stopped: Promise<void> | undefined;
  const stop = (): Promise<void> => {
    // A second call must not end the claim of a server that this process has started since.
    stopped ??= server.stop().finally(endClaim);
    return stopped;
  };
  return withServerContext(getServerContext(server), { ...server, stop });
}
