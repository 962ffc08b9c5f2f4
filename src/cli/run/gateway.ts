import { realpathSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { packageRoot } from '../../common/platform/package.ts';
import { surviveHangUp } from '../../common/platform/signals.ts';
import { loadConfiguration } from '../../config/load-configuration.ts';
import { assertOwnPorts } from '../../config/port-claims.ts';
import { EventLog, type LogFormat } from '../../logging/event-log.ts';
import { isNamedConfiguration } from '../support/options.ts';
import { stopOnSignal } from '../support/stop-on-signal.ts';
import { type HttpFlags, startGateway } from './start-gateway.ts';

/** `gossip-raft client [PORT]`: runs the gateway until a signal stops it. */
export async function serveGateway(
  options: HttpFlags & {
    readonly port: number;
    readonly config: string;
    readonly logFormat: LogFormat;
  },
): Promise<void> {
  surviveHangUp();
  const configuration = loadConfiguration(resolve(options.config));
  assertOwnPorts(configuration, {
    isNamed: isNamedConfiguration(options.config) && !isScriptDefault(options.config),
  });
  const log = new EventLog({ name: 'client', format: options.logFormat });
  for (const warning of configuration.warnings) log.log('warn', warning);
  const { port } = options;
  const writeLog = log.log.bind(log);
  const gateway = await startGateway({ configuration, port, flags: options, log: writeLog });
  stopOnSignal(async () => {
    await gateway.stop();
    await log.close('stopped');
  });
}

/** start-client.sh passes its default, the file beside it, in the environment. */
const isScriptDefault = (config: string): boolean =>
  config === process.env['GOSSIP_RAFT_CONFIG'] &&
  realpathSync(dirname(config)) === realpathSync(packageRoot);
