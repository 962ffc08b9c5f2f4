import type { ClusterClient } from '../../client/cluster-client.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import type { SecuritySettings } from '../../config/security-settings.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import type { ClientOptions } from '../support/access.ts';
import { submitOperation } from '../support/run-operation.ts';
import { withClient } from '../support/with-client.ts';

export const leaseReadOptions = { consistency: 'lease' } as const;

export const formatTime = (wallMs: number): string => new Date(wallMs).toISOString();

/** Like `withClient`, for the commands that need a token in every security mode. */
export const withUserClient = (
  options: ClientOptions,
  run: (client: ClusterClient, token: string) => Promise<void>,
): Promise<void> =>
  withClient(options, (client, configuration) => {
    const token = client.options.security?.token;
    if (token !== undefined) return run(client, token);
    if (options.url !== undefined && client.credentials === undefined) {
      throw new StartupError(
        `this command needs a secured cluster and an https:// URL, but ${options.url} does not ` +
          'use tokens; see "gossip-raft security init"',
      );
    }
    if (options.url === undefined && options.ca === undefined) requireSecurity(configuration);
    throw new StartupError(
      'this command needs a token; pass --token-file FILE or set GOSSIP_RAFT_TOKEN',
    );
  });

export function requireSecurity({ path, security }: LoadedConfiguration): SecuritySettings {
  if (security !== undefined && security.mode !== 'off') return security;
  const command = security === undefined ? 'security init' : 'security mode accept';
  throw new StartupError(`security is off in ${path}; enable it with "gossip-raft ${command}"`);
}

/**
 * Commits a change to users, roles or tokens, and throws if it aborts. The abort reason of such an
 * operation is an error code followed by a message.
 */
export async function commitAuthChange(client: ClusterClient, operation: Operation): Promise<void> {
  const result = await submitOperation(client, operation);
  if (result.type === 'aborted') throw new StartupError(result.reason.replace(/^\w+ /, ''));
}
