import { setTimeout as wait } from 'node:timers/promises';
import type { QueryResult } from '../../machines/runtime/registry.ts';
import type { Topology } from '../../machines/services/networks.ts';
import type { ContainerEngine } from '../drivers/container/container-engine.ts';
import { type ResourceOwner, toLabelFilter } from '../drivers/container/container-labels.ts';
import type { NetworkProvider } from '../drivers/container/network-provider.ts';
import type { OpenTunnel } from '../proxy/agent-server.ts';
import { openDatagramStream } from '../proxy/datagram-stream.ts';
import { openTunnel, type TunnelAgent } from '../proxy/dial.ts';
import { openSocket } from '../proxy/open-socket.ts';
import type { Protocol } from '../proxy/port-forwarders.ts';
import { ThrottledWarnings } from '../proxy/throttled-warnings.ts';
import type { InstanceSpec } from '../spec/driver.ts';
import type { AllowList } from '../spec/requirements.ts';
import { DeploymentNetwork } from './deployment-network.ts';
import { LocalContainers } from './local-containers.ts';
import type { DialRemote } from './relay-link.ts';
import { announcementsTarget, RemoteContainers } from './remote-containers.ts';
import { type Backend, buildRoutes } from './routes.ts';
import { SerialTask } from './serial-task.ts';
import { buildDiscoveryLabels, discoveryLabels, restrictNetworks } from './shared-networks.ts';

type Snapshot = QueryResult<'services.networks'>;
type TrackedDeployment = { readonly network: DeploymentNetwork; readonly task: SerialTask };

const scanIntervalMs = 250;
const pollMs = 25;
const topologyTimeoutMs = 30_000;
/** After this, an instance starts although a relay may not have its routes yet. */
const routesTimeoutMs = 5000;
const closeTimeoutMs = 10_000;

/**
 * Lets this node's containers reach the other services of their deployment by name.
 * See docs/internals/orchestrator.md.
 */
