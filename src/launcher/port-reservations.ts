import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type Server } from 'node:net';
import { StartupError } from '../common/errors/startup-error.ts';
import { checkPort } from '../transport/grpc/check-port.ts';

const host = '127.0.0.1';

/** An inclusive range of ports that starts with an even one. */
export type PortRange = { readonly firstPort: number; readonly lastPort: number };

/** Below the ephemeral ports, which an outgoing connection can take at any time. */
const defaultRange: PortRange = { firstPort: 10_100, lastPort: 11_999 };

/**
 * Reserves loopback ports among concurrent local clusters. Probing is not enough: a port looks free
 * until its server has started, and again while it restarts. A listener on an even port is
 * therefore the lock for the next odd port, and the system releases it if this process dies.
 */
export class PortReservations {
  readonly #locks: Server[] = [];
  readonly #range: PortRange;

  constructor(range = defaultRange) {
    this.#range = range;
  }

  /** Returns a free port. Throws a StartupError if the range is exhausted. */
  async reserve(): Promise<number> {
    const { firstPort, lastPort } = this.#range;
    const pairCount = Math.floor((lastPort - firstPort + 1) / 2);
    // A random start rarely picks a port that was just released, which old clients may still call.
    const firstPair = randomInt(pairCount);
    for (let tried = 0; tried < pairCount; tried += 1) {
      const port = firstPort + 2 * ((firstPair + tried) % pairCount) + 1;
      const lock = await tryListen(port - 1);
      if (lock === undefined) continue;
      if ((await checkPort({ host, port })) === undefined) {
        this.#locks.push(lock);
        return port;
      }
      lock.close();
    }
    throw new StartupError(
      `no port from ${firstPort} to ${lastPort} is free on ${host}; run fewer clusters at once`,
    );
  }

  close(): void {
    for (const lock of this.#locks.splice(0)) lock.close();
  }
}

async function tryListen(port: number): Promise<Server | undefined> {
  const server = createServer(socket => socket.destroy()).unref();
  try {
    await once(server.listen(port, host), 'listening');
    return server;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') return undefined;
    throw error;
  }
}
