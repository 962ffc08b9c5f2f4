import { formatAddress } from '../../common/addresses.ts';
import type { EventLevel } from '../../common/events/messages.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import { type RunningGateway, runGateway } from '../../gateway/run-gateway.ts';

export type HttpFlags = {
  readonly host: string;
  readonly allowedHosts?: readonly string[];
};

/** Starts the HTTP gateway and logs its address and any warnings. */
export async function startGateway(options: {
  readonly configuration: LoadedConfiguration;
  readonly port: number;
  readonly flags: HttpFlags;
  /** Name of the server in the same process. Omitted for a standalone gateway. */
  readonly ownServer?: string;
  readonly log: (level: EventLevel, text: string) => void;
}): Promise<RunningGateway> {
  const { configuration, port, flags, ownServer, log } = options;
  const gateway = await runGateway({
    configuration,
    host: flags.host,
    port,
    ...(flags.allowedHosts === undefined ? {} : { allowedHosts: flags.allowedHosts }),
    ...(ownServer === undefined ? {} : { ownServer }),
    onWarning: message => log('warn', message),
    onError: (request, error) => log('error', `request ${request}: ${error.stack}`),
  });
  log(
    'info',
    `listens on ${gateway.scheme}://${formatAddress({ host: flags.host, port: gateway.port })}`,
  );
  return gateway;
}
