import { resolve } from 'node:path';
import { RequestProblem } from '../../api/core/problem.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { createClusterClient } from '../../client/create-client.ts';
import { EncodeError } from '../../common/codec/byte-writer.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { type LoadedConfiguration, loadConfiguration } from '../../config/load-configuration.ts';

/** Time for which a CLI command tries to reach the cluster. */
export const commandTimeoutMs = 5000;

/** Calls `run` with a cluster client, then closes it. Request errors become StartupErrors. */
export async function withClient(
  { config }: { readonly config: string },
  run: (client: ClusterClient, configuration: LoadedConfiguration) => Promise<void>,
): Promise<void> {
  const configuration = loadConfiguration(resolve(config));
  const client = createClusterClient(configuration, { connectsAtOnce: false });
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
