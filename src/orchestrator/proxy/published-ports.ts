import { type Endpoint, encodeAddress } from '../../common/addresses.ts';
import type { ProxyTarget } from './dial.ts';
import { PublishedPort } from './published-port.ts';

/** A published listen address and the instances that serve it. */
export type PortRoute = { readonly place: Endpoint; readonly targets: readonly ProxyTarget[] };

const bindRetryMs = 200;

/**
 * The published ports of this node. When several nodes share a machine, one binds each port and the
 * others keep retrying, so that they take over if it dies.
 */
export class PublishedPorts {
  readonly #mayListen: (endpoint: Endpoint) => boolean;
  readonly #ports = new Map<string, { readonly place: Endpoint; readonly port: PublishedPort }>();
  readonly #retryTimer: NodeJS.Timeout;

  constructor(mayListen: (endpoint: Endpoint) => boolean) {
    this.#mayListen = mayListen;
    this.#retryTimer = setInterval(() => this.#listen(), bindRetryMs);
  }

  get listensOn(): number[] {
    const listeningPorts = [...this.#ports.values()].filter(({ port }) => port.isListening);
    return listeningPorts.map(({ place: endpoint }) => endpoint.port);
  }

  /** Replaces the set of published ports. */
  setRoutes(routes: readonly PortRoute[]): void {
    const allowedRoutes = routes.filter(({ place: endpoint }) => this.#mayListen(endpoint));
    const desiredRoutes = new Map(allowedRoutes.map(route => [encodeAddress(route.place), route]));
    for (const [address, { port }] of this.#ports) {
      if (desiredRoutes.has(address)) continue;
      port.close();
      this.#ports.delete(address);
    }
    for (const [address, { place: endpoint, targets }] of desiredRoutes) {
      const entry = this.#ports.get(address) ?? {
        place: endpoint,
        port: new PublishedPort(endpoint),
      };
      entry.port.setTargets(targets);
      this.#ports.set(address, entry);
    }
    this.#listen();
  }

  close(): void {
    clearInterval(this.#retryTimer);
    this.setRoutes([]);
  }

  #listen(): void {
    for (const { port } of this.#ports.values()) port.listen();
  }
}
