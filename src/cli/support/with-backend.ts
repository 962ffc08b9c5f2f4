import type { ClusterClient } from '../../client/cluster-client.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import type { ClientOptions } from './access.ts';
import { Gateway } from './gateway.ts';
import { withClient } from './with-client.ts';

/** Creates what a command needs, for the servers' gRPC ports or for a gateway. */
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
