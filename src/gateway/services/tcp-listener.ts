import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { isSameSecret } from '../../common/platform/constant-time-equal.ts';
import { PiecedText } from './document-buffer.ts';

export type DeploymentDoorOptions = {
  readonly host: string;
  /** The first one that is tried; other servers of the machine may have it. */
  readonly port: number;
  /** Every document begins with a line `token …`; undefined: only this machine reaches us. */
  readonly token: string | undefined;
  /** Whether nothing is missing at the end, as far as can be seen. */
  readonly isWhole: (text: Uint8Array) => boolean;
  /** What becomes of the document, in lines for people; never rejects. */
  readonly answer: (text: Uint8Array, sender: DocumentSender) => Promise<readonly string[]>;
  /** A document and its answer take no longer; for tests. */
  readonly arrivesWithinMs?: number;
};

export type DocumentSender = {
  readonly by: string;
  /** Nobody has said that this is all: more did not come for a while. */
  readonly isSilent: boolean;
};

const portsTried = 100;
const connectionsMax = 100;
const arrivesWithinMs = 10_000;
/** Most beginnings of a file could be all of it: so whoever is slow is given time. */
const silenceMs = 1000;
/** Whoever does not read the answer by then never will. */
const lingerMs = 2000;
const lineMaxBytes = 1000;

type Received = Pick<DocumentSender, 'isSilent'> & { readonly text: Uint8Array };

/** Takes deployments over plain TCP: `nc 127.0.0.1 9093 < app.yaml`. */
export class DeploymentDoor {
  readonly #options: DeploymentDoorOptions;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  #turn: Promise<unknown> = Promise.resolve();

  private constructor(options: DeploymentDoorOptions) {
    this.#options = options;
    // Most clients end their half of the connection, and wait.
    this.#server = createServer({ allowHalfOpen: true }, socket => this.#take(socket));
    this.#server.maxConnections = 2 * connectionsMax;
  }

  /** Rejects when no port can be had. */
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
    // Whoever hangs up wants no answer.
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
    if (document === undefined) return ['rejected: it has to begin with a line "token …"'];
    await this.#ownTurn();
    const { isSilent } = received;
    return this.#options.answer(document, { by: socket.remoteAddress ?? 'somebody', isSilent });
  }

  /** Without the line that lets it in; undefined: that is missing, or wrong. */
  #admitted(text: Uint8Array): Uint8Array | undefined {
    const { token } = this.#options;
    if (token === undefined) return text;
    const [line = ''] = Buffer.from(text.subarray(0, lineMaxBytes)).toString().split('\n');
    const isRight = isSameSecret(line.trimEnd(), `token ${token}`);
    return isRight ? text.subarray(Buffer.byteLength(line) + 1) : undefined;
  }

  /** To read a long document takes a while: others go on between two of them. */
  #ownTurn(): Promise<unknown> {
    this.#turn = this.#turn.then(() => nextTurn());
    return this.#turn;
  }

  /** The document, or why there is none. */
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
          finish(`no end came within ${withinMs / 1000} s; close your half, or send a line ...`),
        withinMs,
      );
      socket.on('data', onData);
      socket.once('end', () => finish({ text: received.text, isSilent: false }));
      socket.once('close', () => finish('nobody waits for it'));
    });
  }
}

function end(socket: Socket, lines: readonly string[]): void {
  // What still comes is not kept: a connection that ends on it would lose the answer.
  socket.resume();
  socket.end(`${lines.join('\n')}\n`);
  const timer = setTimeout(() => socket.destroy(), lingerMs);
  socket.once('close', () => clearTimeout(timer));
}
