import { resolveMemberAddress } from '../../common/addresses.ts';
import { hasPredecessor } from '../../common/cluster-lineage.ts';
import { GrowingTimeout } from '../../common/platform/growing-timeout.ts';
import { startPolling } from '../../common/platform/polling.ts';
import { system, type Timer } from '../../common/platform/system.ts';
import { compareConfigIds } from '../../consensus/state/position.ts';
import type { Config } from '../../consensus/state/types.ts';
import type { CredentialStore } from '../../security/credential-store.ts';
import type { Description__Output as Description } from '../../transport/generated/gossipraft/Description.ts';
import { toGrpcAddress } from '../../transport/grpc/channel-options.ts';
import type { Readiness } from '../../transport/local/local-server.ts';
import { readConfig } from '../../transport/wire/gossip.ts';
import { ClientCredentials, type ClientSecurity } from './client-credentials.ts';
import { ClusterIdentity, type NamedCluster } from './cluster-identity.ts';
import { NearestServers } from './nearest-servers.ts';
import { closedError } from './no-leader-error.ts';
import { type ServerAddress, ServerConnection, type Shortcuts } from './server-connection.ts';

/** Interval between membership polls. Each poll goes to one server. */
const pollIntervalMs = 1000;
/** Inside a server, which learns of changes by gossip, only one poll in this many is always sent. */
const localPollPeriod = 10;
const pollTimeoutMs = 1000;
/** The least time that the other servers get to name a successor, after a majority has answered. */
const successorWaitMinMs = 50;
/** Time that a removed connection stays open, so that requests in flight can finish. */
const closeGraceMs = 5000;

type DirectoryEntry = {
  readonly address: ServerAddress;
  readonly connection: ServerConnection;
};

/**
 * Keeps a connection to each cluster member. It starts with the seed servers from the configuration
 * file, then follows the membership that the servers report.
 */
export class ServerDirectory {
  readonly credentials: ClientCredentials | undefined;
  readonly nearest: NearestServers;
  readonly #clusterIdentity: ClusterIdentity;
  readonly #shortcuts: Shortcuts;
  #seedServers: readonly ServerAddress[];
  #entries: readonly DirectoryEntry[];
  #config: Config | undefined;
  #pollIndex = 0;
  /** It grows only while no server responds, so that a dead one delays no request for longer. */
  readonly #pollTimeout = new GrowingTimeout(pollTimeoutMs);
  /** Polls since the last one that a member answered. */
  #failedPollCount = 0;
  #clusterIdLookup: Promise<void> | undefined;
  #stopPolling: (() => void) | undefined;
  #isClosed = false;
  readonly #streams = new Set<{ close(): void }>();

  constructor(
    clusterName: string,
    seeds: readonly ServerAddress[],
    security?: ClientSecurity,
    forwardingStore?: CredentialStore,
    shortcuts: Shortcuts = {},
  ) {
    this.#shortcuts = shortcuts;
    this.credentials = security && new ClientCredentials(security, forwardingStore);
    this.#clusterIdentity = new ClusterIdentity(clusterName);
    this.nearest = new NearestServers(this, shortcuts.localServer);
    this.#seedServers = seeds;
    this.#entries = seeds.map(address => this.#connect(address));
  }

  get addresses(): readonly ServerAddress[] {
    return this.#entries.map(({ address }) => address);
  }

  get connections(): readonly ServerConnection[] {
    return this.#entries.map(({ connection }) => connection);
  }

