import { resolve } from 'node:path';
import type { ClusterClient } from '../client/cluster-client.ts';
import { createCheckedClient } from '../client/create-client.ts';
import { assertArgument, optionsSchema, stringSchema } from '../common/errors/arguments.ts';
import { assertSecrets } from '../common/errors/invalid-argument.ts';
import { StartupError } from '../common/errors/startup-error.ts';
import { loadClientConfiguration } from '../config/load-configuration.ts';
import { assertOwnPorts } from '../config/port-claims.ts';

export type ConnectOptions = {
  /**
   * Path of the configuration file. Defaults to `GOSSIP_RAFT_CONFIG`, or else to
   * `cluster-configuration.json` in the working directory.
   */
  readonly config?: string;
  /** Bearer token for a secured cluster. Defaults to `GOSSIP_RAFT_TOKEN`. */
  readonly token?: string | undefined;
  /** Trusted CA certificates in PEM format. Defaults to `ca.pem` of the configuration. */
  readonly ca?: string | undefined;
};

const connectSchema = optionsSchema({
  config: stringSchema.optional(),
  token: stringSchema.optional(),
  ca: stringSchema.optional(),
});

/** Implements `connect` of `gossip-raft/client`. */
export function connect(options: ConnectOptions = {}): ClusterClient {
  // Ignoring a string argument would silently connect to the default cluster.
  if (typeof options !== 'object') {
    throw new StartupError(
      `connect(${JSON.stringify(options)}): expected { config: FILE }; to use a gateway ` +
        'URL, pass it directly to Queue or Worker',
    );
  }
  assertSecrets('connect', 'options', options);
  assertArgument('connect', 'options', connectSchema, options);
  const { config = process.env['GOSSIP_RAFT_CONFIG'] } = options;
  const configuration = loadClientConfiguration(resolve(config ?? 'cluster-configuration.json'));
  assertOwnPorts(configuration, { isNamed: config !== undefined });
  const { ca } = options;
  // Use GOSSIP_RAFT_TOKEN only for a secured cluster. With an unsecured one, the variable is
  // probably meant for another cluster.
  const isSecured = ca !== undefined || (configuration.security?.mode ?? 'off') !== 'off';
  const envToken = (isSecured && process.env['GOSSIP_RAFT_TOKEN']) || undefined;
  const token = (options.token ?? envToken)?.trim();
  return createCheckedClient(configuration, { connectsAtOnce: false, token, ca });
}
