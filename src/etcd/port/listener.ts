import { createServer, type Server } from 'node:http';
import type { ServerHttp2Session } from 'node:http2';
import type { AddressInfo, Socket } from 'node:net';
import type { Endpoint } from '../../common/addresses.ts';
import { ConnectionLimiter } from '../../common/platform/connection-limiter.ts';
import { checkListenHost } from '../../security/listen-check.ts';
import { type Connection, TlsAcceptor } from '../../security/tls-acceptor.ts';
import { listenWithRetry } from '../../transport/grpc/listen-retry.ts';
import { StreamLimiter } from '../../transport/grpc/stream-limiter.ts';
import { rejectPlaintext } from '../../transport/grpc/tls-required.ts';
import type { EtcdApi } from '../services/api.ts';
import { CallCounts } from './call-counts.ts';
import { type GrpcPort, serveGrpc } from './grpc.ts';
import { serveJson } from './json.ts';
import { MonitoringRoutes } from './monitoring.ts';

/** The start of the HTTP/2 preface. No HTTP/1.1 request begins with it. */
const prefaceStart = 'PRI';
const firstBytesTimeoutMs = 10_000;
const listenRetryMs = 5000;
/** TCP keep-alives find the clients that vanished while their watches were idle. */
const httpSettings = { keepAlive: true, keepAliveInitialDelay: 30_000, keepAliveTimeout: 65_000 };
const tlsRequiredMessage = 'the client does not use TLS, which this server requires';
const tlsRequiredResponse = `HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n${tlsRequiredMessage}\n`;

export type ListenerOptions = {
  readonly connectionsMax: number;
  readonly allowedHosts: readonly string[];
  readonly warn: (message: string) => void;
  readonly refused: (address: string, reason: string) => void;
};

/** Serves gRPC and the JSON routes on one port, with TLS as the security mode demands. */
export class EtcdListener {
  readonly connections: ConnectionLimiter;
  readonly streams = new StreamLimiter();
  readonly #port: GrpcPort;
  readonly #options: ListenerOptions;
  readonly #server: Server;
  readonly #acceptor: TlsAcceptor;
  readonly #startHttpParser: (socket: Socket) => void;
  readonly #sockets = new Set<Socket>();
  readonly #routedConnections = new WeakMap<Socket, Connection>();
  readonly #sessions = new Set<ServerHttp2Session>();

  constructor(api: EtcdApi, options: ListenerOptions) {
    this.#port = { api, streams: this.streams, calls: new CallCounts() };
    const monitoring = new MonitoringRoutes(this.#port);
    this.#options = options;
    this.#acceptor = new TlsAcceptor(api.member.context.credentials, {
      admit: connection => this.#awaitFirstBytes(connection),
      rejected: options.refused,
      // gRPC clients offer only h2. Others, such as curl, offer both and want JSON.
      alpn: ['http/1.1', 'h2'],
      requestsCertificate: true,
      // `#route` rejects new plaintext connections with an error in the client's protocol.
      allowsPlaintext: socket => !this.#routedConnections.has(socket),
    });
    const server = createServer(httpSettings, (request, response) => {
      const connection = this.#routedConnections.get(request.socket) as Connection;
      const serve = (): void =>
        void serveJson(api, monitoring, { request, response, connection }, options.allowedHosts);
      // A pipelined request waits for its turn. It could otherwise overtake a write, and its
      // response would never emit `close`, which frees its memory, if the client disconnected.
      if (response.socket === null) response.once('socket', serve);
      else serve();
    });
    // Node's HTTP parser must receive a connection only once it is known to carry HTTP/1.1.
    const listeners = server.listeners('connection');
    this.#startHttpParser = socket => {
      for (const listener of listeners) listener.call(server, socket);
    };
    this.connections = new ConnectionLimiter(options.connectionsMax);
    server.removeAllListeners('connection').on('connection', (socket: Socket) => {
      const address = socket.remoteAddress ?? 'unknown address';
      const refusal = this.connections.admit(socket);
      if (refusal !== undefined) return options.refused(address, refusal);
      this.#sockets.add(socket.once('close', () => this.#sockets.delete(socket)));
      this.#acceptor.accept(socket);
    });
    this.#server = server;
  }

  /** Resolves to the port. Throws a StartupError if it cannot listen. */
  async listen(endpoint: Endpoint): Promise<number> {
    const server = this.#server;
    const { connectionsMax: backlog, warn } = this.#options;
    const { source } = this.#port.api.member.context.credentials;
    const host = await checkListenHost(source, 'the etcd API', endpoint.host);
    const address = { host, port: endpoint.port, backlog };
    let done = (_: NodeJS.ErrnoException | undefined): void => undefined;
    server.on('error', error => done(error)).on('listening', () => done(undefined));
    const listen = () =>
      new Promise<NodeJS.ErrnoException | undefined>(resolve => {
        done = resolve;
        server.listen(address);
      });
    await listenWithRetry(endpoint, listen, { retryMs: listenRetryMs, waiting: warn });
    return (server.address() as AddressInfo).port;
  }

  /** Refuses new connections and gRPC calls. Calls in flight continue. */
  drain(): void {
    this.#server.close();
    this.#acceptor.close();
    for (const session of this.#sessions) session.close();
  }

  destroy(): void {
    for (const session of this.#sessions) session.destroy();
    for (const socket of this.#sockets) socket.destroy();
  }

  #awaitFirstBytes(connection: Connection): void {
    const { socket } = connection;
    const destroy = (): void => void socket.destroy();
    const timer = setTimeout(destroy, firstBytesTimeoutMs).unref();
    const read = (): void => {
      const bytes: Buffer | null = socket.read(prefaceStart.length);
      if (bytes === null) return;
      socket.off('readable', read).off('end', destroy);
      if (bytes.length < prefaceStart.length) return;
      socket.unshift(bytes);
      // The stream leaves paused mode one tick after its last `readable` listener is removed.
      process.nextTick(() => {
        if (this.#route(connection, bytes.toString('latin1'))) clearTimeout(timer);
      });
    };
    socket.on('readable', read).on('end', destroy);
  }

  /** Returns whether the connection is served. */
  #route(connection: Connection, firstBytes: string): boolean {
    const { socket, address, isTls, certificateError } = connection;
    const { credentials, security } = this.#port.api.member.context;
    if (socket.destroyed) return false;
    const isGrpc = firstBytes === prefaceStart;
    if (!isTls && credentials.current.mode === 'require') {
      this.#options.refused(address, tlsRequiredMessage);
      if (isGrpc) rejectPlaintext(socket);
      else socket.resume().end(tlsRequiredResponse);
      return false;
    }
    if (!isTls && firstBytes.startsWith('\x16')) {
      this.#options.refused(address, 'the client uses TLS, but security is off on this server');
    } else if (certificateError !== undefined) this.#options.refused(address, certificateError);
    this.#routedConnections.set(socket, connection);
    security.callers.recordConnection(connection);
    if (isGrpc) {
      const session = serveGrpc(this.#port, connection);
      this.#sessions.add(session.once('close', () => this.#sessions.delete(session)));
    } else this.#startHttpParser(socket);
    return true;
  }
}
