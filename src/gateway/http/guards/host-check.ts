import { isIP, isIPv4, isIPv6 } from 'node:net';
import { parseGatewayUrl, parseHost } from '../../../common/addresses.ts';

const hostHeaderPattern = /^(?:\[([0-9A-Fa-f:.]+)\]|([^[\]:@/\\?#\s]+))(?::\d{1,5})?$/;

/**
 * Checks the Host header to prevent DNS rebinding, in which a web page points its own domain at
 * 127.0.0.1 to gain same-origin access. IP addresses, localhost and the allowed names are safe
 * because an attacker cannot rebind them.
 */
export function isAllowedHost(header: string, allowedHosts: readonly string[]): boolean {
  const [, ipv6Host, plainHost] = hostHeaderPattern.exec(header) ?? [];
  if (ipv6Host !== undefined) return isIPv6(ipv6Host);
  if (plainHost === undefined) return false;
  const name = normalizeHost(plainHost);
  if (isIPv4(name) || name === 'localhost') return true;
  return allowedHosts.some(allowedHost => normalizeHost(allowedHost) === name);
}

const normalizeHost = (name: string): string => name.toLowerCase().replace(/\.$/, '');

/** Returns the host names in `hosts`, omitting IP addresses and invalid entries. */
export const extractHostNames = (hosts: readonly string[]): string[] =>
  hosts.flatMap(host => parseAllowedHost(host) ?? []).filter(host => isIP(host) === 0);

/** Extracts the host from a host name, address or URL. Returns undefined for other input. */
export function parseAllowedHost(text: string): string | undefined {
  const url = parseGatewayUrl(text);
  return parseHost(text) ?? (url === undefined ? undefined : parseHost(new URL(url).hostname));
}
