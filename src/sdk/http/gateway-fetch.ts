import type { Agent } from 'undici';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { describeTlsError } from '../../security/tls-errors.ts';
import type { AccessOptions } from './access-options.ts';

export type GatewayFetch = (
  url: string,
  request: {
    readonly method?: string;
    readonly headers: Readonly<Record<string, string>>;
    readonly body?: string | null;
    readonly signal: AbortSignal;
  },
) => Promise<Pick<Response, 'ok' | 'status' | 'body' | 'text'>>;

/**
 * Returns a `fetch` that sends the token and trusts the CA. It rejects with a ClusterError if the
 * TLS handshake fails. Idle connections close by themselves and do not keep the process alive.
 */
export function createGatewayFetch({ token, ca }: AccessOptions): GatewayFetch {
  const authorization = token === undefined ? {} : { authorization: `Bearer ${token}` };
  let dispatcher: Agent | undefined;
  const send: GatewayFetch = async (url, request) => {
    if (ca === undefined) return await fetch(url, request);
    // The built-in fetch has no option for a CA.
    const undici = await import('undici');
    dispatcher ??= new undici.Agent({ connect: { ca } });
    return await undici.fetch(url, { ...request, dispatcher });
  };
  return (url, request) =>
    send(url, { ...request, headers: { ...request.headers, ...authorization } }).catch(error => {
      throw toHandshakeError(url, error) ?? error;
    });
}

function toHandshakeError(url: string, error: Error): ClusterError | undefined {
  const reason = describeTlsError(error);
  if (reason === undefined) return undefined;
  const cause = (error.cause ?? error) as NodeJS.ErrnoException;
  // A reset handshake is retryable, because a restarting gateway causes it. Any other TLS failure
  // would recur on a retry.
  const code = cause.code === 'ECONNRESET' ? 'serverUnreachable' : 'refused';
  const message = `cannot connect to the gateway at ${new URL(url).origin}: ${reason}`;
  return Object.assign(new ClusterError(code, message), { cause });
}
