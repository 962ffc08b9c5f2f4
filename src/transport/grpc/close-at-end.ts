import type { Socket } from 'node:net';

/**
 * Call it for a socket that carries HTTP/2. If the socket allows half-open connections, Node.js keeps
 * the session and the calls of a client that has ended without GOAWAY, as a killed one does.
 */
export function closeAtEnd(socket: Socket): void {
  socket.once('end', () => socket.destroy());
}
