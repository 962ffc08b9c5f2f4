import { createServer, type ServerHttp2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import { status } from '@grpc/grpc-js';

export const tlsRequiredMessage =
  'the server requires TLS; use a configuration whose security mode is "connect" or "require"';

/** Time for a rejected client to send a call and read the response. */
const lingerMs = 2000;

/**
 * Fails every call on a plaintext HTTP/2 connection with an explanation, then closes it. Closing it
 * at once would look like a network failure. The connection never reaches a gRPC handler.
 */
export function rejectPlaintext(socket: Socket): void {
  const timer = setTimeout(() => socket.destroy(), lingerMs).unref();
  socket.once('close', () => clearTimeout(timer));
  const headers = {
    'content-type': 'application/grpc',
    'grpc-status': status.UNAVAILABLE,
    'grpc-message': encodeURI(tlsRequiredMessage),
  };
  createServer({ settings: { maxConcurrentStreams: 100 } })
    .on('stream', (stream: ServerHttp2Stream) => {
      stream.on('error', () => undefined).resume();
      if (!stream.destroyed && !stream.closed) stream.respond(headers, { endStream: true });
    })
    .emit('connection', socket);
}
