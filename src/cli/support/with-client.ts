import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { RequestProblem } from '../../api/core/problem.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { createClusterClient } from '../../client/create-client.ts';
import { EncodeError } from '../../common/codec/byte-writer.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { type LoadedConfiguration, loadConfiguration } from '../../config/load-configuration.ts';
import { assertOwnPorts, describeOtherClaim } from '../../config/port-claims.ts';
import type { Identity } from '../../security/identity.ts';
import { type ClientOptions, readAccessOptions, tokenAdvice } from './access.ts';
import { type Connected, discoverCluster } from './discover-cluster.ts';
import { Gateway } from './gateway.ts';
import { isNamedConfiguration } from './options.ts';
import { printNotice } from './print.ts';

type Certificate = { readonly identity: Identity };

/**
 * Connects to the gRPC ports of the cluster that `--url` or the configuration file names. The caller
 * closes the client. With `certificate`, the client acts as that identity and sends no token.
 */
export async function openClient(
  options: ClientOptions,
  certificate?: Certificate,
): Promise<Connected> {
  if (options.url !== undefined) {
    return await discoverCluster(new Gateway(options.url, options));
  }
  const path = resolve(options.config);
  if (!existsSync(path)) {
    throw new StartupError(
      `cannot load the configuration ${path}: no such file; pass one with --config FILE, or a ` +
        'gateway with --url URL',
    );
  }
  const configuration = loadConfiguration(path);
  assertOwnPorts(configuration, { isNamed: isNamedConfiguration(options.config) });
  // `dev --secure` runs with a copy of the file.
  const hasSecureCopy = existsSync(`${path.replace(/\.json$/, '')}.secure.json`);
  const otherClaim = hasSecureCopy ? describeOtherClaim(configuration) : undefined;
  if (otherClaim !== undefined) printNotice(`note: ${otherClaim}`);
  const access = certificate ?? readAccessOptions(options);
  const client = createClusterClient(configuration, { connectsAtOnce: false, ...access });
  return { client, configuration };
}

/** Calls `run` with the result of `openClient`, then closes it. */
export async function withClient<Result>(
  options: ClientOptions,
  run: (client: ClusterClient, configuration: LoadedConfiguration) => Promise<Result>,
  certificate?: Certificate,
): Promise<Result> {
  return await useClient(await openClient(options, certificate), run);
}

/** Like `withClient`, for a request that the gateway cannot serve. `reason` says why. */
export async function withServers<Result>(
  gateway: Gateway,
  reason: string,
  run: (servers: Connected) => Promise<Result>,
): Promise<Result> {
  return await useClient(await discoverCluster(gateway, { reason }), (client, configuration) =>
    run({ client, configuration }),
  );
}

/** Calls `run`, then closes the client. Request errors become StartupErrors. */
async function useClient<Result>(
  { client, configuration }: Connected,
  run: (client: ClusterClient, configuration: LoadedConfiguration) => Promise<Result>,
): Promise<Result> {
  try {
    return await run(client, configuration);
  } catch (error) {
    if (error instanceof EncodeError) {
      throw new StartupError(`invalid argument: ${error.message}`);
    }
    const isRequestError = error instanceof ClusterError || error instanceof RequestProblem;
    if (!isRequestError) throw error;
    const lacksToken =
      error.code === 'unauthenticated' && client.options.security?.token === undefined;
    throw new StartupError(lacksToken ? `${error.message}; ${tokenAdvice}` : error.message);
  } finally {
    client.close();
  }
}
