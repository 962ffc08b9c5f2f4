import { createServer, type Server, type Socket } from 'node:net';
import { setTimeout as wait } from 'node:timers/promises';
import type { Endpoint } from '../../common/addresses.ts';
import { openWay, type Target } from './dial.ts';
import { joinSockets } from './pipe-sockets.ts';

const connectionsMax = 2000;
/** How long an inbound connection waits for an instance to accept it. */
const patienceMs = 5000;
const lookAgainMs = 50;

/** Listens on one published port and proxies each connection to a healthy instance. */
export class PublishedPort {
  readonly #place: Endpoint;
  #targets: readonly Target[] = [];
  #turn = 0;
  #server: Server | undefined;

  constructor(place: Endpoint) {
    this.#place = place;
  }

  get isListening(): boolean {
    return this.#server?.listening === true;
  }

  /** Tries to bind the port, unless it is already bound. */
  listen(): void {
    if (this.#server !== undefined) return;
    const server = createServer({ allowHalfOpen: true, pauseOnConnect: true }, socket => {
      socket.on('error', () => undefined);
      this.#serve(socket).catch(() => socket.destroy());
    });
    server.maxConnections = connectionsMax;
    // The port is probably in use. Reset, so that the next `listen` call tries again.
    server.on('error', () => {
      if (!server.listening) this.#server = undefined;
    });
    // `close` may have been called while the bind was in progress.
    server.once('listening', () => {
      if (this.#server !== server) server.close();
    });
    this.#server = server.listen(this.#place);
  }

  /** Sets the targets for new connections. Existing connections are unaffected. */
  lead(targets: readonly Target[]): void {
    this.#targets = targets;
  }

  close(): void {
    this.#server?.close();
    this.#server = undefined;
  }

  async #serve(inbound: Socket): Promise<void> {
    const endsAtMs = performance.now() + patienceMs;
    while (!inbound.destroyed && performance.now() < endsAtMs) {
      const outbound = await this.#openAny();
      if (outbound !== undefined) {
        joinSockets(inbound, outbound);
        return;
      }
      // The targets may be stale, so wait briefly for a route update.
      await wait(lookAgainMs);
    }
    inbound.resetAndDestroy();
  }

  /** Connects to the targets in round-robin order, skipping those that fail. */
  async #openAny(): Promise<Socket | undefined> {
    const targets = this.#targets;
    const first = this.#turn;
    this.#turn += 1;
    for (let place = 0; place < targets.length; place += 1) {
      const target = targets[(first + place) % targets.length];
      const socket = target && (await openWay(target).catch(() => undefined));
      if (socket !== undefined) return socket;
    }
    return undefined;
  }
}
