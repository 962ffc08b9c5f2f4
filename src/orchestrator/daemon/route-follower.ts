import type { ClusterClient } from '../../client/cluster-client.ts';
import type { Read, ReadDemand } from '../../client/read/query.ts';
import type { PublishedPorts } from '../proxy/published-ports.ts';

const lookEveryMs = 500;
/** Its own server has heard of a change a moment later than the one that told of it. */
const behindMs = 10;
const ownTimeoutMs = 500;
const anyTimeoutMs = 2000;
/** Whoever does not answer is left alone for so long. */
const avoidMs = 5000;

/** Leads published ports to where the log says that services are. */
export class RouteFollower {
  readonly #client: ClusterClient;
  readonly #node: string;
  readonly #ports: PublishedPorts;
  #isLooking = false;
  /** So many changes there are, as far as anybody has told. */
  #told = 0;
  #followed = -1;
  #seenIndex = 0;
  #asksOwnFromMs = 0;
  readonly #timer: NodeJS.Timeout;

  constructor(client: ClusterClient, node: string, ports: PublishedPorts) {
    this.#client = client;
    this.#node = node;
    this.#ports = ports;
    this.#timer = setInterval(() => this.#look(), lookEveryMs);
  }

  /** There have been so many changes. */
  wake(changes: number): void {
    this.#told = Math.max(this.#told, changes);
    this.#look();
  }

  close(): void {
    clearInterval(this.#timer);
  }

  #look(): void {
    if (this.#isLooking) return;
    this.#isLooking = true;
    this.#follow()
      .catch(() => undefined)
      .finally(() => {
        this.#isLooking = false;
        if (this.#followed < this.#told) setTimeout(() => this.#look(), behindMs);
      });
  }

  async #follow(): Promise<void> {
    const { answer, view } = await this.#ask();
    this.#seenIndex = Math.max(this.#seenIndex, view.appliedIndex);
    this.#followed = answer.changes;
    const doors = new Map(answer.doors.map(({ node, door }) => [node, door]));
    const passages = answer.routes.map(({ published: { host, port }, targets }) => ({
      place: { host, port },
      targets: targets.flatMap(({ node, address }) => {
        if (node === this.#node) return { address, door: undefined };
        const door = doors.get(node);
        // Without one, the address would be that of somebody else on this machine.
        return door === undefined ? [] : { address, door };
      }),
    }));
    this.#ports.follow(passages);
  }

  /** Its own server, or any other one when that is gone: connections are to arrive all the same. */
  async #ask(): Promise<Read<'services.routes'>> {
    const demand: ReadDemand = { consistency: 'local', minIndex: this.#seenIndex };
    if (performance.now() >= this.#asksOwnFromMs) {
      try {
        const own = { ...demand, server: this.#node };
        return await this.#client.query('services.routes', {}, own, ownTimeoutMs);
      } catch {
        this.#asksOwnFromMs = performance.now() + avoidMs;
      }
    }
    return this.#client.query('services.routes', {}, demand, anyTimeoutMs);
  }
}
