import { type IncomingMessage, type Server, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { socketMethod, socketPath } from '../../../api/core/call-frames.ts';
import type { LastResponses } from './pipelining.ts';

/**
 * Whether a request that offers an upgrade asks for the SDK's socket. One with a body carries calls.
 * The server declines other offers, such as the `h2c` of Java and of `curl --http2`.
 */
export const isHandshake = ({ method, url, headers }: IncomingMessage): boolean =>
  method === socketMethod &&
  url === socketPath &&
  headers.upgrade?.toLowerCase() === 'websocket' &&
  (headers['transfer-encoding'] ?? headers['content-length'] ?? '0') === '0';

const shutdowns = new WeakMap<IncomingMessage, AbortController>();

export const isUpgrade = (request: IncomingMessage): boolean => shutdowns.has(request);

/** Calls `drain` when the server of an upgrade closes, or at once if it has. */
export function onShutdown(request: IncomingMessage, drain: () => void): void {
  const signal = shutdowns.get(request)?.signal;
  if (signal?.aborted) drain();
  else signal?.addEventListener('abort', drain);
}

/**
 * Emits each upgrade as a `request`, so that it passes the same limits and checks. Its response closes
 * with the connection. Node.js forgets such a connection, so this also extends the methods that close.
 */
export function emitUpgradesAsRequests(server: Server, lastResponses: LastResponses): void {
  const open = new Map<Socket, AbortController>();
  server.on('upgrade', (request: IncomingMessage, socket: Socket, head: Buffer) => {
    const destroy = (): void => void socket.destroy();
    socket.on('error', destroy).on('timeout', destroy);
    // A client must await earlier responses, and then this one (RFC 6455 §4.1).
    const previous = lastResponses.get(socket);
    if (head.length > 0 || (previous !== undefined && !previous.closed)) return destroy();
    const shutdown = new AbortController();
    shutdowns.set(request, shutdown);
    open.set(socket, shutdown);
    socket.once('close', () => open.delete(socket));
    const response = new ServerResponse(request);
    response.shouldKeepAlive = false;
    response.assignSocket(socket);
    response.once('finish', () => socket.destroySoon());
    server.emit('request', request, response);
  });
  const { closeIdleConnections, closeAllConnections } = server;
  server.closeIdleConnections = () => {
    closeIdleConnections.call(server);
    for (const shutdown of open.values()) shutdown.abort();
  };
  server.closeAllConnections = () => {
    closeAllConnections.call(server);
    for (const socket of open.keys()) socket.destroy();
  };
}