  /** The connections to servers that may lead: all but the non-voters. */
  get voterConnections(): readonly ServerConnection[] {
    const voters = this.#entries.filter(({ address }) => address.isNonVoter !== true);
    return (voters.length > 0 ? voters : this.#entries).map(({ connection }) => connection);
  }

  get(serverId: string | undefined): ServerConnection | undefined {
    return this.#entries.find(({ connection }) => connection.id === serverId)?.connection;
  }

  /** The cluster name and ID to send with requests. */
  get cluster(): NamedCluster {
    return this.#clusterIdentity.cluster;
  }

  /** Names a server for which DNS or TLS currently fails, and the cause. */
  get connectFailure(): string | undefined {
    const failedConnection = this.connections.find(
      ({ connectFailure }) => connectFailure !== undefined,
    );
    return failedConnection && `${failedConnection.id}: ${failedConnection.connectFailure}`;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Registers a stream to be closed when this `ServerDirectory` closes. */
  register(stream: { close(): void }): void {
    this.#streams.add(stream);
  }

  unregister(stream: { close(): void }): void {
    this.#streams.delete(stream);
  }

  /**
   * Resolves when the cluster ID is known or no server can provide it. Call this before a request:
   * without the ID, a server of another cluster could serve it. Rejects with a ClusterError if the
   * directory is closed.
   */
  async identify(): Promise<void> {
    if (this.#isClosed) throw closedError();
    if (this.isIdentified) return;
    this.#clusterIdLookup ??= this.#lookUpClusterId().finally(() => {
      this.#clusterIdLookup = undefined;
    });
    await this.#clusterIdLookup;
  }

  /** Whether `identify` would resolve at once. */
  get isIdentified(): boolean {
    return !this.#isClosed && this.#clusterIdentity.isKnown && this.#clusterIdLookup === undefined;
  }

  /** The newest membership configuration that any server has reported. */
  get config(): Config | undefined {
    return this.#config;
  }

  /** Starts polling the membership until `close` is called. */
  start(): void {
    this.identify().catch(() => undefined);
    let turn = 0;
    this.#stopPolling = startPolling(pollIntervalMs, () => {
      turn += 1;
      const { candidates } = this.nearest;
      if (turn % localPollPeriod === 0 || candidates.length > 0 || !this.#agreesWithLocalServer())
        this.#pollNext().catch(() => undefined);
      const voters = this.voterConnections;
      const nonVoters = candidates.filter(connection => !voters.includes(connection));
      const nonVoter = nonVoters[turn % nonVoters.length];
      if (nonVoter !== undefined) void this.measure(nonVoter);
    });
  }

