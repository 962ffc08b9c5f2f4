import type { ContainerCreateOptions } from 'dockerode';
import type { InstanceSpec } from '../../spec/driver.ts';
import type { ServiceSpec, UnitSpec } from '../../spec/unit-spec.ts';
import type { ContainerEngine } from './container-engine.ts';
import {
  buildDeploymentLabels,
  buildInstanceLabels,
  buildResourceName,
  type ResourceOwner,
} from './container-labels.ts';
import {
  getIsolationOptions,
  getSharedNetworkName,
  type NetworkProvider,
} from './network-provider.ts';

export type Network = {
  readonly engineName: string;
  readonly isInternal: boolean;
  readonly isExternal: boolean;
  /** The DNS names of one service on this network. */
  readonly aliases: string[];
};

type EngineSupport = {
  readonly discovery?: NetworkProvider | undefined;
  readonly isPodman?: boolean;
};

const defaultNetworkName = 'default';

/** The networks and volumes used by one run of an instance. */
export class UnitResources {
  readonly #owner: ResourceOwner;
  readonly #spec: InstanceSpec;
  readonly #unit: UnitSpec;
  /** Set if the instance joins deployment-wide networks. */
  readonly #discovery: NetworkProvider | undefined;
  readonly #isPodman: boolean;

  constructor(
    owner: ResourceOwner,
    spec: InstanceSpec,
    unit: UnitSpec,
    { discovery, isPodman = false }: EngineSupport = {},
  ) {
    this.#discovery = unit.sharesNetworks === true ? discovery : undefined;
    this.#isPodman = isPodman;
    this.#owner = owner;
    this.#spec = spec;
    this.#unit = unit;
  }

  async prepare({ api }: ContainerEngine): Promise<void> {
    const { deployment } = this.#spec;
    await (this.#discovery?.prepare(this.#spec) ?? this.#createNetworks(api));
    for (const volume of this.#unit.volumes) {
      const Labels = buildDeploymentLabels(this.#owner, deployment);
      const { driver: Driver, options: DriverOpts } = this.#unit.volumeOptions?.[volume] ?? {};
      await api.createVolume({ Name: this.getVolumeName(volume), Labels, Driver, DriverOpts });
    }
  }

  async #createNetworks(api: ContainerEngine['api']): Promise<void> {
    const Labels = buildInstanceLabels(this.#owner, this.#spec);
    const networks = this.#unit.services.flatMap(service => this.listNetworks(service));
    const Options = getIsolationOptions(this.#isPodman);
    for (const Name of this.networks) {
      const Internal = networks.some(network => network.engineName === Name && network.isInternal);
      await api.createNetwork({ Name, Labels, Internal, Options });
    }
  }

  /** The engine's names for the instance's networks, except external ones. */
  get networks(): readonly string[] {
    const networks = this.#unit.services.flatMap(service => this.listNetworks(service));
    return [
      ...new Set(networks.flatMap(network => (network.isExternal ? [] : network.engineName))),
    ];
  }

  get volumes(): readonly string[] {
    return this.#unit.volumes.map(volume => this.getVolumeName(volume));
  }

  /** Returns the engine's names for the networks that a service joins. */
  getNetworks(service: ServiceSpec): readonly string[] {
    return this.listNetworks(service).map(({ engineName }) => engineName);
  }

  /** Returns a container's DNS names on a network. On a shared network, a relay has them instead. */
  getAliases(service: ServiceSpec, engineName: string): string[] {
    const network = this.listNetworks(service).find(entry => entry.engineName === engineName);
    return this.#discovery === undefined ? (network?.aliases ?? []) : [];
  }

  /** Adds a service's DNS names and UDP ports to the request for its container. */
  addNetworking(service: ServiceSpec, request: ContainerCreateOptions): ContainerCreateOptions {
    const { HostConfig = {}, NetworkingConfig, ExposedPorts } = request;
    const networks = this.listNetworks(service);
    const endpoints = { ...NetworkingConfig?.EndpointsConfig };
    for (const { engineName } of networks.filter(entry => entry.engineName in endpoints))
      endpoints[engineName] = { Aliases: this.getAliases(service, engineName) };
    // A service may bind to its own name, which must therefore not lead to its relay.
    const ownHosts = (this.#discovery === undefined ? [] : networks)
      .flatMap(({ aliases }) => aliases)
      .filter(name => name !== request.Hostname && /^[\w.-]+$/.test(name))
      .map(name => `${name}:0.0.0.0`);
    const ExtraHosts = [...new Set([...(HostConfig.ExtraHosts ?? []), ...ownHosts])];
    const udpPorts = (service.udpPorts ?? []).map(port => `${port}/udp`);
    const mapPorts = (value: object) => Object.fromEntries(udpPorts.map(port => [port, value]));
    // An engine forwards no ports to an internal network, so the agent uses the container's address.
    const isInternal = networks.length > 0 && networks.every(network => network.isInternal);
    const PortBindings = isInternal
      ? {}
      : { ...HostConfig.PortBindings, ...mapPorts([{ HostIp: '127.0.0.1', HostPort: '' }]) };
    return {
      ...request,
      ExposedPorts: { ...ExposedPorts, ...mapPorts({}) },
      HostConfig: { ...HostConfig, PortBindings, ...(ExtraHosts.length > 0 && { ExtraHosts }) },
      ...(NetworkingConfig && { NetworkingConfig: { EndpointsConfig: endpoints } }),
    };
  }

  listNetworks(service: ServiceSpec): readonly Network[] {
    const { deployment, instance, epoch } = this.#spec;
    const aliases = new Map(Object.entries(service.aliases ?? {}));
    const externalNames = new Map(Object.entries(this.#unit.externalNetworks ?? {}));
    return this.#selectNetworks(service).map(name => {
      const isInternal = this.#unit.internalNetworks?.includes(name) === true;
      const externalName = externalNames.get(name);
      const engineName =
        this.#discovery === undefined
          ? (externalName ?? buildResourceName(this.#owner, instance, epoch, name))
          : getSharedNetworkName(this.#owner, deployment, { name, isInternal, externalName });
      return {
        engineName,
        isInternal,
        isExternal: externalName !== undefined,
        aliases: [service.name, ...(aliases.get(name) ?? [])],
      };
    });
  }

  /**
   * Selects the Compose networks that a service joins. Docker supports only a few dozen networks, so
   * the only service of an instance uses the default one. That of Podman reaches all others.
   */
  #selectNetworks({ networks, namespaces }: ServiceSpec): readonly string[] {
    if (namespaces?.network !== undefined) return [];
    const {
      sharesNetworks = false,
      services,
      internalNetworks = [],
      externalNetworks = {},
    } = this.#unit;
    if (sharesNetworks) return networks;
    const specialNetworks = [...internalNetworks, ...Object.keys(externalNetworks)];
    const isAlone = services.length === 1 && !networks.some(name => specialNetworks.includes(name));
    if (isAlone && !this.#isPodman) return [];
    return networks.length === 0 ? [defaultNetworkName] : networks;
  }

  /**
   * Returns the engine's name for a volume. Successive instances of a replica share it. Other
   * replicas do so only if the cluster has assigned them the same copy.
   */
  getVolumeName(volume: string): string {
    if (!this.#unit.volumes.includes(volume))
      throw new Error(`the volume ${volume} is not declared in the instance specification`);
    const { deployment, replica, volumeCopies } = this.#spec;
    const copy = volumeCopies?.get(volume) ?? (replica === 0 ? volume : `${volume}.${replica}`);
    return buildResourceName(this.#owner, deployment, copy);
  }
}
