import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { isLoopback } from '../../common/addresses.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { scheduler } from '../../common/scheduling/scheduler.ts';
import type { CredentialStore } from '../../security/credential-store.ts';
import { checkListenHost } from '../../security/listen-check.ts';
import { findOwnerError } from '../../security/owner-check.ts';
import { TlsAcceptor } from '../../security/tls-acceptor.ts';
import { DocumentBuffer } from './document-buffer.ts';
import { type Submission, splitTokenLine, tlsRequiredReason } from './token-line.ts';

export type DeploymentListenerOptions = {
  readonly host: string;
  /** The first port to try. If it is in use, the following ports are tried. */
  readonly port: number;
  /**
   * Shared secret that a sender can give in a leading `token <secret>` line. It is not accepted in
   * security mode `require`.
   */
  readonly token: string | undefined;
  readonly credentials: CredentialStore;
  /** Fails with a ClusterError unless the user's token may deploy. */
  readonly authorize: (userToken: string) => Promise<void>;
  /** Returns whether the document appears to be complete. */
  readonly isComplete: (text: Uint8Array) => boolean;
  /** Deploys the document and returns human-readable response lines. Must not reject. */
  readonly handle: (text: Uint8Array, sender: DocumentSender) => Promise<readonly string[]>;
  /** Overrides the time allowed for receiving a document, for tests. */
  readonly receiveTimeoutMs?: number;
};

export type DocumentSender = {
  readonly by: string;
  /** Undefined for an anonymous sender. */
  readonly userToken: string | undefined;
  /** True if the end of the document was inferred from the client going idle. */
  readonly wentIdle: boolean;
};

const portAttemptsMax = 100;
const connectionsMax = 100;
const receiveTimeoutMs = 10_000;
/**
 * How long a sender must be idle before its document is assumed to be complete. Parsing alone
 * cannot tell, because truncated YAML is often valid.
 */
const idleTimeoutMs = 1000;
/** How long the client has to read the response before it is disconnected. */
const closeLingerMs = 2000;

type ReceivedDocument = Pick<DocumentSender, 'wentIdle'> & { readonly text: Uint8Array };

/** Accepts deployments over TCP or TLS: `nc 127.0.0.1 9093 < app.yaml`. */
export class DeploymentListener {
  readonly #options: DeploymentListenerOptions;
  readonly #server: Server;
  readonly #acceptor: TlsAcceptor;
  readonly #sockets = new Set<Socket>();

