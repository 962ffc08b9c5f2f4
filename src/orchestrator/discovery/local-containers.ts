import { Duplex } from 'node:stream';
import { isDeepStrictEqual } from 'node:util';
import type { ContainerInspectInfo } from 'dockerode';
import type { Endpoint } from '../../common/addresses.ts';
import { type ContainerEngine, isNotFoundError } from '../drivers/container/container-engine.ts';
import {
  buildOwnerLabels,
  type ResourceOwner,
  readLabels,
  toLabelFilter,
} from '../drivers/container/container-labels.ts';
import type { Protocol } from '../proxy/port-forwarders.ts';
import { ThrottledWarnings } from '../proxy/throttled-warnings.ts';
import { hasAddress, type PortsByProtocol, readListeningPorts } from './listening-ports.ts';
import { announceIntervalMs } from './remote-containers.ts';
import type { Announcement } from './routes.ts';

type LocalContainer = Omit<Announcement, 'ports'> & {
  /** Undefined if the agent cannot read the container's socket tables. */
  readonly pid: number | undefined;
  readonly ipByNetwork: ReadonlyMap<string, string>;
  readonly bindings: ContainerInspectInfo['NetworkSettings']['Ports'];
  /** The ports that the file or the image declares. */
  readonly declaredPorts: PortsByProtocol;
  readonly foundAtMs: number;
  scannedAtMs: number;
  ports: PortsByProtocol;
};

/** Services open their ports soon after they start, so older containers are scanned less often. */
const startupMs = 60_000;
const slowScanIntervalMs = 2000;

/** Tracks this node's containers and their open ports, and announces them to other agents. */
export class LocalContainers {
  readonly #engine: ContainerEngine;
  readonly #owner: ResourceOwner;
  readonly #onChange: () => void;
  readonly #subscribers = new Map<Duplex, () => void>();
  readonly #warnings = new ThrottledWarnings();
  #containers: ReadonlyMap<string, LocalContainer> | undefined;
  #isRootless: boolean | undefined;

  constructor(engine: ContainerEngine, owner: ResourceOwner, onChange: () => void) {
    this.#engine = engine;
    this.#owner = owner;
    this.#onChange = onChange;
  }

  /** Whether `load` has succeeded. */
  get isLoaded(): boolean {
    return this.#containers !== undefined;
  }

