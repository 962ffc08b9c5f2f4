import { type Endpoint, formatAddress } from '../addresses.ts';
import { StartupError } from './startup-error.ts';

/** From this port on, the system assigns ports to outgoing connections, and Hyper-V reserves some. */
export const ephemeralPortMin = 32_768;
const unprivilegedPortMin = 1024;

/** Explains EACCES from `listen`, and what to do. */
export const explainDeniedPort = (port: number): string =>
  port < unprivilegedPortMin
    ? `permission is denied; choose a port above ${unprivilegedPortMin - 1}`
    : 'the system has reserved the port, as Hyper-V does with whole ranges; choose another port ' +
      `below ${ephemeralPortMin}`;

/** Returns the message of an error from `listen`, with the cause if that is EACCES. */
export function describeListenError(error: unknown): string {
  const { code, message, port } = error as NodeJS.ErrnoException & { readonly port?: number };
  return code === 'EACCES' && port !== undefined
    ? `cannot listen on port ${port}: ${explainDeniedPort(port)}`
    : message;
}

export function createGatewayListenError(
  endpoint: Endpoint,
  { code = '', message }: NodeJS.ErrnoException,
): StartupError {
  const reasonsByCode: Readonly<Record<string, string>> = {
    EADDRINUSE: 'the port is in use; choose another one',
    EACCES: explainDeniedPort(endpoint.port),
  };
  const reason = reasonsByCode[code] ?? message;
  return new StartupError(`the gateway cannot listen on ${formatAddress(endpoint)}: ${reason}`);
}
