import { createServer, type Server, type Socket } from 'node:net';
import { setTimeout as wait } from 'node:timers/promises';
import type { Endpoint } from '../../common/addresses.ts';
import { openWay, type Target } from './dial.ts';
import { joinSockets } from './pipe-sockets.ts';

const connectionsMax = 2000;
/** So long somebody who has connected waits for an instance that takes the connection. */
const patienceMs = 5000;
const lookAgainMs = 50;

/** Takes connections at one port, and passes each on to an instance that is well. */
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

  /** Tries to get the port, unless it has it. */
  listen(): void {
    if (this.#server !== undefined) return;
    const server = createServer({ allowHalfOpen: true, pauseOnConnect: true }, socket => {
      socket.on('error', () => undefined);
      this.#serve(socket).catch(() => socket.destroy());
    });
    server.maxConnections = connectionsMax;
    // Somebody else has it: it is tried again.
    server.on('error', () => {
      if (!server.listening) this.#server = undefined;
    });
    // It may have been closed before it had the port.
    server.once('listening', () => {
      if (this.#server !== server) server.close();
    });
    this.#server = server.listen(this.#place);
  }

  /** New connections go there from now on; those that are there stay where they are. */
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
      // The one that listened a moment ago may have gone, and we hear of the next one soon.
      await wait(lookAgainMs);
    }
    inbound.resetAndDestroy();
  }

  /** Each has its turn; one that takes no connection is passed over. */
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
