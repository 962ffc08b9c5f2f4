import { formatAddress } from '../../common/addresses.ts';
import type { Level } from '../../common/events/messages.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import { type RunningGateway, runGateway } from '../../gateway/run-gateway.ts';

export type DoorFlags = {
  readonly host: string;
  readonly allowedHosts?: readonly string[];
};

/** Starts the HTTP gateway and logs its address and any warnings. */
export async function startGateway(options: {
  readonly configuration: LoadedConfiguration;
  readonly port: number;
  readonly flags: DoorFlags;
  /** Name of the server in the same process. Omitted for a standalone gateway. */
  readonly ownServer?: string;
  readonly say: (level: Level, text: string) => void;
}): Promise<RunningGateway> {
  const { configuration, port, flags, ownServer, say } = options;
  const gateway = await runGateway({
    configuration,
    host: flags.host,
    port,
    ...(flags.allowedHosts === undefined ? {} : { allowedHosts: flags.allowedHosts }),
    ...(ownServer === undefined ? {} : { ownServer }),
    onWarning: sentence => say('warn', sentence),
    onError: (request, error) => say('error', `request ${request}: ${error.stack}`),
  });
  say('info', `listens on http://${formatAddress({ host: flags.host, port: gateway.port })}`);
  return gateway;
}