  get all(): readonly LocalContainer[] {
    return [...(this.#containers?.values() ?? [])];
  }

  /** Looks up the running containers of these instances in the engine. */
  async load(instances: ReadonlySet<string>): Promise<void> {
    const { api } = this.#engine;
    const filter = toLabelFilter(buildOwnerLabels(this.#owner));
    const infos = instances.size === 0 ? [] : await api.listContainers(filter);
    const containers = new Map<string, LocalContainer>();
    for (const { Id, Labels } of infos) {
      if (!instances.has(readLabels(Labels)?.instance ?? '')) continue;
      const container = this.#containers?.get(Id) ?? (await this.#inspect(Id));
      if (container !== undefined) containers.set(Id, container);
    }
    this.#containers = containers;
    this.#publish();
  }

  /** Rereads the open ports of the containers that are due. */
  async scan(): Promise<void> {
    const nowMs = performance.now();
    for (const container of this.all) {
      const { pid, foundAtMs, scannedAtMs, declaredPorts } = container;
      const isDue = nowMs - foundAtMs < startupMs || nowMs - scannedAtMs >= slowScanIntervalMs;
      if (pid === undefined || !isDue) continue;
      const ports = await readListeningPorts(pid, declaredPorts.udp);
      container.scannedAtMs = nowMs;
      if (isDeepStrictEqual(ports, container.ports)) continue;
      container.ports = ports;
      this.#publish();
    }
  }

  /** Returns where the agent reaches an open port of a container. */
  findEndpoint(id: string, port: number, protocol: Protocol): Endpoint | undefined {
    const container = this.#containers?.get(id);
    if (container?.ports[protocol].includes(port) !== true) return undefined;
    // The networks of a rootless engine are in a namespace of their own.
    if (this.#isRootless === true) {
      const [binding] = container.bindings[`${port}/${protocol}`] ?? [];
      return binding && { host: binding.HostIp, port: Number(binding.HostPort) };
    }
    const [host] = container.ipByNetwork.values();
    return host === undefined ? undefined : { host, port };
  }

  /** Opens a stream that sends the list of containers now and after each change. */
  subscribe(): Duplex {
    const stream = new Duplex({ read: () => undefined, write: (_, __, done) => done() });
    const send = (): void => {
      // A subscriber that is behind gets the newest list with the next repetition.
      if (stream.readableLength >= stream.readableHighWaterMark) return;
      stream.push(`${JSON.stringify(this.all.map(container => this.#announce(container)))}\n`);
    };
    const timer = setInterval(send, announceIntervalMs).unref();
    this.#subscribers.set(stream, send);
    send();
    return stream.once('close', () => {
      clearInterval(timer);
      this.#subscribers.delete(stream);
    });
  }

  endSubscriptions(): void {
    for (const stream of this.#subscribers.keys()) stream.destroy();
  }

  #announce({ id, instance, epoch, service, ports }: LocalContainer): Announcement {
    const listReachable = (protocol: Protocol): number[] =>
      ports[protocol].filter(port => {
        if (this.findEndpoint(id, port, protocol) !== undefined) return true;
        const reason = 'the container engine is rootless; list the port under "expose" or "ports"';
        this.#warnings.warn(`other servers cannot reach ${service}:${port}/${protocol}`, reason);
        return false;
      });
    const reachablePorts = { tcp: listReachable('tcp'), udp: listReachable('udp') };
    return { id, instance, epoch, service, ports: reachablePorts };
  }

  #publish(): void {
    for (const send of this.#subscribers.values()) send();
    this.#onChange();
  }

  async #inspect(id: string): Promise<LocalContainer | undefined> {
    const { api } = this.#engine;
    this.#isRootless ??= (await api.info()).SecurityOptions?.includes('name=rootless') === true;
    try {
      return await this.#describe(await api.getContainer(id).inspect());
    } catch (error) {
      if (isNotFoundError(error)) return undefined;
      throw error;
    }
  }

  async #describe(info: ContainerInspectInfo): Promise<LocalContainer | undefined> {
    const { Id: id, Config, State, NetworkSettings } = info;
    const labels = readLabels(Config.Labels);
    const addresses = Object.entries(NetworkSettings.Networks ?? {}).flatMap(
      ([network, { IPAddress }]) => (IPAddress ? [[network, IPAddress] as const] : []),
    );
    const [[, ip] = []] = addresses;
    if (labels === undefined || ip === undefined || !State.Running) return undefined;
    const { instance, epoch, service } = labels;
    const bindings = NetworkSettings.Ports ?? {};
    const declaredPorts = parsePortKeys(Object.keys({ ...Config.ExposedPorts, ...bindings }));
    const pid = (await hasAddress(State.Pid, ip)) ? State.Pid : undefined;
    if (pid === undefined && (await this.#isRunning(id))) {
      const reason = `the agent cannot read /proc/${State.Pid}/net; list them under "expose"`;
      this.#warnings.warn(`undeclared ports of ${service.name} cannot be reached by name`, reason);
    }
    const foundAtMs = performance.now();
    return {
      id,
      instance,
      epoch,
      service: service.name,
      pid,
      bindings,
      declaredPorts,
      ipByNetwork: new Map(addresses),
      foundAtMs,
      scannedAtMs: foundAtMs,
      ports: pid === undefined ? declaredPorts : await readListeningPorts(pid, declaredPorts.udp),
    };
  }

  async #isRunning(id: string): Promise<boolean> {
    return (await this.#engine.api.getContainer(id).inspect()).State.Running;
  }
}

/** Parses the engine's names for ports, such as `80/tcp`. */
function parsePortKeys(keys: readonly string[]): PortsByProtocol {
  const select = (protocol: Protocol): number[] =>
    keys.filter(key => key.endsWith(`/${protocol}`)).map(key => Number.parseInt(key, 10));
  return { tcp: select('tcp'), udp: select('udp') };
}
