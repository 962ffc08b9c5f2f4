import { resolve } from 'node:path';
import { RequestProblem } from '../../api/core/problem.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { createClusterClient } from '../../client/create-client.ts';
import { EncodeError } from '../../common/codec/byte-writer.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { type LoadedConfiguration, loadConfiguration } from '../../config/load-configuration.ts';
import type { Identity } from '../../security/identity.ts';
import { type ClientOptions, readAccessOptions } from './access.ts';

/** Timeout for each cluster request of a CLI command, including retries. */
export const commandTimeoutMs = 5000;

/**
 * Calls `run` with a cluster client, then closes it. Request errors become StartupErrors.
 * With `certificate`, the client acts as that identity and sends no token.
 */
export async function withClient(
  options: ClientOptions,
  run: (client: ClusterClient, configuration: LoadedConfiguration) => Promise<void>,
  certificate?: { readonly identity: Identity },
): Promise<void> {
  const configuration = loadConfiguration(resolve(options.config));
  const access = certificate ?? readAccessOptions(options);
  const client = createClusterClient(configuration, { connectsAtOnce: false, ...access });
  try {
    await run(client, configuration);
  } catch (error) {
    if (error instanceof EncodeError) {
      throw new StartupError(`invalid argument: ${error.message}`);
    }
    const isRequestError = error instanceof ClusterError || error instanceof RequestProblem;
    throw isRequestError ? new StartupError(error.message) : error;
  } finally {
    client.close();
  }
}
