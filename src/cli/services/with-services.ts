import type { ClientOptions } from '../support/access.ts';
import { withBackend } from '../support/with-backend.ts';
import { GatewayServices } from './gateway-services.ts';
import { GrpcServices } from './grpc-services.ts';
import type { ServiceBackend } from './service-backend.ts';

export const withServices = (
  options: ClientOptions,
  run: (backend: ServiceBackend) => Promise<void>,
): Promise<void> =>
  withBackend<ServiceBackend, void>(
    options,
    {
      grpc: (client, configuration) => new GrpcServices(client, configuration),
      gateway: gateway => new GatewayServices(gateway),
    },
    run,
  );
