import { once } from 'node:events';
import { createServer } from 'node:net';

export const host = '127.0.0.1';

/**
 * Where services of this agent listen, or soon will: the system gives a port out again as long as
 * nobody listens there, and whoever comes first would be taken for both.
 */
export class ServicePorts {
  readonly #taken = new Set<number>();
  readonly #draw: () => Promise<number>;

  constructor(draw: () => Promise<number> = freePort) {
    this.#draw = draw;
  }

  /** All or none of them; `keep` says for how long. */
  async take(count: number): Promise<readonly number[]> {
    for (;;) {
      const ports = await Promise.all(Array.from({ length: count }, () => this.#draw()));
      const isNew = new Set([...this.#taken, ...ports]).size === this.#taken.size + count;
      if (!isNew) continue;
      for (const port of ports) this.#taken.add(port);
      return ports;
    }
  }

  /** Nobody else gets them before that has ended. */
  keep(ports: readonly number[], ended: Promise<unknown>): void {
    for (const port of ports) this.#taken.add(port);
    const giveBack = (): void => {
      for (const port of ports) this.#taken.delete(port);
    };
    ended.then(giveBack, giveBack);
  }
}

/** One that the system chooses. */
async function freePort(): Promise<number> {
  const server = createServer().listen(0, host);
  await once(server, 'listening');
  const address = server.address();
  server.close();
  await once(server, 'close');
  if (address === null || typeof address === 'string') throw new Error('no port is free');
  return address.port;
}
