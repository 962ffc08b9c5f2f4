import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { isSameSecret } from '../../common/platform/constant-time-equal.ts';
import { PiecedText } from './document-buffer.ts';

export type DeploymentDoorOptions = {
  readonly host: string;
  /** The first port to try. If it is in use, the following ports are tried. */
  readonly port: number;
  /** If set, each document must start with the line `token …`. Unset only on loopback. */
  readonly token: string | undefined;
  /** Returns whether the document appears to be complete. */
  readonly isWhole: (text: Uint8Array) => boolean;
  /** Deploys the document and returns human-readable response lines. Must not reject. */
  readonly answer: (text: Uint8Array, sender: DocumentSender) => Promise<readonly string[]>;
  /** Overrides the time allowed for receiving a document, for tests. */
  readonly arrivesWithinMs?: number;
};

export type DocumentSender = {
  readonly by: string;
  /** True if the end of the document was inferred from the client going idle. */
  readonly isSilent: boolean;
};

const portsTried = 100;
const connectionsMax = 100;
const arrivesWithinMs = 10_000;
/** A truncated YAML file is often valid, so wait this long before assuming that it is complete. */
const silenceMs = 1000;
/** How long the client has to read the response before it is disconnected. */
const lingerMs = 2000;
const lineMaxBytes = 1000;

type Received = Pick<DocumentSender, 'isSilent'> & { readonly text: Uint8Array };

/** Accepts deployments over plain TCP: `nc 127.0.0.1 9093 < app.yaml`. */
export class DeploymentDoor {
  readonly #options: DeploymentDoorOptions;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  #turn: Promise<unknown> = Promise.resolve();

  private constructor(options: DeploymentDoorOptions) {
    this.#options = options;
    // Most clients half-close the connection and then wait for the response.
    this.#server = createServer({ allowHalfOpen: true }, socket => this.#take(socket));
    this.#server.maxConnections = 2 * connectionsMax;
  }

  /** Listens on the first free port. Rejects if there is none. */
  static async open(options: DeploymentDoorOptions): Promise<DeploymentDoor> {
    const door = new DeploymentDoor(options);
    const lastPort = options.port + portsTried - 1;
    for (let port = options.port; !(await door.#listens(port, port === lastPort)); port += 1);
    return door;
  }

  get port(): number {
    const address = this.#server.address();
    return typeof address === 'object' && address !== null ? address.port : 0;
  }

  close(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  async #listens(port: number, isLast: boolean): Promise<boolean> {
    this.#server.listen(port, this.#options.host);
    try {
      await once(this.#server, 'listening');
      return true;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE' || isLast) throw error;
      return false;
    }
  }

  #take(socket: Socket): void {
    this.#sockets.add(socket);
    socket.on('close', () => this.#sockets.delete(socket));
    // A disconnected client needs no response.
    socket.on('error', () => socket.destroy());
    this.#serve(socket)
      .then(lines => end(socket, lines))
      .catch(() => socket.destroy());
  }

  async #serve(socket: Socket): Promise<readonly string[]> {
    if (this.#sockets.size > connectionsMax) return ['rejected: too many connections; try again'];
    const received = await this.#receive(socket);
    if (typeof received === 'string') return [`rejected: ${received}`];
    const document = this.#admitted(received.text);
    if (document === undefined)
      return ['rejected: the first line must be "token …" with a valid token'];
    await this.#ownTurn();
    const { isSilent } = received;
    return this.#options.answer(document, { by: socket.remoteAddress ?? 'somebody', isSilent });
  }

  /** Verifies and strips the token line. Returns undefined if the token is missing or wrong. */
  #admitted(text: Uint8Array): Uint8Array | undefined {
    const { token } = this.#options;
    if (token === undefined) return text;
    const [line = ''] = Buffer.from(text.subarray(0, lineMaxBytes)).toString().split('\n');
    const isRight = isSameSecret(line.trimEnd(), `token ${token}`);
    return isRight ? text.subarray(Buffer.byteLength(line) + 1) : undefined;
  }

  /** Lets one document be parsed per event-loop iteration, because parsing a large one is slow. */
  #ownTurn(): Promise<unknown> {
    this.#turn = this.#turn.then(() => nextTurn());
    return this.#turn;
  }

  /** Resolves to the document, or to the reason for rejecting it. */
  #receive(socket: Socket): Promise<Received | string> {
    const { arrivesWithinMs: withinMs = arrivesWithinMs, isWhole } = this.#options;
    const received = new PiecedText();
    let silence: NodeJS.Timeout | undefined;
    return new Promise(resolve => {
      const finish = (what: Received | string): void => {
        clearTimeout(silence);
        clearTimeout(patience);
        socket.off('data', onData);
        resolve(what);
      };
      const onSilence = async (): Promise<void> => {
        const { bytes } = received;
        await this.#ownTurn();
        const document = this.#admitted(received.text) ?? new Uint8Array();
        if (received.bytes !== bytes || !isWhole(document)) return;
        finish({ text: received.text, isSilent: true });
      };
      const onData = (piece: Buffer): void => {
        received.add(piece);
        clearTimeout(silence);
        if (received.isTooLong) finish('the document is longer than 1 MiB');
        else if (received.hasEnded) finish({ text: received.text, isSilent: false });
        else silence = setTimeout(() => onSilence().catch(() => socket.destroy()), silenceMs);
      };
      const patience = setTimeout(
        () =>
          finish(`timed out after ${withinMs / 1000} s; end the document with EOF or a "..." line`),
        withinMs,
      );
      socket.on('data', onData);
      socket.once('end', () => finish({ text: received.text, isSilent: false }));
      socket.once('close', () => finish('the client disconnected'));
    });
  }
}

function end(socket: Socket, lines: readonly string[]): void {
  // Discard further input. Closing with unread data resets the connection and loses the response.
  socket.resume();
  socket.end(`${lines.join('\n')}\n`);
  const timer = setTimeout(() => socket.destroy(), lingerMs);
  socket.once('close', () => clearTimeout(timer));
}
