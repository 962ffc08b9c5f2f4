import { isIP, isIPv4, isIPv6 } from 'node:net';
import { isLoopback, isWildcard, parseGatewayUrl, parseHost } from '../../../common/addresses.ts';

const hostHeader = /^(?:\[([0-9A-Fa-f:.]+)\]|([^[\]:@/\\?#\s]+))(?::\d{1,5})?$/;

/**
 * Checks the Host header to prevent DNS rebinding, in which a web page points its own domain at
 * 127.0.0.1 to gain same-origin access. IP addresses, localhost and the allowed names are safe
 * because an attacker cannot rebind them.
 */
export function isAllowedHost(header: string, allowed: readonly string[]): boolean {
  const [, bracketed, plain] = hostHeader.exec(header) ?? [];
  if (bracketed !== undefined) return isIPv6(bracketed);
  if (plain === undefined) return false;
  const name = normalizeHost(plain);
  if (isIPv4(name) || name === 'localhost') return true;
  return allowed.some(other => normalizeHost(other) === name);
}

const normalizeHost = (name: string): string => name.toLowerCase().replace(/\.$/, '');

/** Returns a security warning if `host` is not a loopback address. */
export function getExposureWarning(host: string): string | undefined {
  if (isLoopback(host)) return undefined;
  const where = isWildcard(host) ? 'all addresses of this machine' : host;
  return (
    `listens on ${where} without authentication: anyone who can reach the port can read ` +
    'and change all data and the membership; use a trusted network or 127.0.0.1, or ' +
    'security mode "require" (see "gossip-raft security init")'
  );
}

/** Returns the host names in `hosts`, omitting IP addresses and invalid entries. */
export const extractHostNames = (hosts: readonly string[]): string[] =>
  hosts.flatMap(host => parseAllowedHost(host) ?? []).filter(host => isIP(host) === 0);

/** Extracts the host from a host name, address or URL. Returns undefined for other input. */
export function parseAllowedHost(text: string): string | undefined {
  const url = parseGatewayUrl(text);
  return parseHost(text) ?? (url === undefined ? undefined : parseHost(new URL(url).hostname));
}
