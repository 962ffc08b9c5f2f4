import dns from 'node:dns';
import { isIP } from 'node:net';
import { type Endpoint, formatAddress, isLoopback, resolveLocalhost } from '../common/addresses.ts';
import { nameResolver } from '../common/dns/lookup.ts';
import type { Addresses } from '../common/dns/name-resolver.ts';
import { StartupError } from '../common/errors/startup-error.ts';
import { quoteForShell } from '../common/shell-quote.ts';
import type { SecurityMode } from '../config/security-settings.ts';
import type { CredentialSource } from './credential-store.ts';

/**
 * The check that every listener passes: without a `security` section, only loopback is allowed.
 * Returns the host to listen on, which is then the checked address, because a second lookup could
 * give another one. Throws a StartupError that names `listener`, such as "the gateway".
 */
export async function checkListenHost(
  source: CredentialSource,
  listener: string,
  host: string,
): Promise<string> {
  if (source.security !== undefined) return resolveLocalhost(host);
  const addresses = await resolveHost(host, name => dns.promises.lookup(name, { all: true }));
  const [address] = addresses;
  const error = describeExposure(source, listener, host, addresses);
  if (error !== undefined) throw new StartupError(error);
  if (address !== undefined) return address;
  throw new StartupError(
    `${listener} cannot listen on ${JSON.stringify(host)}: the host name is unknown; correct it`,
  );
}

/**
 * Returns the error with which `checkListenHost` would refuse a listener of another process. An
 * unknown name passes, because it may exist by the time that process starts.
 */
export async function findListenError(
  source: CredentialSource,
  listener: string,
  host: string,
): Promise<string | undefined> {
  if (source.security !== undefined) return undefined;
  // A slow name must not delay the other lookups of a running server.
  const addresses = await resolveHost(host, name => nameResolver.resolve(name));
  return describeExposure(source, listener, host, addresses);
}

/** Returns the warning of a listener whose cluster is only partly secured. */
export function describeOpenRollout(mode: SecurityMode, endpoint: Endpoint): string | undefined {
  if (mode === 'off' || mode === 'require' || isLoopback(endpoint.host)) return undefined;
  return (
    `the security mode is "${mode}": until it is "require", any host that reaches ` +
    `${formatAddress(endpoint)} has full control of the cluster; see "gossip-raft security status"`
  );
}

/** Names the two ways to get a `security` section. */
export function formatSecurityChoice(source: CredentialSource, condition: string): string {
  const { path = 'FILE', ownServer } = source;
  return ownServer === undefined
    ? `Secure the cluster with "gossip-raft security init --config ${quoteForShell(path)}", or, ` +
        `${condition}, add "security": {"mode": "off"} to that file`
    : 'Secure the cluster with "gossip-raft config import" and "gossip-raft security init", or, ' +
        `${condition}, add <Security><Mode>off</Mode></Security> to every XML file`;
}

function describeExposure(
  source: CredentialSource,
  listener: string,
  host: string,
  addresses: readonly string[],
): string | undefined {
  const exposed = addresses.find(address => !isLoopback(address));
  if (exposed === undefined) return undefined;
  return (
    `${listener} cannot listen on ${exposed === host ? host : `${host} (${exposed})`}: without a ` +
    '"security" section, only loopback addresses are allowed, because anyone who reaches the ' +
    `port controls the cluster. ${formatSecurityChoice(source, 'on a trusted network')}`
  );
}

/** Returns no address for an unknown name. */
async function resolveHost(
  host: string,
  lookUp: (name: string) => Promise<Addresses>,
): Promise<string[]> {
  // Node.js takes an empty host for all interfaces.
  const name = resolveLocalhost(host) || '::';
  if (isIP(name) !== 0) return [name];
  const found = await lookUp(name).catch(() => []);
  return found.map(({ address }) => address);
}