  /** Polls a server out of turn, for its distance and readiness. */
  async measure(connection: ServerConnection): Promise<void> {
    await this.#poll(connection, this.voterConnections).catch(() =>
      this.nearest.recordFailedPoll(connection),
    );
  }

  close(): void {
    this.#isClosed = true;
    for (const stream of this.#streams) stream.close();
    this.#stopPolling?.();
    this.credentials?.store.close();
    for (const { connection } of this.#entries) connection.close();
  }

  /** Adopts a configuration, unless it is outdated or belongs to another cluster. */
  updateConfig(config: Config): void {
    if ((config.clusterId ?? '') !== this.cluster.clusterId) return;
    if (this.#config !== undefined && compareConfigIds(config.id, this.#config.id) <= 0) return;
    this.#config = config;
    this.#reconnect();
  }

  /** Replaces the seed servers and updates the connections. */
  setSeeds(seeds: readonly ServerAddress[]): void {
    this.#seedServers = seeds;
    this.#reconnect();
  }

  #reconnect(): void {
    const previousEntries = this.#entries;
    this.#entries = this.#resolveAddresses().map(address => {
      const existingEntry = previousEntries.find(entry => isSameServer(entry.address, address));
      return existingEntry === undefined ? this.#connect(address) : { ...existingEntry, address };
    });
    this.nearest.reset();
    for (const entry of previousEntries) {
      if (this.get(entry.address.id) === entry.connection) continue;
      system.setTimeout(() => entry.connection.close(), closeGraceMs).unref();
    }
  }

  #resolveAddresses(): readonly ServerAddress[] {
    if (this.#config === undefined) return this.#seedServers;
    return this.#config.members.map(member => {
      const { id } = member;
      const seed = this.#seedServers.find(server => server.id === id);
      // The membership decides the role: the file may still list a promoted member as a non-voter.
      const { isNonVoter: _, ...address }: ServerAddress = {
        id,
        ...resolveMemberAddress(member, seed),
      };
      return !member.isVoter && member.staysNonVoter === true
        ? { ...address, isNonVoter: true }
        : address;
    });
  }

  #agreesWithLocalServer(): boolean {
    const [config, localConfig] = [this.#config, this.#shortcuts.localServer?.getConfig?.()];
    if (config === undefined || localConfig === undefined) return false;
    return (
      config.clusterId === localConfig.clusterId &&
      compareConfigIds(config.id, localConfig.id) === 0
    );
  }

  async #pollNext(): Promise<void> {
    const voters = this.voterConnections;
    this.#pollIndex += 1;
    // While no voter responds, ask the non-voters too: they may have been promoted.
    const candidates = this.#failedPollCount < voters.length ? voters : this.connections;
    const connection = candidates[this.#pollIndex % candidates.length];
    if (connection === undefined) return;
    this.#failedPollCount += 1;
    // A recovery drops members that were not removed, and a second one may start from any of them.
    const mayBeReplaced =
      this.#failedPollCount > this.#entries.length || hasPredecessor(this.cluster.clusterId);
    if (mayBeReplaced) this.#pollOtherSeed().catch(() => undefined);
    if (await this.#poll(connection, voters)) this.#failedPollCount = 0;
  }

  /** All known members, or their cluster, may have been replaced by servers that only the seeds name. */
  async #pollOtherSeed(): Promise<void> {
    const others = this.#seedServers.filter(({ id }) => this.get(id) === undefined);
    const seed = others[this.#pollIndex % others.length];
    if (seed === undefined) return;
    const { connection } = this.#connect(seed);
    const { description, refused } = await connection
      .describe(this.#pollTimeout.ms, { isBrief: true })
      .finally(() => connection.close());
    if (this.#isClosed) return;
    if (description?.config) this.updateConfig(readConfig(description.config));
    if (refused?.clusterId === undefined) return;
    this.#clusterIdentity.record(seed.id, refused.clusterId);
    this.#updateClusterId(this.voterConnections, false);
  }

  /** Asks the voters for the cluster ID, and all servers only if no voter knows it. */
  async #lookUpClusterId(): Promise<void> {
    const voters = this.voterConnections;
    await this.#pollAll(voters);
    if (!this.#clusterIdentity.isKnown && voters.length < this.#entries.length)
      await this.#pollAll(this.connections);
  }

  /**
   * Polls the servers. Once a majority agrees on the cluster ID, the others get as long again: the
   * majority may be of a cluster that one of them has replaced.
   */
  #pollAll(servers: readonly ServerConnection[]): Promise<void> {
    const startedAtMs = system.now();
    let timer: Timer | undefined;
    return new Promise<void>(resolve => {
      const awaitOthers = (): void => {
        const waitMs = Math.max(successorWaitMinMs, system.now() - startedAtMs);
        if (this.#clusterIdentity.isKnown) timer ??= system.setTimeout(resolve, waitMs);
      };
      const polls = servers.map(connection => this.#poll(connection, servers).then(awaitOthers));
      const firstResponse = this.#pollTimeout.run(() => Promise.any(polls));
      Promise.allSettled([...polls, firstResponse]).then(() => {
        this.#updateClusterId(servers, true);
        resolve();
      }, resolve);
    }).finally(() => system.clearTimeout(timer));
  }

  /** Returns whether the server is a member. A majority of `deciders` determines the cluster ID. */
  async #poll(
    connection: ServerConnection,
    deciders: readonly ServerConnection[],
  ): Promise<boolean> {
    // If a server refuses a request that carried no cluster ID, its cluster name differs from ours.
    // Its cluster ID must then not count towards the majority.
    const hasIdentity = this.#clusterIdentity.isKnown;
    const sentAtMs = system.now();
    const { description, refused } = await connection
      .describe(this.#pollTimeout.ms, { isBrief: true })
      .catch((error: unknown) => {
        this.nearest.recordFailedPoll(connection);
        throw error;
      });
    const config = description?.config ? readConfig(description.config) : undefined;
    const readiness = readReadiness(connection.id, description, config);
    this.nearest.recordPoll(connection, readiness, system.now() - sentAtMs);
    const clusterId = config?.clusterId ?? (hasIdentity ? refused?.clusterId : undefined);
    if (clusterId !== undefined)
      this.#clusterIdentity.record(connection.id, clusterId, config?.members);
    this.#updateClusterId(deciders, false);
    if (config !== undefined) this.updateConfig(config);
    return config !== undefined;
  }

  #updateClusterId(deciders: readonly ServerConnection[], isFinal: boolean): void {
    const voters = deciders.map(({ id }) => id);
    const servers = [...this.addresses, ...this.#seedServers].map(({ id }) => id);
    if (!this.#clusterIdentity.decide(voters, isFinal, servers)) return;
    // The cluster ID changed, so the previous membership no longer applies.
    this.#config = undefined;
    this.#reconnect();
  }

  #connect(address: ServerAddress): DirectoryEntry {
    return {
      address,
      connection: new ServerConnection(
        address,
        () => this.cluster,
        this.credentials,
        this.#shortcuts,
      ),
    };
  }
}

/** A server is ready only once it has joined, which its membership shows. */
function readReadiness(
  serverId: string,
  description: Description | null | undefined,
  config: Config | undefined,
): Readiness {
  const hasJoined = config?.members.find(({ id }) => id === serverId)?.directoryId !== undefined;
  if (!hasJoined || description?.isUnready) return 'unready';
  return description?.isLeaderless ? 'leaderless' : 'ready';
}

const isSameServer = (a: ServerAddress, b: ServerAddress): boolean =>
  a.id === b.id && toGrpcAddress(a) === toGrpcAddress(b);
