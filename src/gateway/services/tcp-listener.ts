import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { isSameSecret } from '../../common/platform/constant-time-equal.ts';
import { DocumentBuffer } from './document-buffer.ts';

export type DeploymentListenerOptions = {
  readonly host: string;
  /** The first port to try. If it is in use, the following ports are tried. */
  readonly port: number;
  /** If set, each document must start with the line `token …`. Unset only on loopback. */
  readonly token: string | undefined;
  /** Returns whether the document appears to be complete. */
  readonly isComplete: (text: Uint8Array) => boolean;
  /** Deploys the document and returns human-readable response lines. Must not reject. */
  readonly handle: (text: Uint8Array, sender: DocumentSender) => Promise<readonly string[]>;
  /** Overrides the time allowed for receiving a document, for tests. */
  readonly receiveTimeoutMs?: number;
};

export type DocumentSender = {
  readonly by: string;
  /** True if the end of the document was inferred from the client going idle. */
  readonly wentIdle: boolean;
};

const portAttemptsMax = 100;
const connectionsMax = 100;
const receiveTimeoutMs = 10_000;
/** A truncated YAML file is often valid, so wait this long before assuming that it is complete. */
const idleTimeoutMs = 1000;
/** How long the client has to read the response before it is disconnected. */
const lingerMs = 2000;
const lineMaxBytes = 1000;

type Received = Pick<DocumentSender, 'wentIdle'> & { readonly text: Uint8Array };

/** Accepts deployments over plain TCP: `nc 127.0.0.1 9093 < app.yaml`. */
export class DeploymentListener {
  readonly #options: DeploymentListenerOptions;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  #parseQueue: Promise<unknown> = Promise.resolve();

  private constructor(options: DeploymentListenerOptions) {
    this.#options = options;
    // Most clients half-close the connection and then wait for the response.
    this.#server = createServer({ allowHalfOpen: true }, socket => this.#accept(socket));
    this.#server.maxConnections = 2 * connectionsMax;
  }

  /** Listens on the first free port. Rejects if there is none. */
  static async open(options: DeploymentListenerOptions): Promise<DeploymentListener> {
    const listener = new DeploymentListener(options);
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
    const received = await this.#receive(socket);
    if (typeof received === 'string') return [`rejected: ${received}`];
    const document = this.#authenticate(received.text);
    if (document === undefined)
      return ['rejected: the first line must be "token …" with a valid token'];
    await this.#waitToParse();
    const { wentIdle } = received;
    return this.#options.handle(document, { by: socket.remoteAddress ?? 'somebody', wentIdle });
  }

  /** Verifies and strips the token line. Returns undefined if the token is missing or wrong. */
  #authenticate(text: Uint8Array): Uint8Array | undefined {
    const { token } = this.#options;
    if (token === undefined) return text;
    const [line = ''] = Buffer.from(text.subarray(0, lineMaxBytes)).toString().split('\n');
    const isValid = isSameSecret(line.trimEnd(), `token ${token}`);
    return isValid ? text.subarray(Buffer.byteLength(line) + 1) : undefined;
  }

  /** Lets one document be parsed per event-loop iteration, because parsing a large one is slow. */
  #waitToParse(): Promise<unknown> {
    this.#parseQueue = this.#parseQueue.then(() => nextTurn());
    return this.#parseQueue;
  }

  /** Resolves to the document, or to the reason for rejecting it. */
  #receive(socket: Socket): Promise<Received | string> {
    const { receiveTimeoutMs: timeoutMs = receiveTimeoutMs, isComplete } = this.#options;
    const received = new DocumentBuffer();
    let idleTimer: NodeJS.Timeout | undefined;
    return new Promise(resolve => {
      const finish = (result: Received | string): void => {
        clearTimeout(idleTimer);
        clearTimeout(deadlineTimer);
        socket.off('data', onData);
        resolve(result);
      };
      const onIdle = async (): Promise<void> => {
        const { bytes } = received;
        await this.#waitToParse();
        const document = this.#authenticate(received.text) ?? new Uint8Array();
        if (received.bytes !== bytes || !isComplete(document)) return;
        finish({ text: received.text, wentIdle: true });
      };
      const onData = (chunk: Buffer): void => {
        received.add(chunk);
        clearTimeout(idleTimer);
        if (received.isTooLong) finish('the document is longer than 1 MiB');
        else if (received.hasEnded) finish({ text: received.text, wentIdle: false });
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
      socket.once('end', () => finish({ text: received.text, wentIdle: false }));
      socket.once('close', () => finish('the client disconnected'));
    });
  }
}

function respondAndClose(socket: Socket, lines: readonly string[]): void {
  // Discard further input. Closing with unread data resets the connection and loses the response.
  socket.resume();
  socket.end(`${lines.join('\n')}\n`);
  const timer = setTimeout(() => socket.destroy(), lingerMs);
  socket.once('close', () => clearTimeout(timer));
}
