import { placeOf } from '../../common/addresses.ts';
import { compareConfigIds } from '../../consensus/state/position.ts';
import type { Config } from '../../consensus/state/types.ts';
import { addressOf } from '../../transport/grpc/channel-options.ts';
import { readConfig } from '../../transport/wire/gossip.ts';
import { ClusterIdentity, type NamedCluster } from './cluster-identity.ts';
import { closedError } from './no-leader-error.ts';
import { type ServerAddress, ServerConnection } from './server-connection.ts';

/** Interval between membership polls. Each poll goes to one server. */
const askIntervalMs = 1000;
const askTimeoutMs = 1000;
/** Time that a removed connection stays open, so that requests in flight can finish. */
const partingMs = 5000;

type DirectoryEntry = {
  readonly address: ServerAddress;
  readonly connection: ServerConnection;
};

/**
 * Keeps a connection to each cluster member. It starts with the seed servers from the configuration
 * file, then follows the membership that the servers report.
 */
export class ServerDirectory {
  readonly #identity: ClusterIdentity;
  #listed: readonly ServerAddress[];
  #entries: readonly DirectoryEntry[];
  #config: Config | undefined;
  #turn = 0;
  #identifying: Promise<void> | undefined;
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;
  readonly #streams = new Set<{ close(): void }>();

  constructor(clusterName: string, listed: readonly ServerAddress[]) {
    this.#identity = new ClusterIdentity(clusterName);
    this.#listed = listed;
    this.#entries = listed.map(address => this.#connect(address));
  }

  get addresses(): readonly ServerAddress[] {
    return this.#entries.map(({ address }) => address);
  }

  get connections(): readonly ServerConnection[] {
    return this.#entries.map(({ connection }) => connection);
  }

  /** The cluster name and ID to send with requests. */
  get cluster(): NamedCluster {
    return this.#identity.cluster;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Registers a stream to be closed together with the directory. */
  keep(stream: { close(): void }): void {
    this.#streams.add(stream);
  }

  forget(stream: { close(): void }): void {
    this.#streams.delete(stream);
  }

  /**
   * Resolves when the cluster ID is known or no server can provide it. Call this before a request:
   * without the ID, a server of another cluster could serve it. Rejects with a ClusterError if the
   * directory is closed.
   */
  async identify(): Promise<void> {
    if (this.#isClosed) throw closedError();
    if (this.#identity.isKnown) return;
    this.#identifying ??= this.#askAll().finally(() => {
      this.#identifying = undefined;
    });
    await this.#identifying;
  }

  /** The newest membership configuration that any server has reported. */
  get config(): Config | undefined {
    return this.#config;
  }

  /** Starts polling the membership until `close` is called. */
  start(): void {
    this.identify().catch(() => undefined);
    this.#timer = setInterval(() => {
      this.#askNext().catch(() => undefined);
    }, askIntervalMs);
    this.#timer.unref();
  }

  close(): void {
    this.#isClosed = true;
    for (const stream of this.#streams) stream.close();
    clearInterval(this.#timer);
    for (const { connection } of this.#entries) connection.close();
  }

  /** Adopts a configuration, unless it is outdated or belongs to another cluster. */
  follow(config: Config): void {
    if ((config.clusterId ?? '') !== this.cluster.clusterId) return;
    if (this.#config !== undefined && compareConfigIds(config.id, this.#config.id) <= 0) return;
    this.#config = config;
    this.#reconnect();
  }

  /** Replaces the seed servers and updates the connections. */
  list(listed: readonly ServerAddress[]): void {
    this.#listed = listed;
    this.#reconnect();
  }

  #reconnect(): void {
    const before = this.#entries;
    this.#entries = this.#places().map(place => {
      const known = before.find(entry => isSame(entry.address, place));
      return known ?? this.#connect(place);
    });
    for (const entry of before) {
      if (this.#entries.includes(entry)) continue;
      setTimeout(() => entry.connection.close(), partingMs).unref();
    }
  }

  #places(): readonly ServerAddress[] {
    if (this.#config === undefined) return this.#listed;
    return this.#config.members.map(member => {
      const { id } = member;
      return {
        id,
        ...placeOf(
          member,
          this.#listed.find(server => server.id === id),
        ),
      };
    });
  }

  async #askNext(): Promise<void> {
    const { connections } = this;
    this.#turn += 1;
    const connection = connections[this.#turn % connections.length];
    if (connection !== undefined) await this.#ask(connection);
  }

  /** Polls all servers. Resolves as soon as a majority agrees on the cluster ID. */
  #askAll(): Promise<void> {
    return new Promise(resolve => {
      const asked = this.connections.map(connection =>
        this.#ask(connection).then(
          () => this.#identity.isKnown && resolve(),
          () => undefined,
        ),
      );
      Promise.all(asked).then(() => {
        this.#decide(true);
        resolve();
      }, resolve);
    });
  }

  async #ask(connection: ServerConnection): Promise<void> {
    // A refusal of a request without an ID means that the cluster name differs, so the ID in that
    // refusal must not count.
    const hasIdentity = this.#identity.isKnown;
    const { description, refused } = await connection.describe(askTimeoutMs, { isBrief: true });
    const config = description?.config ? readConfig(description.config) : undefined;
    const clusterId = config?.clusterId ?? (hasIdentity ? refused?.clusterId : undefined);
    if (clusterId !== undefined) this.#identity.told(connection.id, clusterId);
    this.#decide(false);
    if (config !== undefined) this.follow(config);
  }

  #decide(isLastWord: boolean): void {
    const servers = this.connections.map(({ id }) => id);
    if (!this.#identity.decide(servers, isLastWord)) return;
    // The cluster ID changed, so the previous membership no longer applies.
    this.#config = undefined;
    this.#reconnect();
  }

  #connect(address: ServerAddress): DirectoryEntry {
    return { address, connection: new ServerConnection(address, () => this.cluster) };
  }
}

const isSame = (one: ServerAddress, two: ServerAddress): boolean =>
  one.id === two.id && addressOf(one) === addressOf(two);
