import type { Message, NodeId } from '../../consensus/state/types.ts';
import { Oracle } from '../checkers/invariant-checker.ts';
import type { Surroundings } from '../cluster/environment.ts';
import { SimulatedServer } from '../cluster/server.ts';
import { demand } from '../core/failure.ts';
import { Network } from '../core/network.ts';
import { mix, Random } from '../core/random.ts';

/**
 * A second cluster with the same cluster name and server IDs. While an address is misrouted,
 * messages reach both clusters. Neither cluster may be affected by the other.
 */
export class Neighbour {
  readonly #servers: readonly SimulatedServer[];
  readonly #around: Surroundings;
  readonly #random: Random;
  readonly #ours: (message: Message) => void;
  readonly #mixedUp = new Map<NodeId, number>();
  /**
   * Whether the cluster is decommissioned, so that only one of its servers comes back at a time.
   */
  readonly #isDead: boolean;

  constructor(around: Surroundings, ids: readonly NodeId[], ours: (message: Message) => void) {
    const { options, queue, now } = around;
    this.#random = new Random(mix(options.seed, 20));
    this.#isDead = options.neighbour === 'dead';
    this.#ours = ours;
    const calm = { ...options, network: { ...options.network, loss: 0 } };
    this.#around = {
      ...around,
      options: calm,
      clan: 'neighbour-',
      network: new Network(calm, queue, message => this.#carry(message)),
      oracle: new Oracle(now, options.clockDrift),
      powerLost: () => undefined,
      served: id => this.#servers.find(server => server.id === id)?.served,
    };
    this.#servers = ids.map((_, place) => new SimulatedServer(place, ids, this.#around));
    this.#around.oracle.watch(this.#servers);
  }

  start(): void {
    for (const server of this.#servers) server.start();
  }

  /**
   * Starts misrouting a server's messages, if the cluster is bootstrapped. Returns an undo
   * function.
   */
  mixUp(id: NodeId): (() => void) | undefined {
    // Before bootstrap there is no cluster ID, so the two clusters are indistinguishable.
    if (!this.#servers.every(({ hasJoined }) => hasJoined)) return undefined;
    for (const server of this.#servers) {
      if (this.#isDead && server.id !== id) server.crash(true);
      else server.start();
    }
    this.#mixedUp.set(id, (this.#mixedUp.get(id) ?? 0) + 1);
    return () => this.#mixedUp.set(id, (this.#mixedUp.get(id) ?? 1) - 1);
  }

  /** Also delivers a message from the main cluster here, if its address is misrouted. */
  overhear(message: Message): void {
    if (this.#isMixedUp(message)) this.#receive(message);
  }

  /**
   * Whether all servers follow one leader that has committed in its term. True if decommissioned.
   */
  get isWell(): boolean {
    if (this.#isDead) return true;
    const leader = this.#servers.find(({ isLeader }) => isLeader)?.replica;
    return (
      leader?.commit.term === leader?.term &&
      leader !== undefined &&
      this.#servers.every(({ replica }) => replica?.leader === leader.identity.id)
    );
  }

  /** Checks that no server has joined the wrong cluster. */
  check(ours: readonly SimulatedServer[]): void {
    const clusterOf = ({ replica }: SimulatedServer): string | undefined =>
      replica?.config?.clusterId;
    const own = new Set(ours.map(clusterOf));
    const strays = this.#servers.filter(server => {
      const clusterId = clusterOf(server);
      return clusterId !== undefined && own.has(clusterId);
    });
    demand(strays.length === 0, `${strays[0]?.id} joined the wrong cluster`);
  }

  #carry(message: Message): void {
    this.#receive(message);
    if (this.#isMixedUp(message)) this.#ours(message);
  }

  #receive(message: Message): void {
    this.#servers.find(({ id }) => id === message.envelope.to)?.receive(message);
  }

  #isMixedUp({ envelope: { from, to } }: Message): boolean {
    const isAffected = [from, to].some(id => (this.#mixedUp.get(id) ?? 0) > 0);
    const isCarried = isAffected && this.#random.chance(0.5);
    if (isCarried) this.#around.marks.note('a message reached another cluster');
    return isCarried;
  }
}
