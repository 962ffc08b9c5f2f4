import type { NetworkMember, Topology } from '../../machines/services/networks.ts';
import { getEngineMessage } from '../drivers/container/container-engine.ts';
import { buildDeploymentLabels, toLabelFilter } from '../drivers/container/container-labels.ts';
import {
  getIsolationOptions,
  getSharedNetworkName,
} from '../drivers/container/network-provider.ts';
import { ignoreNotFound, RelayContainer, type RelayContext } from './relay-container.ts';
import { buildDiscoveryLabels, discoveryLabels, selectMembers } from './shared-networks.ts';

const relayRequirement =
  "Relays mount the server's Node.js and data directory, so the engine must run on the server's " +
  'own Linux host, which rules out Docker Desktop and a server inside a container';

/** The engine networks and relays of one deployment on this server. Calls must not overlap. */
export class DeploymentNetwork {
  readonly relays = new Map<string, RelayContainer>();
  readonly #context: RelayContext;
  /** The networks that exist in the engine, or undefined if they must be listed. */
  #networks: Set<string> | undefined;

  readonly #externalNetworks = new Set<string>();

  constructor(context: RelayContext) {
    this.#context = context;
  }

  /** Creates the networks and relays that the local instances need. */
  async update(topology: Topology): Promise<void> {
    const { local, reachable } = selectMembers(topology, this.#context.owner.node);
    const networks = await this.#load();
    // A relay that is not needed for now keeps its address for when it is needed again.
    const relayedMembers = topology.members.filter(
      member =>
        reachable.includes(member) ||
        (this.relays.has(member.service) && member.networks.length > 0),
    );
    try {
      for (const member of [...local, ...relayedMembers])
        await this.#createNetworks(member, networks);
      for (const [service, relay] of this.relays) {
        const isRunning = topology.instances.some(({ services }) => services.includes(service));
        if (isRunning || relayedMembers.some(member => member.service === service)) continue;
        await relay.remove();
        this.relays.delete(service);
      }
      for (const member of relayedMembers) await this.#ensureRelay(member);
    } catch (error) {
      this.forgetNetworks();
      throw error;
    }
  }

  /** Makes the next update check which networks exist, in case one was pruned. */
  forgetNetworks(): void {
    this.#networks = undefined;
    this.#externalNetworks.clear();
  }

  /** Removes the relays and networks, unless a container of the deployment is left. */
  async removeIfUnused(): Promise<boolean> {
    const { engine, owner, deployment } = this.#context;
    const filter = toLabelFilter(buildDeploymentLabels(owner, deployment));
    if ((await engine.api.listContainers({ all: true, ...filter })).length > 0) return false;
    this.forgetNetworks();
    const networks = await this.#load();
    this.forgetNetworks();
    for (const relay of this.relays.values()) await relay.remove();
    this.relays.clear();
    for (const name of networks) await engine.api.getNetwork(name).remove().catch(ignoreNotFound);
    return true;
  }

  /** Lists the networks, and adopts the relays of an earlier agent. */
  async #load(): Promise<Set<string>> {
    if (this.#networks !== undefined) return this.#networks;
    const { engine, owner, deployment } = this.#context;
    const filter = toLabelFilter(buildDiscoveryLabels(owner, deployment));
    for (const { Labels } of await engine.api.listContainers({ all: true, ...filter })) {
      this.#getRelay(Labels[discoveryLabels.service] ?? '');
    }
    const networks = new Set((await engine.api.listNetworks(filter)).map(({ Name }) => Name));
    this.#networks = networks;
    return networks;
  }

  async #createNetworks({ networks }: NetworkMember, existing: Set<string>): Promise<void> {
    const { engine, owner, deployment } = this.#context;
    for (const network of networks) {
      const Name = getSharedNetworkName(owner, deployment, network);
      if (existing.has(Name)) continue;
      if (network.externalName !== undefined) {
        await this.#requireNetwork(Name);
        continue;
      }
      const Labels = buildDiscoveryLabels(owner, deployment);
      const Options = getIsolationOptions(engine.isPodman);
      const settings = { Driver: 'bridge', Internal: network.isInternal, CheckDuplicate: true };
      await engine.api.createNetwork({ Name, Labels, Options, ...settings }).catch(cause => {
        const reason = getEngineMessage(cause);
        throw new Error(`cannot create the network ${network.name}: ${reason}`, { cause });
      });
      existing.add(Name);
    }
  }

  async #requireNetwork(name: string): Promise<void> {
    if (this.#externalNetworks.has(name)) return;
    const network = await this.#context.engine.api.getNetwork(name).inspect().catch(ignoreNotFound);
    if (network === undefined)
      throw new Error(`the external network ${name} does not exist on this server; create it`);
    this.#externalNetworks.add(name);
  }

  async #ensureRelay(member: NetworkMember): Promise<void> {
    try {
      await this.#getRelay(member.service).ensure(member);
    } catch (cause) {
      const problem = `cannot start the relay for the name ${member.service}`;
      throw new Error(`${problem}: ${getEngineMessage(cause)}. ${relayRequirement}`, { cause });
    }
  }

  #getRelay(service: string): RelayContainer {
    const relay = this.relays.get(service) ?? new RelayContainer(this.#context, service);
    this.relays.set(service, relay);
    return relay;
  }
}
