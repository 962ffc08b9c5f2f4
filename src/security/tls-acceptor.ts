import { constants, type X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import { handshakeRecordType } from '../common/network.ts';
import { scheduler } from '../common/scheduling/scheduler.ts';
import {
  type CertificateInfo,
  describeCertificate,
  findTrustPath,
  findValidityError,
  parseCertificates,
} from './certificates.ts';
import { minTlsVersion } from './client-tls.ts';
import type { CredentialStore } from './credential-store.ts';
import type { TlsMaterial } from './credentials.ts';
import { readPeerChain } from './peer-chain.ts';
import { describeTlsError } from './tls-errors.ts';

export type Connection = {
  /** A TLSSocket if `isTls`. */
  readonly socket: Socket;
  readonly address: string;
  readonly isTls: boolean;
  /** The client's certificate, only if it was verified. */
  readonly peer: CertificateInfo | undefined;
  /** Why the client's certificate failed verification. The listener can send this to the client. */
  readonly certificateError: string | undefined;
};

export type TlsAcceptorOptions = {
  readonly admit: (connection: Connection) => void;
  /** Called when the acceptor rejects a connection or closes an admitted one. */
  readonly rejected: (address: string, reason: string) => void;
  /** Application protocols, most preferred first. */
  readonly alpn?: readonly string[];
  /** Whether to ask for an optional client certificate. */
  readonly requestsCertificate?: boolean;
  /** Time allowed for the first byte and the handshake together. Defaults to 10 s. */
  readonly timeoutMs?: number;
  /** Sent to a plaintext client before it is rejected. */
  readonly plaintextResponse?: string | Uint8Array;
  /** Exempts a plaintext connection from mode `require`. */
  readonly allowsPlaintext?: (socket: Socket) => boolean;
  readonly isRevoked?: (peer: CertificateInfo) => boolean;
  /** Presents `security.https`, if configured, instead of the process's own certificate. */
  readonly servesHttps?: boolean;
};

type AdmittedConnection = {
  readonly connection: Connection;
  readonly chain: readonly X509Certificate[];
  /** The CA bundle against which `chain` was last verified. */
  verifiedCa: string | undefined;
};
type PendingHandshake = { readonly socket: Socket; readonly timer: NodeJS.Timeout };

const defaultTimeoutMs = 10_000;
const expiryCheckIntervalMs = 10_000;
const plaintextRejectionReason = 'the client does not use TLS, which this listener requires';

/**
 * Serves plaintext and TLS on one port, as the security mode allows. TLS checks certificates only
 * during the handshake, so the acceptor closes connections that later cease to be allowed.
 */
export class TlsAcceptor {
  readonly #credentialStore: CredentialStore;
  readonly #options: TlsAcceptorOptions;
  readonly #admittedConnections = new Map<Socket, AdmittedConnection>();
  /**
   * Unfinished handshakes, keyed by local and remote address and port. A TLS socket has the same
   * key as the TCP socket that it wraps.
   */
  readonly #pendingHandshakes = new Map<string, PendingHandshake>();
  readonly #tlsServers = new WeakMap<TlsMaterial, Server>();
  readonly #unsubscribe: () => void;
  readonly #timer = setInterval(() => this.recheck(), expiryCheckIntervalMs).unref();

  constructor(store: CredentialStore, options: TlsAcceptorOptions) {
    this.#credentialStore = store;
    this.#options = options;
    this.#unsubscribe = store.onChange(() => this.recheck());
  }

  /** Takes over a new TCP connection. In mode `off` it is admitted at once, without reading. */
  accept(socket: Socket): void {
    const destroy = (): void => {
      socket.destroy();
    };
    socket.on('error', destroy);
    if (this.#credentialStore.current.mode === 'off') {
      this.#admitPlaintext(socket);
      return;
    }
    this.#startHandshakeDeadline(socket);
    // Reading notices a client that has gone, which the TLS layer would no longer learn.
    const awaitEnd = (): unknown => socket.read(0);
    const detectProtocol = async (): Promise<void> => {
      const bytes: Buffer | null = socket.read();
      if (bytes === null) return;
      const isTls = bytes[0] === handshakeRecordType;
      socket.on('readable', awaitEnd).off('readable', detectProtocol);
      // A handshake takes milliseconds. Each port has a line, so that clients cannot delay peers.
      if (isTls) await scheduler.admit(`TLS on port ${socket.localPort}`);
      if (socket.destroyed) return;
      socket.off('readable', awaitEnd).off('end', destroy).unshift(bytes);
      // The stream leaves paused mode one tick after its last `readable` listener is removed.
      process.nextTick(() => this.#routeByProtocol(socket, isTls));
    };
    socket.on('readable', detectProtocol).on('end', destroy);
  }

  connectionOf(socket: Socket): Connection | undefined {
    return this.#admittedConnections.get(socket)?.connection;
  }

  connections(): Connection[] {
    return [...this.#admittedConnections.values()].map(({ connection }) => connection);
  }

  /** Closes the connections that are no longer allowed. Call it when `isRevoked` changes. */
  recheck(): void {
    for (const [socket, admittedConnection] of this.#admittedConnections) {
      const reason = this.#findRejection(admittedConnection);
      if (reason !== undefined) this.#reject(socket, reason);
    }
  }

  /** Aborts unfinished handshakes. Admitted connections stay open. */
  close(): void {
    clearInterval(this.#timer);
    this.#unsubscribe();
    for (const { socket } of this.#pendingHandshakes.values()) socket.destroy();
  }

  #startHandshakeDeadline(socket: Socket): void {
    const key = endpointsKey(socket);
    const timer = setTimeout(() => {
      if (socket.writableEnded) socket.destroy();
      else this.#reject(socket, 'timed out waiting for a request or a TLS handshake');
    }, this.#options.timeoutMs ?? defaultTimeoutMs).unref();
    this.#pendingHandshakes.set(key, { socket, timer });
    socket.once('close', () => {
      clearTimeout(timer);
      if (this.#pendingHandshakes.get(key)?.socket === socket) this.#pendingHandshakes.delete(key);
    });
  }

  #routeByProtocol(socket: Socket, isTls: boolean): void {
    if (socket.destroyed) return;
    const { tls } = this.#credentialStore.current;
    if (isTls && tls !== undefined) {
      (this.#tlsServers.get(tls) ?? this.#createServer(tls)).emit('connection', socket);
    } else if (this.#allowsPlaintext(socket)) {
      this.#admitPlaintext(socket);
    } else if (tls === undefined) {
      this.#reject(socket, 'this listener requires TLS, but its TLS files are invalid');
    } else {
      this.#options.rejected(remoteAddress(socket), plaintextRejectionReason);
      // Closing with unread input would reset the connection and discard the response.
      socket.resume().end(this.#options.plaintextResponse ?? '');
    }
  }

  #createServer(tls: TlsMaterial): Server {
    const { alpn, requestsCertificate = false, servesHttps } = this.#options;
    const keyPair = (servesHttps ? tls.https : undefined) ?? tls.own;
    const server = createServer({
      ca: tls.ca,
      cert: keyPair?.cert,
      key: keyPair?.key,
      minVersion: minTlsVersion,
      ALPNProtocols: alpn && [...alpn],
      requestCert: requestsCertificate,
      rejectUnauthorized: false,
      // A resumed session would skip the verification of the client's chain.
      secureOptions: requestsCertificate ? constants.SSL_OP_NO_TICKET : 0,
    });
    server.on('secureConnection', socket => this.#admitTls(socket, tls.ca));
    server.on('tlsClientError', (error: NodeJS.ErrnoException, socket) => {
      const reason = describeTlsError(error) ?? error.code ?? error.message;
      this.#reject(socket, `TLS handshake failed: ${reason}`);
    });
    this.#tlsServers.set(tls, server);
    return server;
  }

  #admitPlaintext(socket: Socket): void {
    const address = remoteAddress(socket);
    this.#admit({
      connection: { socket, address, isTls: false, peer: undefined, certificateError: undefined },
      chain: [],
      verifiedCa: undefined,
    });
  }

  #admitTls(socket: TLSSocket, verifiedCa: string): void {
    socket.on('error', () => socket.destroy());
    const chain = readPeerChain(socket);
    const [leaf] = chain;
    const peer = leaf && socket.authorized ? describeCertificate(leaf) : undefined;
    const code = socket.authorizationError;
    const certificateError =
      leaf && !peer ? (describeTlsError(code) ?? `invalid certificate (${code})`) : undefined;
    const address = remoteAddress(socket);
    const connection = { socket, address, isTls: true, peer, certificateError };
    this.#admit({ connection, chain, verifiedCa });
  }

  #admit(admittedConnection: AdmittedConnection): void {
    const { socket } = admittedConnection.connection;
    const reason = this.#findRejection(admittedConnection);
    if (reason !== undefined) {
      this.#reject(socket, reason);
      return;
    }
    if (this.#pendingHandshakes.size > 0) {
      const key = endpointsKey(socket);
      clearTimeout(this.#pendingHandshakes.get(key)?.timer);
      this.#pendingHandshakes.delete(key);
    }
    this.#admittedConnections.set(socket, admittedConnection);
    socket.once('close', () => this.#admittedConnections.delete(socket));
    this.#options.admit(admittedConnection.connection);
  }

  #findRejection(admittedConnection: AdmittedConnection): string | undefined {
    const { socket, isTls, peer } = admittedConnection.connection;
    if (!isTls) return this.#allowsPlaintext(socket) ? undefined : plaintextRejectionReason;
    const ca = this.#credentialStore.current.tls?.ca;
    if (peer === undefined || ca === undefined) return undefined;
    if (this.#options.isRevoked?.(peer)) return 'the certificate is revoked';
    if (ca !== admittedConnection.verifiedCa) {
      const path = findTrustPath(admittedConnection.chain, parseCertificates(ca, 'the CA'));
      if (path === undefined) return 'the CA of the certificate is no longer trusted';
      admittedConnection.verifiedCa = ca;
    }
    return findValidityError(admittedConnection.chain.slice(0, 1));
  }

  #allowsPlaintext(socket: Socket): boolean {
    if (this.#credentialStore.current.mode !== 'require') return true;
    return this.#options.allowsPlaintext?.(socket) === true;
  }

  #reject(socket: Socket, reason: string): void {
    this.#options.rejected(remoteAddress(socket), reason);
    this.#admittedConnections.delete(socket);
    socket.destroy();
  }
}

const remoteAddress = (socket: Socket): string => socket.remoteAddress ?? 'unknown address';

const endpointsKey = (socket: Socket): string =>
  `${socket.remoteAddress} ${socket.remotePort} ${socket.localAddress} ${socket.localPort}`;
