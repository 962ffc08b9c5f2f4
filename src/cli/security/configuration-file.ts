import { isIP } from 'node:net';
import { resolve } from 'node:path';
import { applyEdits, modify } from 'jsonc-parser';
import { StartupError } from '../../common/errors/startup-error.ts';
import { readTextFile } from '../../common/platform/read-file.ts';
import { type LoadedConfiguration, loadConfiguration } from '../../config/load-configuration.ts';
import type { SecuritySettings } from '../../config/security-settings.ts';
import { hasCredentials } from '../../security/credentials.ts';

export type SecuredConfiguration = LoadedConfiguration & { readonly security: SecuritySettings };

export const configurationFileName = 'cluster-configuration.json';

/** Loads a configuration. Throws a StartupError if it is not set up for security. */
export function loadSecuredConfiguration(path: string): SecuredConfiguration {
  const configuration = loadConfiguration(resolve(path));
  const { security } = configuration;
  if (hasCredentials(security)) return { ...configuration, security };
  throw new StartupError(
    `${configuration.path} has no "security" section with credentials; run "gossip-raft security init" first`,
  );
}

/** Returns the JSON text of a configuration file, without defaults or environment overrides. */
export function readConfigurationText({ path, ownServer }: LoadedConfiguration): string {
  if (ownServer === undefined) return readTextFile(path);
  throw new StartupError(
    `${path} is XML, which cannot enable security; convert it with "gossip-raft config import"`,
  );
}

/** Sets one field of a JSON text and preserves the layout of the others. */
export function setField(text: string, field: readonly string[], value: unknown): string {
  const formattingOptions = { insertSpaces: true, tabSize: 2 };
  return applyEdits(text, modify(text, [...field], value, { formattingOptions }));
}

export const formatConfiguration = (value: object): string =>
  `${JSON.stringify(value, undefined, 2)}\n`;

/**
 * Builds the `allowedHosts` setting from `hosts`. Gateways reject requests for unlisted host names;
 * IP addresses and localhost need no entry.
 */
export function buildAllowedHosts(hosts: readonly string[]) {
  const allowedHosts = [...new Set(hosts)].filter(host => !isIP(host) && host !== 'localhost');
  return allowedHosts.length === 0 ? {} : { allowedHosts };
}
