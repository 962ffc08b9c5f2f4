import { once } from 'node:events';
import { createServer } from 'node:net';
import { loopbackHost } from '../../../common/network.ts';

/**
 * Reserves ports for this agent's services. The OS may hand out a port again until something
 * listens on it, and one service would then receive the traffic of two.
 */
export class ServicePorts {
  readonly #reservedPorts = new Set<number>();
  readonly #pickPort: () => Promise<number>;

  constructor(pickPort: () => Promise<number> = findFreePort) {
    this.#pickPort = pickPort;
  }

  /** Reserves `count` distinct ports. Call `holdUntil` to release them later. */
  async reserve(count: number): Promise<readonly number[]> {
    for (;;) {
      const ports = await Promise.all(Array.from({ length: count }, () => this.#pickPort()));
      const areAllUnreserved =
        new Set([...this.#reservedPorts, ...ports]).size === this.#reservedPorts.size + count;
      if (!areAllUnreserved) continue;
      for (const port of ports) this.#reservedPorts.add(port);
      return ports;
    }
  }

  /** Keeps the ports reserved until `ended` settles. */
  holdUntil(ports: readonly number[], ended: Promise<unknown>): void {
    for (const port of ports) this.#reservedPorts.add(port);
    const release = (): void => {
      for (const port of ports) this.#reservedPorts.delete(port);
    };
    ended.then(release, release);
  }
}

/** Asks the OS for an unused port. */
async function findFreePort(): Promise<number> {
  const server = createServer().listen(0, loopbackHost);
  await once(server, 'listening');
  const address = server.address();
  server.close();
  await once(server, 'close');
  if (address === null || typeof address === 'string')
    throw new Error(`the operating system assigned no TCP port on ${loopbackHost}`);
  return address.port;
}
