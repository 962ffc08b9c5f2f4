import { StartupError } from '../../common/errors/startup-error.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import type { SecuritySettings } from '../../config/security-settings.ts';
import { hasCredentials } from '../../security/credentials.ts';
import { type ClientOptions, tokenAdvice } from '../support/access.ts';
import { type Api, createApiRunner } from '../support/api.ts';
import { Gateway } from '../support/gateway.ts';

const withApi = createApiRunner(() => import('../../gateway/auth/routes.ts'));

/** Calls `run` with the API. Throws without a token, which is needed in every security mode. */
export const withAuth = (options: ClientOptions, run: (api: Api) => Promise<void>): Promise<void> =>
  withApi(options, api => {
    requireToken(api, options);
    return run(api);
  });

function requireToken({ target }: Api, options: ClientOptions): void {
  if (!(target instanceof Gateway)) {
    if (target.client.options.security?.token !== undefined) return;
    if (options.ca === undefined) requireSecurity(target.configuration);
    throw missingTokenError();
  }
  if (target.access.token !== undefined) return;
  if (target.url.startsWith('https:')) throw missingTokenError();
  throw new StartupError(
    `this command needs a secured cluster and an https:// URL, but ${target.url} does not ` +
      'use tokens; see "gossip-raft security init"',
  );
}

const missingTokenError = (): StartupError =>
  new StartupError(`this command needs a token; ${tokenAdvice}`);

export function requireSecurity({ path, security }: LoadedConfiguration): SecuritySettings {
  if (security !== undefined && security.mode !== 'off') return security;
  const command = hasCredentials(security) ? 'security mode accept' : 'security init';
  throw new StartupError(`security is off in ${path}; enable it with "gossip-raft ${command}"`);
}
