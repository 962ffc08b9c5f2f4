import type { ClusterClient } from '../../client/cluster-client.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import { GrpcTransport } from '../../sdk/client/grpc-transport.ts';
import type { ClientSession } from '../../sdk/client/transport.ts';
import { Session } from '../../sdk/session/session.ts';
import type { ClientOptions } from './access.ts';
import { commandTimeoutMs } from './command-timeout.ts';
import { Gateway } from './gateway.ts';
import { withClient } from './with-client.ts';

/**
 * Creates the two implementations of a backend, which is the set of requests that a group of
 * commands needs. The commands validate and print, so that both implementations behave alike.
 */
export type Backends<Backend> = {
  grpc(client: ClusterClient, configuration: LoadedConfiguration): Backend;
  gateway(gateway: Gateway): Backend;
};

/** Calls `run` with the gateway's backend if `--url` is set, and otherwise with that for gRPC. */
export function withBackend<Backend, Result>(
  options: ClientOptions,
  backends: Backends<Backend>,
  run: (backend: Backend) => Promise<Result>,
): Promise<Result> {
  if (options.url === undefined) {
    return withClient(options, (client, configuration) =>
      run(backends.grpc(client, configuration)),
    );
  }
  const gateway = new Gateway(options.url, options);
  return run(backends.gateway(gateway)).catch((error: unknown) => {
    throw gateway.addAdvice(error);
  });
}

/** Returns an SDK session on a gRPC client. It needs no closing, because the client is closed. */
export const createGrpcSession = (client: ClusterClient): ClientSession =>
  new Session(new GrpcTransport(client), { timeoutMs: commandTimeoutMs, onRetry: undefined });
