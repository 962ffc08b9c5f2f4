import { createServer, type Server, type Socket } from 'node:net';
import { type Endpoint, hostName } from '../../common/addresses.ts';
import { listenPatiently, type PortPatience } from './listen-retry.ts';

export type DoorOptions = PortPatience & {
  /** The maximum concurrent connections. Further ones are rejected. */
  readonly connectionsMax: number;
  /** How long a new connection may take to send the HTTP/2 preface. */
  readonly greetingMs: number;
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
export class Door {
  readonly #server: Server;
  readonly #options: DoorOptions;
  /** Sockets that have not sent the preface yet. */
  readonly #strangers = new Set<Socket>();

  private constructor(options: DoorOptions) {
    this.#options = options;
    this.#server = createServer({ allowHalfOpen: true }, socket => this.#receive(socket));
    this.#server.maxConnections = options.connectionsMax;
    this.#server.on('drop', data => {
      const limit = `the limit of ${options.connectionsMax} connections is reached`;
      options.refused(data?.remoteAddress ?? 'unknown address', limit);
    });
  }

  /** Starts listening. Throws a StartupError on failure. */
  static async open(endpoint: Endpoint, options: DoorOptions): Promise<Door> {
    const door = new Door(options);
    await listenPatiently(endpoint, () => door.#listen(endpoint), options);
    return door;
  }

  /** Stops accepting connections. Admitted connections stay open. */
  close(): void {
    this.#server.close();
    for (const socket of this.#strangers) socket.destroy();
  }

  #listen({ host, port }: Endpoint): Promise<NodeJS.ErrnoException | undefined> {
    const server = this.#server.removeAllListeners('error').removeAllListeners('listening');
    return new Promise(resolve => {
      server.on('error', resolve);
      server.once('listening', () => resolve(undefined));
      server.listen(port, hostName(host));
    });
  }

  #receive(socket: Socket): void {
    const { greetingMs, refused, admit } = this.#options;
    const address = socket.remoteAddress ?? 'unknown address';
    const turnAway = (reason: string): void => {
      forget();
      socket.destroy();
      refused(address, reason);
    };
    const timer = setTimeout(
      () => turnAway('timed out waiting for the HTTP/2 preface'),
      greetingMs,
    );
    const gone = (): void => {
      forget();
      socket.destroy();
    };
    const read = (): void => {
      const greeting: Buffer | null = socket.read(preface.length);
      if (greeting === null) return;
      if (!greeting.equals(preface)) {
        turnAway('unsupported protocol: expected gRPC without TLS');
        return;
      }
      forget();
      socket.unshift(greeting);
      admit(socket);
    };
    const forget = (): void => {
      clearTimeout(timer);
      this.#strangers.delete(socket);
      socket.off('readable', read).off('error', gone).off('close', gone).off('end', gone);
    };
    this.#strangers.add(socket);
    socket.on('readable', read).on('error', gone).on('close', gone).on('end', gone);
  }
}
