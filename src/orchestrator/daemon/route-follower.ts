import type { ClusterClient } from '../../client/cluster-client.ts';
import type { Read, ReadDemand } from '../../client/read/query.ts';
import type { PublishedPorts } from '../proxy/published-ports.ts';

const lookEveryMs = 500;
/** Retry delay for when the local server has not yet applied an announced change. */
const behindMs = 10;
const ownTimeoutMs = 500;
const anyTimeoutMs = 2000;
/** How long to bypass the local server after a failed query. */
const avoidMs = 5000;

/** Keeps the targets of the published ports in sync with the replicated routing table. */
export class RouteFollower {
  readonly #client: ClusterClient;
  readonly #node: string;
  readonly #ports: PublishedPorts;
  #isLooking = false;
  /** The highest change counter passed to `wake`. */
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

  /** Refreshes the routes until they reflect the given change counter. */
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
        // Skip a node without an agent endpoint: dialled locally, its address would reach an
        // unrelated process.
        return door === undefined ? [] : { address, door };
      }),
    }));
    this.#ports.follow(passages);
  }

  /** Queries the local server, or any other if it is down, so that the proxy keeps working. */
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
