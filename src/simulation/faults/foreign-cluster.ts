import type { Message, NodeId } from '../../consensus/state/types.ts';
import { InvariantChecker } from '../checkers/invariant-checker.ts';
import type { Environment } from '../cluster/environment.ts';
import { SimulatedServer } from '../cluster/server.ts';
import { assertInvariant } from '../core/failure.ts';
import { Network } from '../core/network.ts';
import { mixSeed, Random } from '../core/random.ts';

/**
 * A second cluster with the same cluster name and server IDs. While an address is misrouted,
 * messages reach both clusters. Neither cluster may be affected by the other.
 */
export class ForeignCluster {
  readonly #servers: readonly SimulatedServer[];
  readonly #env: Environment;
  readonly #random: Random;
  readonly #deliverToMain: (message: Message) => void;
  readonly #misrouteCounts = new Map<NodeId, number>();
  /**
   * Whether this cluster simulates a decommissioned one. Its servers are then down, except for one
   * at a time that is restarted by mistake.
   */
  readonly #isDecommissioned: boolean;

  constructor(env: Environment, ids: readonly NodeId[], deliverToMain: (message: Message) => void) {
    const { options, queue, now } = env;
    this.#random = new Random(mixSeed(options.seed, 20));
    this.#isDecommissioned = options.neighbour === 'dead';
    this.#deliverToMain = deliverToMain;
    const losslessOptions = { ...options, network: { ...options.network, loss: 0 } };
    this.#env = {
      ...env,
      options: losslessOptions,
      directoryPrefix: 'neighbour-',
      network: new Network(losslessOptions, queue, message => this.#deliver(message)),
      checker: new InvariantChecker(now, options.clockDrift, options.machines),
      powerLost: () => undefined,
      getPeerData: id => this.#servers.find(server => server.id === id)?.peerData,
    };
    this.#servers = ids.map((_, index) => new SimulatedServer(index, ids, this.#env));
    this.#env.checker.setServers(this.#servers);
  }

  start(): void {
    for (const server of this.#servers) server.start();
  }

  /**
   * Starts misrouting a server's messages, if the cluster is bootstrapped. Returns an undo
   * function.
   */
  misroute(id: NodeId): (() => void) | undefined {
    // Before bootstrap there is no cluster ID, so the two clusters are indistinguishable.
    if (!this.#servers.every(({ hasJoined }) => hasJoined)) return undefined;
    for (const server of this.#servers) {
      if (this.#isDecommissioned && server.id !== id) server.crash(true);
      else server.start();
    }
    this.#misrouteCounts.set(id, (this.#misrouteCounts.get(id) ?? 0) + 1);
    return () => this.#misrouteCounts.set(id, (this.#misrouteCounts.get(id) ?? 1) - 1);
  }

  /** Also delivers a message from the main cluster here, if its address is misrouted. */
  receiveMisrouted(message: Message): void {
    if (this.#isMisrouted(message)) this.#receive(message);
  }

  /**
   * Whether all servers follow one leader that has committed in its term. True if decommissioned.
   */
  get isHealthy(): boolean {
    if (this.#isDecommissioned) return true;
    const leader = this.#servers.find(({ isLeader }) => isLeader)?.replica;
    return (
      leader?.commit.term === leader?.term &&
      leader !== undefined &&
      this.#servers.every(({ replica }) => replica?.leader === leader.identity.id)
    );
  }

  /** Checks that no server has joined the wrong cluster. */
  check(mainServers: readonly SimulatedServer[]): void {
    const getClusterId = ({ replica }: SimulatedServer): string | undefined =>
      replica?.config?.clusterId;
    const mainClusterIds = new Set(mainServers.map(getClusterId));
    const misplacedServers = this.#servers.filter(server => {
      const clusterId = getClusterId(server);
      return clusterId !== undefined && mainClusterIds.has(clusterId);
    });
    assertInvariant(
      misplacedServers.length === 0,
      `${misplacedServers[0]?.id} joined the wrong cluster`,
    );
  }

  #deliver(message: Message): void {
    this.#receive(message);
    if (this.#isMisrouted(message)) this.#deliverToMain(message);
  }

  #receive(message: Message): void {
    this.#servers.find(({ id }) => id === message.envelope.to)?.receive(message);
  }

  #isMisrouted({ envelope: { from, to } }: Message): boolean {
    const isAffected = [from, to].some(id => (this.#misrouteCounts.get(id) ?? 0) > 0);
    const isMisrouted = isAffected && this.#random.chance(0.5);
    if (isMisrouted) this.#env.coverage.increment('a message reached another cluster');
    return isMisrouted;
  }
}
