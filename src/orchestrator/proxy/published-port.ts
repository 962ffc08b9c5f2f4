import { createServer, type Server, type Socket } from 'node:net';
import { setTimeout as wait } from 'node:timers/promises';
import type { Endpoint } from '../../common/addresses.ts';
import { describeTlsError } from '../../security/tls-errors.ts';
import { dial, type ProxyTarget } from './dial.ts';
import { pipeSockets } from './pipe-sockets.ts';

const connectionsMax = 2000;
/** How long an inbound connection waits for an instance to accept it. */
const connectTimeoutMs = 5000;
const retryDelayMs = 50;
const warningIntervalMs = 60_000;

/** Listens on one published port and proxies each connection to a healthy instance. */
export class PublishedPort {
  readonly #listenAddress: Endpoint;
  #targets: readonly ProxyTarget[] = [];
  #nextTargetIndex = 0;
  #nextWarningAtMs = 0;
  #server: Server | undefined;

  constructor(listenAddress: Endpoint) {
    this.#listenAddress = listenAddress;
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
    this.#server = server.listen(this.#listenAddress);
  }

  /** Sets the targets for new connections. Existing connections are unaffected. */
  setTargets(targets: readonly ProxyTarget[]): void {
    this.#targets = targets;
  }

  close(): void {
    this.#server?.close();
    this.#server = undefined;
  }

  async #serve(inboundSocket: Socket): Promise<void> {
    const deadlineMs = performance.now() + connectTimeoutMs;
    while (!inboundSocket.destroyed && performance.now() < deadlineMs) {
      const outboundSocket = await this.#dialAny();
      if (outboundSocket !== undefined) {
        pipeSockets(inboundSocket, outboundSocket);
        return;
      }
      // The targets may be stale, so wait briefly for a route update.
      await wait(retryDelayMs);
    }
    inboundSocket.resetAndDestroy();
  }

  /** Connects to the targets in round-robin order, skipping those that fail. */
  async #dialAny(): Promise<Socket | undefined> {
    const targets = this.#targets;
    const firstTargetIndex = this.#nextTargetIndex;
    this.#nextTargetIndex += 1;
    for (let index = 0; index < targets.length; index += 1) {
      const target = targets[(firstTargetIndex + index) % targets.length];
      const socket =
        target && (await dial(target).catch(error => this.#warnAboutTlsError(target, error)));
      if (socket !== undefined) return socket;
    }
    return undefined;
  }

  /**
   * Logs certificate problems, which an operator must fix. Other connection failures are normal
   * while instances move between nodes.
   */
  #warnAboutTlsError({ door: agent }: ProxyTarget, error: unknown): undefined {
    const reason = describeTlsError(error);
    if (reason === undefined || performance.now() < this.#nextWarningAtMs) return;
    this.#nextWarningAtMs = performance.now() + warningIntervalMs;
    process.stderr.write(
      `port ${this.#listenAddress.port} cannot reach ${agent?.node}: ${reason}\n`,
    );
  }
}