  private constructor(options: DeploymentListenerOptions) {
    this.#options = options;
    this.#acceptor = new TlsAcceptor(options.credentials, {
      admit: ({ socket }) => this.#accept(socket),
      // Rejected connections are not logged, because the sender receives the reason.
      rejected: () => undefined,
      allowsPlaintext: isLocal,
      plaintextResponse: `rejected: ${tlsRequiredReason}\n`,
    });
    // Most clients half-close the connection and then wait for the response.
    this.#server = createServer({ allowHalfOpen: true }, socket => this.#acceptor.accept(socket));
    this.#server.maxConnections = 2 * connectionsMax;
  }

  /** Listens on the first free port. Rejects if there is none. */
  static async open(options: DeploymentListenerOptions): Promise<DeploymentListener> {
    const { source } = options.credentials;
    const host = await checkListenHost(source, 'the deployment port', options.host);
    const listener = new DeploymentListener({ ...options, host });
    const lastPort = options.port + portAttemptsMax - 1;
    for (let port = options.port; !(await listener.#tryListen(port, port === lastPort)); port += 1);
    return listener;
  }

  get port(): number {
    const address = this.#server.address();
    return typeof address === 'object' && address !== null ? address.port : 0;
  }

  close(): void {
    this.#server.close();
    this.#acceptor.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  async #tryListen(port: number, isLast: boolean): Promise<boolean> {
    this.#server.listen(port, this.#options.host);
    try {
      await once(this.#server, 'listening');
      return true;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE' || isLast) throw error;
      return false;
    }
  }

  #accept(socket: Socket): void {
    this.#sockets.add(socket);
    socket.on('close', () => this.#sockets.delete(socket));
    // A disconnected client needs no response.
    socket.on('error', () => socket.destroy());
    this.#serve(socket)
      .then(lines => respondAndClose(socket, lines))
      .catch(() => socket.destroy());
  }

  async #serve(socket: Socket): Promise<readonly string[]> {
    if (this.#sockets.size > connectionsMax) return ['rejected: too many connections; try again'];
    // The account is known only while the sender holds its socket.
    const ownerError = findOwnerError(this.#options.credentials, socket);
    const receivedDocument = await this.#receive(socket);
    if (typeof receivedDocument === 'string') return [`rejected: ${receivedDocument}`];
    const submission = await this.#authenticate(socket, receivedDocument.text);
    if (typeof submission === 'string') return [`rejected: ${submission}`];
    const { document, userToken } = submission;
    if (ownerError !== undefined && userToken === undefined) return [`rejected: ${ownerError}`];
    const senderAddress = socket.remoteAddress ?? 'an unknown address';
    return this.#options.handle(document, {
      by: senderAddress,
      userToken,
      wentIdle: receivedDocument.wentIdle,
    });
  }

  /** Verifies and strips the token line before anything is parsed, or returns why it is refused. */
  async #authenticate(socket: Socket, text: Uint8Array): Promise<Submission | string> {
    const { host, token: sharedToken, credentials, authorize } = this.#options;
    const isConfidential = socket instanceof TLSSocket || isLocal(socket);
    const { mode } = credentials.current;
    const submission = splitTokenLine(text, { mode, host, sharedToken, isConfidential });
    if (typeof submission === 'string' || submission.userToken === undefined) return submission;
    try {
      await authorize(submission.userToken);
      return submission;
    } catch (error) {
      if (error instanceof ClusterError) return error.message;
      throw error;
    }
  }

  /** Resolves to the document, or to the reason for rejecting it. */
  #receive(socket: Socket): Promise<ReceivedDocument | string> {
    const { receiveTimeoutMs: timeoutMs = receiveTimeoutMs, isComplete } = this.#options;
    const documentBuffer = new DocumentBuffer();
    let idleTimer: NodeJS.Timeout | undefined;
    return new Promise(resolve => {
      const finish = (result: ReceivedDocument | string): void => {
        clearTimeout(idleTimer);
        clearTimeout(deadlineTimer);
        socket.off('data', onData);
        resolve(result);
      };
      const onIdle = async (): Promise<void> => {
        const { bytes, text } = documentBuffer;
        const submission = await this.#authenticate(socket, text);
        await scheduler.admit('Compose');
        if (documentBuffer.bytes !== bytes) return;
        if (typeof submission === 'string') {
          if (text.includes('\n')) finish(submission);
        } else if (isComplete(submission.document)) finish({ text, wentIdle: true });
      };
      const onData = (chunk: Buffer): void => {
        documentBuffer.add(chunk);
        clearTimeout(idleTimer);
        if (documentBuffer.isTooLong) finish('the document is longer than 1 MiB');
        else if (documentBuffer.hasEnded) finish({ text: documentBuffer.text, wentIdle: false });
        else idleTimer = setTimeout(() => onIdle().catch(() => socket.destroy()), idleTimeoutMs);
      };
      const deadlineTimer = setTimeout(
        () =>
          finish(
            `timed out after ${timeoutMs / 1000} s; end the document with EOF or a "..." line`,
          ),
        timeoutMs,
      );
      socket.on('data', onData);
      socket.once('end', () => finish({ text: documentBuffer.text, wentIdle: false }));
      socket.once('close', () => finish('the client disconnected'));
    });
  }
}

const isLocal = ({ remoteAddress = '' }: Socket): boolean => isLoopback(remoteAddress);

function respondAndClose(socket: Socket, lines: readonly string[]): void {
  // Discard further input. Closing with unread data resets the connection and loses the response.
  socket.resume();
  socket.end(`${lines.join('\n')}\n`);
  const timer = setTimeout(() => socket.destroy(), closeLingerMs);
  socket.once('close', () => clearTimeout(timer));
}
