import {
  connectableHost,
  type Endpoint,
  findAddressError,
  parseAddress,
  parseHost,
} from '../common/addresses.ts';

/**
 * A listen address that differs from the advertised address. `port` defaults to the advertised
 * port.
 */
export type BindAddress = { readonly host: string; readonly port?: number };

/** Parses `HOST` or `HOST:PORT`. Returns undefined if invalid. */
export function parseBindAddress(text: string): BindAddress | undefined {
  // The resolver would take a bare port number for an IPv4 address.
  if (/^\d+$/.test(text)) return undefined;
  const host = parseHost(text);
  if (host !== undefined) return { host };
  return findAddressError(text) === undefined ? parseAddress(text) : undefined;
}

/** Returns the address on which a server listens. */
export const resolveListenAddress = (advertised: Endpoint, bind?: BindAddress): Endpoint => ({
  host: bind?.host ?? advertised.host,
  port: bind?.port ?? advertised.port,
});

/**
 * Returns the address at which clients on the same machine reach the server. Behind NAT, the
 * advertised address may not be reachable from that machine.
 */
export function resolveLocalAddress(advertised: Endpoint, bind: BindAddress): Endpoint {
  const { host, port } = resolveListenAddress(advertised, bind);
  return { host: connectableHost(host), port };
}
