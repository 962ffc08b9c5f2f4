import { formatAddress } from '../../common/addresses.ts';
import type { EventLevel } from '../../common/events/messages.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import {
  type GatewayOptions,
  type RunningGateway,
  runInternalGateway,
} from '../../gateway/run-gateway.ts';
import type { LocalServer } from '../../transport/local/local-server.ts';

export type HttpFlags = {
  readonly host: string;
  readonly allowedHosts?: readonly string[];
};

/** Starts the HTTP gateway and logs its address and any warnings. */
export async function startGateway(options: {
  readonly configuration: LoadedConfiguration;
  readonly port: number;
  readonly flags: HttpFlags;
  /** The server in the same process. Omitted for a standalone gateway. */
  readonly localServer?: LocalServer;
  readonly log: (level: EventLevel, text: string) => void;
}): Promise<RunningGateway> {
  const { configuration, port, flags, localServer, log } = options;
  const gatewayOptions: GatewayOptions = {
    configuration,
    host: flags.host,
    port,
    ...(flags.allowedHosts === undefined ? {} : { allowedHosts: flags.allowedHosts }),
    ...(localServer === undefined ? {} : { ownServer: localServer.id }),
    onWarning: message => log('warn', message),
    onError: (request, error) => log('error', `request ${request}: ${error.stack}`),
  };
  const gateway = await runInternalGateway(gatewayOptions, { localServer });
  log(
    'info',
    `listens on ${gateway.scheme}://${formatAddress({ host: flags.host, port: gateway.port })}`,
  );
  return gateway;
}
