import type { Socket } from 'node:net';
import type { ChannelCredentials } from '@grpc/grpc-js';
import { hookConnections } from './internals.ts';

export const handshakeTimeoutMs = 10_000;

/** When the latest handshake of a channel began, unless its connection has closed. */
const startTimesMs = new WeakMap<ChannelCredentials, number>();

/**
 * Whether the channel with these credentials has reached its server, and still has time to set up
 * TLS. A new attempt would only wait behind this one on a busy server.
 */
export function isHandshaking(credentials: ChannelCredentials | undefined): boolean {
  const startedAtMs = credentials && startTimesMs.get(credentials);
  return startedAtMs !== undefined && performance.now() - startedAtMs < handshakeTimeoutMs;
}

/**
 * Ends a TLS handshake at its timeout, or when its channel closes. grpc-js never abandons one, so
 * each attempt would leak a socket to a frozen server, and cost a busy server a useless handshake.
 */
export function superviseHandshakes(credentials: ChannelCredentials): void {
  hookConnections(credentials, () => {
    let pendingSocket: Socket | undefined;
    return {
      connect(socket, secure) {
        pendingSocket = socket.unref().once('close', () => startTimesMs.delete(credentials));
        startTimesMs.set(credentials, performance.now());
        const abort = () => socket.destroy(new Error('the TLS handshake timed out'));
        const timer = setTimeout(abort, handshakeTimeoutMs).unref();
        return secure(socket).finally(() => {
          clearTimeout(timer);
          pendingSocket = undefined;
        });
      },
      close: () => pendingSocket?.destroy(new Error('the channel was closed')),
    };
  });
}
