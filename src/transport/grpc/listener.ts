import { createServer, type Server, type Socket } from 'node:net';
import type { Endpoint } from '../../common/addresses.ts';
import { handshakeRecordType } from '../../common/network.ts';
import { ConnectionLimiter } from '../../common/platform/connection-limiter.ts';
import type { CredentialStore } from '../../security/credential-store.ts';
import { checkListenHost } from '../../security/listen-check.ts';
import { type Connection, TlsAcceptor } from '../../security/tls-acceptor.ts';
import { serverSilenceMs } from './channel-options.ts';
import { closeAtEnd } from './close-at-end.ts';
import { closeWhenDead } from './dead-connections.ts';
import { type ListenRetryOptions, listenWithRetry } from './listen-retry.ts';
import { rejectPlaintext } from './tls-required.ts';

export type ListenerOptions = ListenRetryOptions & {
  /** The maximum concurrent connections. Further ones are rejected. */
  readonly connectionsMax: number;
  /** How long a new connection may take to send the HTTP/2 preface. */
  readonly prefaceTimeoutMs: number;
  /** Called with each HTTP/2 connection. The preface has been pushed back onto the socket. */
  readonly admit: (connection: Connection) => void;
  /** Without credentials, the listener serves only plaintext, and only on loopback. */
  readonly credentials?: CredentialStore;
  readonly refused: (address: string, reason: string) => void;
};

/** The HTTP/2 client connection preface (RFC 9113, 3.4). */
const http2Preface = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n', 'latin1');

/**
 * A TCP listener in front of the gRPC server. On its own, grpc-js keeps any number of silent or TLS
 * connections open forever, and cannot bind a port again after a failed attempt.
 */
export class Listener {
  readonly connections: ConnectionLimiter;
  readonly #server: Server;
  readonly #options: ListenerOptions;
  /** Sockets that have not been admitted. */
  readonly #pendingSockets = new Set<Socket>();
  readonly #admittedSockets = new WeakSet<Socket>();
  readonly #acceptor: TlsAcceptor | undefined;

  private constructor(options: ListenerOptions) {
    this.#options = options;
    this.#acceptor =
      options.credentials &&
      new TlsAcceptor(options.credentials, {
        admit: connection => this.#awaitPreface(connection),
        rejected: options.refused,
        alpn: ['h2'],
        requestsCertificate: true,
        timeoutMs: options.prefaceTimeoutMs,
        // Let new plaintext connections through here. If TLS is required, `#admit` rejects them
        // with an error that a gRPC client can report.
        allowsPlaintext: socket => !this.#admittedSockets.has(socket),
      });
    this.#server = createServer({ allowHalfOpen: true }, socket => this.#accept(socket));
    this.connections = new ConnectionLimiter(options.connectionsMax);
  }

  /** Starts listening. Throws a StartupError on failure. */
  static async open(endpoint: Endpoint, options: ListenerOptions): Promise<Listener> {
    const source = options.credentials?.source ?? {};
    const host = await checkListenHost(source, 'the server', endpoint.host);
    const listener = new Listener(options);
    try {
      await listenWithRetry(
        endpoint,
        () => listener.#listen({ host, port: endpoint.port }),
        options,
      );
    } catch (error) {
      listener.#acceptor?.close();
      throw error;
    }
    return listener;
  }

  /** Stops accepting connections. Admitted connections stay open. */
  close(): void {
    this.#server.close();
    this.#acceptor?.close();
    for (const socket of this.#pendingSockets) socket.destroy();
  }

  #listen({ host, port }: Endpoint): Promise<NodeJS.ErrnoException | undefined> {
    const server = this.#server.removeAllListeners('error').removeAllListeners('listening');
    return new Promise(resolve => {
      server.on('error', resolve);
      server.once('listening', () => resolve(undefined));
      server.listen(port, host);
    });
  }

  #accept(socket: Socket): void {
    const address = socket.remoteAddress ?? 'unknown address';
    const refusal = this.connections.admit(socket);
    if (refusal !== undefined) {
      this.#options.refused(address, refusal);
      return;
    }
    closeWhenDead(socket, Math.max(serverSilenceMs, this.#options.prefaceTimeoutMs));
    if (this.#acceptor !== undefined) {
      this.#acceptor.accept(socket);
      return;
    }
    this.#awaitPreface({
      socket,
      address,
      isTls: false,
      peer: undefined,
      certificateError: undefined,
    });
  }

  #admit(connection: Connection): void {
    const { socket, address, isTls, certificateError } = connection;
    const { credentials, refused, admit } = this.#options;
    if (!isTls && credentials?.current.mode === 'require') {
      refused(address, 'the client does not use TLS, which this server requires');
      this.#pendingSockets.add(socket.once('close', () => this.#pendingSockets.delete(socket)));
      rejectPlaintext(socket);
      return;
    }
    if (certificateError !== undefined) refused(address, certificateError);
    this.#admittedSockets.add(socket);
    closeAtEnd(socket);
    admit(connection);
  }

  #awaitPreface(connection: Connection): void {
    const { prefaceTimeoutMs, refused } = this.#options;
    const { socket, address, isTls } = connection;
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
    const readPreface = (): void => {
      const firstBytes: Buffer | null = socket.read(http2Preface.length);
      if (firstBytes === null) return;
      if (!firstBytes.equals(http2Preface)) {
        reject(
          !isTls && firstBytes[0] === handshakeRecordType
            ? 'the client uses TLS, but security is off on this server'
            : 'unsupported protocol: expected gRPC',
        );
        return;
      }
      cleanUp();
      socket.unshift(firstBytes);
      this.#admit(connection);
    };
    const cleanUp = (): void => {
      clearTimeout(timer);
      this.#pendingSockets.delete(socket);
      socket
        .off('readable', readPreface)
        .off('error', onClosed)
        .off('close', onClosed)
        .off('end', onClosed);
    };
    this.#pendingSockets.add(socket);
    socket
      .on('readable', readPreface)
      .on('error', onClosed)
      .on('close', onClosed)
      .on('end', onClosed);
  }
}
