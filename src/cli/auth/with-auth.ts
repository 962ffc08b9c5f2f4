import { StartupError } from '../../common/errors/startup-error.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import type { SecuritySettings } from '../../config/security-settings.ts';
import type { ClientOptions } from '../support/access.ts';
import { type Backends, withBackend } from '../support/with-backend.ts';
import type { AuthBackend } from './auth-backend.ts';
import { createGatewayAuth } from './gateway-auth.ts';
import { createGrpcAuth } from './grpc-auth.ts';

/** Calls `run` with the backend. Throws without a token, which is needed in every security mode. */
export function withAuth(
  options: ClientOptions,
  run: (backend: AuthBackend) => Promise<void>,
): Promise<void> {
  const backends: Backends<AuthBackend> = {
    grpc(client, configuration) {
      const token = client.options.security?.token;
      if (token !== undefined) return createGrpcAuth(client, token);
      if (options.ca === undefined) requireSecurity(configuration);
      throw missingTokenError();
    },
    gateway(gateway) {
      if (gateway.access.token !== undefined) return createGatewayAuth(gateway);
      if (gateway.url.startsWith('https:')) throw missingTokenError();
      throw new StartupError(
        `this command needs a secured cluster and an https:// URL, but ${gateway.url} does not ` +
          'use tokens; see "gossip-raft security init"',
      );
    },
  };
  return withBackend(options, backends, run);
}

const missingTokenError = (): StartupError =>
  new StartupError('this command needs a token; pass --token-file FILE or set GOSSIP_RAFT_TOKEN');

export function requireSecurity({ path, security }: LoadedConfiguration): SecuritySettings {
  if (security !== undefined && security.mode !== 'off') return security;
  const command = security === undefined ? 'security init' : 'security mode accept';
  throw new StartupError(`security is off in ${path}; enable it with "gossip-raft ${command}"`);
}
