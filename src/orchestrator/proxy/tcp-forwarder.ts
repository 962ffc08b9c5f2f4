import { createServer, type Server, type Socket } from 'node:net';
import { setTimeout as wait } from 'node:timers/promises';
import type { Endpoint } from '../../common/addresses.ts';
import { pipeSockets } from './pipe-sockets.ts';
import { RoundRobin } from './round-robin.ts';

const connectionsMax = 2000;
/** How long an inbound connection waits for an instance to accept it. */
const connectTimeoutMs = 5000;
const retryDelayMs = 50;

/** Listens on one TCP port and forwards each connection to an instance. */
export class TcpForwarder<Target extends { readonly address: string }> {
  readonly #listenAddress: Endpoint;
  readonly #targets: RoundRobin<Target, Socket>;
  #server: Server | undefined;

  constructor(listenAddress: Endpoint, dial: (target: Target) => Promise<Socket>) {
    this.#targets = new RoundRobin(dial);
    this.#listenAddress = listenAddress;
  }

  get isListening(): boolean {
    return this.#server?.listening === true;
  }

  get listener(): Server | undefined {
    return this.isListening ? this.#server : undefined;
  }

  /** Tries to bind the port, unless it is already bound. `takeSocket` may supply a bound socket. */
  listen(takeSocket?: () => number | undefined): void {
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
    const fd = takeSocket?.();
    this.#server = server.listen(fd === undefined ? this.#listenAddress : { fd });
  }

  /** Sets the targets for new connections. Existing connections are unaffected. */
  setTargets(targets: readonly Target[]): void {
    this.#targets.targets = targets;
  }

  close(): void {
    this.#server?.close();
    this.#server = undefined;
  }

  async #serve(inboundSocket: Socket): Promise<void> {
    const deadlineMs = performance.now() + connectTimeoutMs;
    while (!inboundSocket.destroyed && performance.now() < deadlineMs) {
      const outbound = await this.#targets.dialAny();
      if (outbound !== undefined) {
        pipeSockets(inboundSocket, outbound.stream);
        return;
      }
      // The targets may be stale, so wait briefly for a route update.
      await wait(retryDelayMs);
    }
    inboundSocket.resetAndDestroy();
  }
}
