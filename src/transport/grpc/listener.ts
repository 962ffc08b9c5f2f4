import { createServer, type Server, type Socket } from 'node:net';
import { type Endpoint, resolveLocalhost } from '../../common/addresses.ts';
import { type ListenRetryOptions, listenWithRetry } from './listen-retry.ts';

export type ListenerOptions = ListenRetryOptions & {
  /** The maximum concurrent connections. Further ones are rejected. */
  readonly connectionsMax: number;
  /** How long a new connection may take to send the HTTP/2 preface. */
  readonly prefaceTimeoutMs: number;
  /** Called with each HTTP/2 connection. The preface has been pushed back onto the socket. */
  readonly admit: (socket: Socket) => void;
  readonly refused: (address: string, reason: string) => void;
};

/** The HTTP/2 client connection preface (RFC 9113, 3.4). */
const preface = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n', 'latin1');

/**
 * A TCP listener in front of the gRPC server. On its own, grpc-js keeps any number of silent or TLS
 * connections open forever, and cannot bind a port again after a failed attempt.
 */
export class Listener {
  readonly #server: Server;
  readonly #options: ListenerOptions;
  /** Sockets that have not sent the preface yet. */
  readonly #pendingSockets = new Set<Socket>();

  private constructor(options: ListenerOptions) {
    this.#options = options;
    this.#server = createServer({ allowHalfOpen: true }, socket => this.#receive(socket));
    this.#server.maxConnections = options.connectionsMax;
    this.#server.on('drop', data => {
      const limit = `the limit of ${options.connectionsMax} connections is reached`;
      options.refused(data?.remoteAddress ?? 'unknown address', limit);
    });
  }

  /** Starts listening. Throws a StartupError on failure. */
  static async open(endpoint: Endpoint, options: ListenerOptions): Promise<Listener> {
    const listener = new Listener(options);
    await listenWithRetry(endpoint, () => listener.#listen(endpoint), options);
    return listener;
  }

  /** Stops accepting connections. Admitted connections stay open. */
  close(): void {
    this.#server.close();
    for (const socket of this.#pendingSockets) socket.destroy();
  }

  #listen({ host, port }: Endpoint): Promise<NodeJS.ErrnoException | undefined> {
    const server = this.#server.removeAllListeners('error').removeAllListeners('listening');
    return new Promise(resolve => {
      server.on('error', resolve);
      server.once('listening', () => resolve(undefined));
      server.listen(port, resolveLocalhost(host));
    });
  }

  #receive(socket: Socket): void {
    const { prefaceTimeoutMs, refused, admit } = this.#options;
    const address = socket.remoteAddress ?? 'unknown address';
    const reject = (reason: string): void => {
      cleanUp();
      socket.destroy();
      refused(address, reason);
    };
    const timer = setTimeout(
      () => reject('timed out waiting for the HTTP/2 preface'),
      prefaceTimeoutMs,
    );
    const onClosed = (): void => {
      cleanUp();
      socket.destroy();
    };
    const read = (): void => {
      const firstBytes: Buffer | null = socket.read(preface.length);
      if (firstBytes === null) return;
      if (!firstBytes.equals(preface)) {
        reject('unsupported protocol: expected gRPC without TLS');
        return;
      }
      cleanUp();
      socket.unshift(firstBytes);
      admit(socket);
    };
    const cleanUp = (): void => {
      clearTimeout(timer);
      this.#pendingSockets.delete(socket);
      socket
        .off('readable', read)
        .off('error', onClosed)
        .off('close', onClosed)
        .off('end', onClosed);
    };
    this.#pendingSockets.add(socket);
    socket.on('readable', read).on('error', onClosed).on('close', onClosed).on('end', onClosed);
  }
}
