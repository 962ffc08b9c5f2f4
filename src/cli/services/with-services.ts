import type { EndpointsBody } from '../../api/cluster/endpoints-body.ts';
import type { ClientOptions } from '../support/access.ts';
import { type Gateway, unlessRejected } from '../support/gateway.ts';
import { type Backends, withBackend } from '../support/with-backend.ts';
import { withServers } from '../support/with-client.ts';
import { GatewayServices } from './gateway-services.ts';
import { GrpcServices } from './grpc-services.ts';
import type { ServiceBackend } from './service-backend.ts';

/** The `api_level` that `GatewayServices` needs. */
const requiredApiLevel = 1;
const oldGatewayReason = 'the gateway is too old to serve this command over HTTP';

/** Calls `run` with the backend. With `--url`, that is gRPC only if the gateway is too old. */
export function withServices(
  options: ClientOptions,
  run: (backend: ServiceBackend) => Promise<void>,
): Promise<void> {
  const runs: Backends<Promise<void>> = {
    grpc: (client, configuration) => run(new GrpcServices(client, configuration)),
    gateway: async gateway =>
      (await fetchApiLevel(gateway)) >= requiredApiLevel
        ? run(new GatewayServices(gateway))
        : withServers(gateway, oldGatewayReason, runs.grpc),
  };
  return withBackend(options, runs, running => running);
}

/** Release 0.3.0 lacks the route, and 0.4.0 the field. */
async function fetchApiLevel(gateway: Gateway): Promise<number> {
  const request = gateway.read<EndpointsBody>('/v1/endpoints', 'servers');
  return (await unlessRejected('notFound', request))?.api_level ?? 0;
}
