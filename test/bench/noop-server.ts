import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';

const response = 'HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok';

/**
 * Starts an HTTP server that responds to every request immediately, without parsing it, to measure
 * the limit of the load generator. All requests on a connection must have the same length.
 */
export async function startNoopServer(): Promise<{
  readonly url: string;
  close(): Promise<void>;
}> {
  const sockets = new Set<Socket>();
  const server = createServer({ noDelay: true }, socket => {
    sockets.add(socket);
    let [length, pendingBytes] = [0, 0];
    socket.on('data', (chunk: Buffer) => {
      if (length === 0) length = parseRequestLength(chunk);
      for (pendingBytes += chunk.length; pendingBytes >= length; pendingBytes -= length)
        socket.write(response);
    });
    socket.on('error', () => undefined);
    socket.on('close', () => sockets.delete(socket));
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    close: async () => {
      for (const socket of sockets) socket.destroy();
      server.close();
      await once(server, 'close');
    },
  };
}

/** Returns the total length of a request. Assumes that its headers arrive in one chunk. */
function parseRequestLength(request: Buffer): number {
  const head = request.subarray(0, request.indexOf('\r\n\r\n') + 4).toString('latin1');
  return head.length + Number(/^content-length: (\d+)/im.exec(head)?.[1] ?? 0);
}
