import {
  type Endpoint,
  findAddressError,
  isWildcard,
  parseAddress,
} from '../../common/addresses.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { invalidServerNameMessage, serverNamePattern } from '../../common/server-name.ts';

/** Parses `NAME=HOST:PORT`. */
export function parseServerArgument(text: string): [name: string, endpoint: Endpoint] {
  const [, name, address] = /^([^=]*)=(.*)$/.exec(text) ?? [];
  if (name === undefined || address === undefined) {
    throw new StartupError(`expected NAME=HOST:PORT, got ${JSON.stringify(text.slice(0, 64))}`);
  }
  assertValidName(name);
  const error = findAddressError(address);
  if (error !== undefined) throw new StartupError(`${name}: ${error}`);
  const endpoint = parseAddress(address);
  if (!isWildcard(endpoint.host)) return [name, endpoint];
  throw new StartupError(`${name}: expected an address that others can reach, got ${address}`);
}

/**
 * Throws unless `name` is a valid server or gateway name. Names are restricted because they appear
 * in file names and URIs.
 */
export function assertValidName(name: string): void {
  if (serverNamePattern.test(name)) return;
  throw new StartupError(`${invalidServerNameMessage}, got ${JSON.stringify(name.slice(0, 64))}`);
}
