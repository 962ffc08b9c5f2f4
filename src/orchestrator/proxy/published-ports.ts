import { addressText, type Endpoint } from '../../common/addresses.ts';
import type { Target } from './dial.ts';
import { PublishedPort } from './published-port.ts';

/** A published listen address and the instances that serve it. */
export type Passage = { readonly place: Endpoint; readonly targets: readonly Target[] };

const retryMs = 200;

/**
 * The published ports of this node. When several nodes share a machine, one binds each port and the
 * others keep retrying, so that they take over if it dies.
 */
export class PublishedPorts {
  readonly #mayListen: (place: Endpoint) => boolean;
  readonly #ports = new Map<string, { readonly place: Endpoint; readonly port: PublishedPort }>();
  readonly #retrying: NodeJS.Timeout;

  constructor(mayListen: (place: Endpoint) => boolean) {
    this.#mayListen = mayListen;
    this.#retrying = setInterval(() => this.#listen(), retryMs);
  }

  get listensOn(): number[] {
    const open = [...this.#ports.values()].filter(({ port }) => port.isListening);
    return open.map(({ place }) => place.port);
  }

  /** Replaces the set of published ports. */
  follow(passages: readonly Passage[]): void {
    const allowed = passages.filter(({ place }) => this.#mayListen(place));
    const wanted = new Map(allowed.map(passage => [addressText(passage.place), passage]));
    for (const [address, { port }] of this.#ports) {
      if (wanted.has(address)) continue;
      port.close();
      this.#ports.delete(address);
    }
    for (const [address, { place, targets }] of wanted) {
      const known = this.#ports.get(address) ?? { place, port: new PublishedPort(place) };
      known.port.lead(targets);
      this.#ports.set(address, known);
    }
    this.#listen();
  }

  close(): void {
    clearInterval(this.#retrying);
    this.follow([]);
  }

  #listen(): void {
    for (const { port } of this.#ports.values()) port.listen();
  }
}
