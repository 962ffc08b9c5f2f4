import { isIPv6, SocketAddress } from 'node:net';
import type { NodeId } from './types.ts';

export type Endpoint = { readonly host: string; readonly port: number };
/** A server's ID and network address. */
export type PeerAddress = Endpoint & { readonly id: NodeId };

const addressMaxLength = 256;

export const invalidHostMessage = 'expected a host name or an IP address, without a scheme or port';

/**
 * Encodes an address for storage and for peers. IPv6 hosts have no brackets here. Use
 * `formatAddress` for output and URLs.
 */
export const encodeAddress = ({ host, port }: Endpoint): string => `${host}:${port}`;

/** Formats an address as `host:port` or `[IPv6]:port`. */
export const formatAddress = ({ host, port }: Endpoint): string =>
  isIPv6(host) ? `[${host}]:${port}` : `${host}:${port}`;

/** Parses a host name or IP address and removes IPv6 brackets. Returns undefined if invalid. */
export function parseHost(text: string): string | undefined {
  const unbracketedHost = text.replace(/^\[(.*)\]$/, '$1');
  if (isIPv6(unbracketedHost)) return unbracketedHost;
  return /^[\p{L}\p{N}_.-]{1,253}$/u.test(text) ? text : undefined;
}

/**
 * Splits `host:port`, `[IPv6]:port`, `IPv6:port` or `:port` (localhost), each with an optional
 * `http://`. Check user input with `findAddressError` first.
 */
export function parseAddress(text: string): Endpoint {
  const [, host = text, port] = /^(?:http:\/\/)?(.*):(\d+)\/?$/i.exec(text) ?? [];
  return { host: host === '' ? 'localhost' : (parseHost(host) ?? host), port: Number(port) };
}

/** Returns an error message if `text` is not a valid address, otherwise undefined. */
export function findAddressError(text: string): string | undefined {
  const { host, port } = parseAddress(text);
  const isAddress = parseHost(host) !== undefined && port >= 1 && port <= 65_535;
  if (isAddress && text.length <= addressMaxLength) return undefined;
  return `expected an address like "localhost:50054", got ${JSON.stringify(text.slice(0, 64))}`;
}

/**
 * Converts a valid address to the `host:port` form of `encodeAddress`. Returns invalid input
 * unchanged.
 */
export const normalizeAddress = (text: string): string =>
  findAddressError(text) === undefined ? encodeAddress(parseAddress(text)) : text;

/**
 * Parses the location of a gateway: any address, or an HTTP(S) URL with an optional path prefix.
 * Returns a base URL without a trailing slash, or undefined if the input is invalid.
 */
export function parseGatewayUrl(text: string): string | undefined {
  const url = findAddressError(text) === undefined ? formatUrl(parseAddress(text)) : text;
  if (!/^https?:\/\//i.test(url) || !URL.canParse(url)) return undefined;
  const { origin, pathname, username, password, search, hash } = new URL(url);
  if (username || password || search || hash) return undefined;
  return `${origin}${pathname.replace(/\/$/, '')}`;
}

/** Formats the URL at which a client reaches an HTTP listener. */
export const formatUrl = ({ host, port }: Endpoint, scheme: 'http' | 'https' = 'http'): string =>
  `${scheme}://${formatAddress({ host: connectableHost(host), port })}`;

/** Returns one spelling per host, for comparisons. Does not resolve names. */
export const canonicalHost = (host: string): string =>
  isIPv6(host) && !host.includes('%')
    ? new SocketAddress({ address: host, family: 'ipv6' }).address
    : resolveLocalhost(host.toLowerCase());

export const isSameEndpoint = (a: Endpoint, b: Endpoint): boolean =>
  a.port === b.port && canonicalHost(a.host) === canonicalHost(b.host);

/** Removes the prefix that a dual-stack socket adds to an IPv4 address. */
export const unmapAddress = (address: string): string => address.replace(/^::ffff:(?=\d+\.)/, '');

/** Whether the host is reachable only from this machine. Does not resolve names. */
export const isLoopback = (host: string): boolean =>
  /^(?:::1|127(?:\.\d{1,3}){3})$/.test(unmapAddress(canonicalHost(host)));

/** Whether a listener on this host accepts connections on all interfaces. */
export const isWildcard = (host: string): boolean =>
  ['0.0.0.0', '::'].includes(canonicalHost(host));

/** Returns the host to connect to. A wildcard listen address such as 0.0.0.0 becomes loopback. */
export function connectableHost(host: string): string {
  if (!isWildcard(host)) return host;
  return isIPv6(host) ? '::1' : '127.0.0.1';
}

/**
 * Returns the address at which to reach a member. The local configuration file takes precedence,
 * because the route may differ between machines. The replicated address is used if the member has
 * moved or the file does not list it.
 */
export const resolveMemberAddress = (
  { address, hasMoved }: { readonly address: string; readonly hasMoved: boolean },
  configuredAddress: Endpoint | undefined,
): Endpoint =>
  hasMoved || configuredAddress === undefined ? parseAddress(address) : configuredAddress;

/** Maps `localhost` to IPv4. It also resolves to ::1, where another program may be listening. */
export const resolveLocalhost = (host: string): string =>
  host === 'localhost' ? '127.0.0.1' : host;
