import type { Server } from 'node:http';
import { httpsRequiredMessage } from '../../api/core/problem.ts';
import type { CredentialStore } from '../../security/credential-store.ts';
import { TlsAcceptor } from '../../security/tls-acceptor.ts';

const plaintextResponse = [
  'HTTP/1.1 400 Bad Request',
  'Content-Type: text/plain; charset=utf-8',
  `Content-Length: ${Buffer.byteLength(httpsRequiredMessage)}`,
  'Connection: close',
  '',
  httpsRequiredMessage,
].join('\r\n');
/**
 * Minimum interval between warnings about rejected connections, so that unauthenticated clients
 * cannot flood the log.
 */
const warningIntervalMs = 10_000;

/** Makes the server accept HTTP, HTTPS or both on its port, following the security mode. */
export function acceptHttps(
  server: Server,
  credentials: CredentialStore,
  warn: ((message: string) => void) | undefined,
): Pick<TlsAcceptor, 'close'> {
  // The existing `connection` listeners include Node's HTTP parser, which must receive a connection
  // only after it is admitted and decrypted.
  const listeners = server.listeners('connection');
  let nextWarningAtMs = 0;
  let suppressedCount = 0;
  const acceptor = new TlsAcceptor(credentials, {
    alpn: ['http/1.1', 'http/1.0'],
    servesHttps: true,
    plaintextResponse,
    admit: ({ socket }) => {
      for (const listener of listeners) listener.call(server, socket);
    },
    rejected: (address, reason) => {
      if (performance.now() < nextWarningAtMs) {
        suppressedCount += 1;
        return;
      }
      const suffix =
        suppressedCount > 0 ? ` (and ${suppressedCount} more since the last warning)` : '';
      [nextWarningAtMs, suppressedCount] = [performance.now() + warningIntervalMs, 0];
      warn?.(`rejected an HTTP connection from ${address}: ${reason}${suffix}`);
    },
  });
  server.removeAllListeners('connection').on('connection', socket => acceptor.accept(socket));
  return acceptor;
}