export class Discovery implements NetworkProvider {
  readonly #owner: ResourceOwner;
  readonly #credentials: TunnelAgent['credentials'];
  readonly #allow: AllowList;
  readonly #deployments = new Map<string, TrackedDeployment>();
  readonly #remotes = new Map<string, RemoteContainers>();
  readonly #warnings = new ThrottledWarnings();
  readonly #localTask = new SerialTask(
    () => this.#updateLocal(),
    ({ message }) => this.#warnings.warn('cannot find the ports of the containers', message),
  );
  readonly #timer = setInterval(() => this.#localTask.wake(), scanIntervalMs).unref();
  #attached: { readonly engine: ContainerEngine; readonly local: LocalContainers } | undefined;
  #snapshot: Snapshot | undefined;
  /** Describes the local instances when the containers were last listed. */
  #loadedInstances: string | undefined;
  #isClosed = false;
  #isReleased = false;

  constructor(
    owner: ResourceOwner,
    credentials: TunnelAgent['credentials'],
    allow: AllowList = {},
  ) {
    this.#allow = allow;
    this.#owner = owner;
    this.#credentials = credentials;
  }

  attach(engine: ContainerEngine): void {
    const local = new LocalContainers(engine, this.#owner, () => this.#sendRoutes());
    this.#closeLinks();
    this.#attached = { engine, local };
    this.#loadedInstances = undefined;
  }

  /** Applies the replicated state. It must never be older than in an earlier call or agent. */
  update(snapshot: Snapshot): void {
    if (this.#isClosed) return;
    this.#snapshot = snapshot;
    this.#followRemotes(snapshot);
    this.#sendRoutes();
    this.#localTask.wake();
    for (const { deployment } of snapshot.topologies) this.#track(deployment);
    for (const { task } of this.#deployments.values()) task.wake();
  }

  async prepare({ deployment, instance, epoch }: InstanceSpec): Promise<void> {
    const isKnown = (): boolean =>
      this.#findTopology(deployment)?.instances.some(
        entry => entry.id === instance && entry.epoch === epoch,
      ) === true;
    const tracked = (await waitFor(isKnown, topologyTimeoutMs)) && this.#track(deployment);
    if (!tracked) throw new Error("cannot read the deployment's networks from the cluster");
    tracked.network.forgetNetworks();
    await tracked.task.run();
    const { relays } = tracked.network;
    const areCurrent = (): boolean => [...relays.values()].every(({ link }) => link?.isCurrent);
    await waitFor(areCurrent, routesTimeoutMs);
  }

  async announce(): Promise<void> {
    this.#loadedInstances = undefined;
    await this.#localTask.run().catch(() => undefined);
  }

  /** Resolves the target of a tunnel from another agent. */
  findTunnel(target: string, protocol: Protocol): OpenTunnel | undefined {
    const local = this.#attached?.local;
    // An incomplete list would close the ports of the other node's relays.
    if (local?.isLoaded !== true) return undefined;
    if (target === announcementsTarget)
      return this.#isReleased ? undefined : async () => local.subscribe();
    const [id = '', port] = target.split(':');
    const endpoint = local.findEndpoint(id, Number(port), protocol);
    return endpoint && (() => (protocol === 'udp' ? openDatagramStream : openSocket)(endpoint));
  }

  /** Whether other agents can reach every local container through `findTunnel`. */
  get isReady(): boolean {
    return this.#snapshot?.topologies.length === 0 || this.#attached?.local.isLoaded === true;
  }

  /** Leaves the relays and networks to the next agent. Tunnels still open with the last routes. */
  release(): void {
    this.#stopFollowing();
    this.#isReleased = true;
    for (const { network } of this.#deployments.values())
      for (const { link } of network.relays.values()) link?.release();
  }

  /** After `release`, ends everything but the open tunnels. */
  drain(): void {
    this.#attached?.local.endSubscriptions();
    this.#closeLinks();
  }

  #stopFollowing(): void {
    this.#isClosed = true;
    this.#snapshot = undefined;
    clearInterval(this.#timer);
    for (const remote of this.#remotes.values()) remote.close();
  }

  /** Removes the relays and networks that no container uses. */
  async close(): Promise<void> {
    this.#stopFollowing();
    const removals = Array.from(this.#deployments.values(), ({ task }) => task.run());
    await Promise.race([Promise.allSettled(removals), wait(closeTimeoutMs, 0, { ref: false })]);
    this.#closeLinks();
  }

  #closeLinks(): void {
    for (const { network } of this.#deployments.values()) {
      for (const relay of network.relays.values()) relay.close();
    }
    this.#deployments.clear();
  }

  #findTopology(name: string): Topology | undefined {
    return this.#snapshot?.topologies.find(({ deployment }) => deployment === name);
  }

  #track(deployment: string): TrackedDeployment | undefined {
    const existing = this.#deployments.get(deployment);
    if (existing !== undefined || this.#attached === undefined) return existing;
    const context = { engine: this.#attached.engine, owner: this.#owner, deployment };
    const network = new DeploymentNetwork({ ...context, dialRemote: this.#dialRemote });
    const reconcile = async (): Promise<void> => {
      if (this.#isReleased || this.#deployments.get(deployment)?.network !== network) return;
      const topology = this.#findTopology(deployment);
      if (topology !== undefined)
        await network.update(restrictNetworks(topology, this.#allow.externalNetworks ?? []));
      // A new instance may have arrived during the removal, and is waiting for the next run.
      else if ((await network.removeIfUnused()) && this.#findTopology(deployment) === undefined)
        this.#deployments.delete(deployment);
      this.#sendRoutes();
    };
    const task = new SerialTask(reconcile, ({ message }) =>
      this.#warnings.warn(`cannot update the networks of ${deployment}`, message),
    );
    this.#deployments.set(deployment, { network, task });
    return { network, task };
  }

  async #updateLocal(): Promise<void> {
    if (this.#attached === undefined || this.#snapshot === undefined) return;
    const { engine, local } = this.#attached;
    const instances = this.#snapshot.topologies
      .flatMap(topology => topology.instances)
      .filter(({ node }) => node === this.#owner.node);
    if (!local.isLoaded) {
      // Track what an earlier agent left behind, so that it is adopted or removed.
      const filter = toLabelFilter(buildDiscoveryLabels(this.#owner));
      const relays = await engine.api.listContainers({ all: true, ...filter });
      for (const { Labels } of [...relays, ...(await engine.api.listNetworks(filter))])
        this.#track(Labels?.[discoveryLabels.deployment] ?? '');
    }
    const runs = instances.filter(({ state }) => state !== 'failed');
    const description = runs.map(({ id, epoch }) => `${id} ${epoch}`).join();
    if (description !== this.#loadedInstances) {
      // Set this first, so that a container that starts during the listing causes another.
      this.#loadedInstances = description;
      await local.load(new Set(runs.map(({ id }) => id))).catch(error => {
        this.#loadedInstances = undefined;
        throw error;
      });
    }
    await local.scan();
  }

  #followRemotes({ topologies, agents }: Snapshot): void {
    const nodes = new Set(topologies.flatMap(({ instances }) => instances.map(({ node }) => node)));
    nodes.delete(this.#owner.node);
    for (const [node, remote] of this.#remotes) {
      if (nodes.has(node)) continue;
      remote.close();
      this.#remotes.delete(node);
    }
    for (const { node, door: endpoint } of agents.filter(entry => nodes.has(entry.node))) {
      const agent = { ...endpoint, node, credentials: this.#credentials };
      const remote =
        this.#remotes.get(node) ?? new RemoteContainers(agent, () => this.#sendRoutes());
      remote.agent = agent;
      this.#remotes.set(node, remote);
    }
  }

  readonly #dialRemote: DialRemote = async (node, address, protocol) => {
    const agent = this.#remotes.get(node)?.agent;
    if (agent === undefined) throw new Error(`${node} runs no instance`);
    return openTunnel(address, agent, protocol);
  };

  #sendRoutes(): void {
    const local = this.#attached?.local;
    // Adopted relays keep their routes until this agent knows all containers.
    const isPending = [...this.#remotes.values()].some(remote => remote.containers === undefined);
    if (local?.isLoaded !== true || isPending) return;
    for (const topology of this.#snapshot?.topologies ?? []) {
      const relays = this.#deployments.get(topology.deployment)?.network.relays ?? [];
      for (const [service, { link, networks }] of relays) {
        if (link === undefined || networks.length === 0) continue;
        const localBackends = local.all.flatMap(container => {
          const ip = networks.map(network => container.ipByNetwork.get(network)).find(Boolean);
          return ip === undefined ? [] : [{ ...container, ip }];
        });
        const findBackends = (node: string): readonly Backend[] =>
          node === this.#owner.node ? localBackends : (this.#remotes.get(node)?.containers ?? []);
        link.setRoutes(buildRoutes(service, topology, findBackends));
      }
    }
  }
}

/** Returns false if the condition does not hold in time. */
async function waitFor(condition: () => boolean, timeoutMs: number): Promise<boolean> {
  const deadlineMs = performance.now() + timeoutMs;
  while (!condition() && performance.now() < deadlineMs) await wait(pollMs);
  return condition();
}
