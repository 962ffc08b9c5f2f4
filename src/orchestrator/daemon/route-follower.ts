import type { ClusterClient } from '../../client/cluster-client.ts';
import type { Read, ReadOptions } from '../../client/read/query.ts';
import type { PublishedPorts } from '../proxy/published-ports.ts';

const pollIntervalMs = 500;
/** Delay before querying routes again if the local server has not applied the latest change yet. */
const laggingRetryDelayMs = 10;
const localTimeoutMs = 500;
const fallbackTimeoutMs = 2000;
/** How long to bypass the local server after a failed query. */
const localBackoffMs = 5000;

/** Keeps the targets of the published ports in sync with the replicated routing table. */
export class RouteFollower {
  readonly #client: ClusterClient;
  readonly #nodeName: string;
  readonly #ports: PublishedPorts;
  #isPolling = false;
  /** The latest routing table version (a count of changes) announced through `wake`. */
  #announcedVersion = 0;
  #appliedVersion = -1;
  #highestSeenIndex = 0;
  #retryLocalAtMs = 0;
  readonly #timer: NodeJS.Timeout;

  constructor(client: ClusterClient, node: string, ports: PublishedPorts) {
    this.#client = client;
    this.#nodeName = node;
    this.#ports = ports;
    this.#timer = setInterval(() => this.#poll(), pollIntervalMs);
  }

  /** Reloads the routing table until its version (a count of changes) reaches `changes`. */
  wake(changes: number): void {
    this.#announcedVersion = Math.max(this.#announcedVersion, changes);
    this.#poll();
  }

  close(): void {
    clearInterval(this.#timer);
  }

  #poll(): void {
    if (this.#isPolling) return;
    this.#isPolling = true;
    this.#refreshRoutes()
      .catch(() => undefined)
      .finally(() => {
        this.#isPolling = false;
        if (this.#appliedVersion < this.#announcedVersion)
          setTimeout(() => this.#poll(), laggingRetryDelayMs);
      });
  }

  async #refreshRoutes(): Promise<void> {
    const { answer, view } = await this.#queryRoutes();
    this.#highestSeenIndex = Math.max(this.#highestSeenIndex, view.appliedIndex);
    this.#appliedVersion = answer.changes;
    const { credentials } = this.#client;
    const agentsByNode = new Map(answer.doors.map(({ node, door: agent }) => [node, agent]));
    const routes = answer.routes.map(({ published: { host, port }, targets }) => ({
      place: { host, port },
      targets: targets.flatMap(({ node, address }) => {
        if (node === this.#nodeName) return { address, door: undefined };
        const agent = agentsByNode.get(node);
        // Skip instances on a remote node that has no agent to tunnel through. Their addresses are
        // local to that node and would reach an unrelated process here.
        return agent === undefined ? [] : { address, door: { ...agent, node, credentials } };
      }),
    }));
    this.#ports.setRoutes(routes);
  }

  /** Queries the local server, or any other if it is down, so that the proxy keeps working. */
  async #queryRoutes(): Promise<Read<'services.routes'>> {
    const options: ReadOptions = { consistency: 'local', minIndex: this.#highestSeenIndex };
    if (performance.now() >= this.#retryLocalAtMs) {
      try {
        const localOptions = { ...options, server: this.#nodeName };
        return await this.#client.query('services.routes', {}, localOptions, localTimeoutMs);
      } catch {
        this.#retryLocalAtMs = performance.now() + localBackoffMs;
      }
    }
    return this.#client.query('services.routes', {}, options, fallbackTimeoutMs);
  }
}
