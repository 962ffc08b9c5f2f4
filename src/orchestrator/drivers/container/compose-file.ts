import type { ContainerCreateOptions } from 'dockerode';
import type { ServiceSpec, UnitSpec } from '../../spec/unit-spec.ts';
import { hasOwnNetwork } from './container-isolation.ts';
import type { Network } from './unit-resources.ts';

/* Translates Docker API container requests into a compose file. */

const composeConditions = {
  started: 'service_started',
  healthy: 'service_healthy',
  completed: 'service_completed_successfully',
} as const;
const nanosecondsPerSecond = 1e9;

export type ComposeFileInput = {
  readonly services: readonly {
    readonly service: ServiceSpec;
    readonly request: ContainerCreateOptions;
    readonly networks: readonly Network[];
  }[];
  /** Driver options, if any, by the engine's name for each managed volume. */
  readonly volumes: Readonly<
    Record<string, NonNullable<UnitSpec['volumeOptions']>[string] | undefined>
  >;
  readonly labels: Readonly<Record<string, string>>;
  readonly pull: boolean;
  /** Metadata for a later agent that adopts the project. */
  readonly metadata: object;
};

export function buildComposeFile({ services, metadata, ...parts }: ComposeFileInput): string {
  const { volumes, labels, pull } = parts;
  const file = {
    services: Object.fromEntries(
      services.map(({ service, request, networks: attachedNetworks }) => [
        service.name,
        {
          ...toComposeService(service, request),
          ...toSettings(service, request),
          pull_policy: pull ? (service.pullPolicy ?? 'missing') : 'never',
          ...toNetworks(attachedNetworks),
        },
      ]),
    ),
    networks: Object.fromEntries(
      services
        .flatMap(({ networks }) => networks)
        .map(({ engineName: name, isExternal, isInternal }) => [
          name,
          isExternal
            ? { name, external: true }
            : { name, labels, internal: isInternal || undefined },
        ]),
    ),
    volumes: Object.fromEntries([
      ...Object.entries(volumes).map(([name, volume]) => [
        name,
        { name, labels, driver: volume?.driver, driver_opts: volume?.options },
      ]),
      ...services
        .flatMap(({ service }) => service.mounts.filter(({ kind }) => kind === 'external'))
        .map(({ source }) => [source, { external: true }]),
    ]),
  };
  // Escape dollar signs, or Compose would substitute variables from its own environment.
  const escapedJson = JSON.stringify(file, (_, value) =>
    typeof value === 'string' ? value.replaceAll('$', '$$$$') : value,
  );
  // Encode the metadata as Base64, so that Compose does not substitute variables in it.
  const encodedMetadata = Buffer.from(JSON.stringify(metadata)).toString('base64');
  return JSON.stringify({ ...JSON.parse(escapedJson), 'x-gossip-raft': encodedMetadata });
}

/** Extracts the metadata that `buildComposeFile` embedded. */
export const readProjectMetadata = (text: string): unknown =>
  JSON.parse(Buffer.from(JSON.parse(text)['x-gossip-raft'], 'base64').toString());

const toNetworks = (networks: readonly Network[]): object =>
  networks.length === 0
    ? {}
    : {
        networks: Object.fromEntries(
          networks.map(({ engineName, aliases }) => [engineName, { aliases }]),
        ),
      };

function toComposeService(
  spec: ServiceSpec,
  { HostConfig = {}, ...request }: ContainerCreateOptions,
): object {
  const { after, stopGraceMs } = spec;
  const ports = hasOwnNetwork(spec)
    ? [...spec.ports, ...(spec.udpPorts ?? []).map(port => `${port}/udp`)]
    : [];
  const { LogConfig, NanoCpus = 0, Mounts = [], Tmpfs = {} } = HostConfig;
  return {
    container_name: request.name,
    image: request.Image,
    entrypoint: request.Entrypoint,
    command: request.Cmd,
    user: request.User,
    working_dir: request.WorkingDir,
    environment: request.Env,
    labels: request.Labels,
    stop_signal: request.StopSignal,
    stop_grace_period: `${stopGraceMs}ms`,
    restart: 'no',
    depends_on: Object.fromEntries(
      after.map(({ service, is: condition }) => [
        service,
        { condition: composeConditions[condition] },
      ]),
    ),
    healthcheck: toHealthcheck(spec),
    // The engine picks a free host port.
    ports: ports.map(port => `127.0.0.1::${port}`),
    volumes: Mounts.map(({ Type, Source, Target, ReadOnly, BindOptions, VolumeOptions }) => ({
      type: Type,
      source: Source,
      target: Target,
      read_only: ReadOnly,
      bind: BindOptions && { propagation: BindOptions.Propagation },
      volume: VolumeOptions && { nocopy: VolumeOptions.NoCopy },
    })),
    tmpfs: Object.entries(Tmpfs).map(([path, options]) => (options ? `${path}:${options}` : path)),
    cap_drop: HostConfig.CapDrop,
    security_opt: HostConfig.SecurityOpt,
    sysctls: HostConfig.Sysctls,
    pids_limit: HostConfig.PidsLimit,
    mem_limit: HostConfig.Memory,
    memswap_limit: HostConfig.MemorySwap,
    cpus: NanoCpus === 0 ? undefined : NanoCpus / nanosecondsPerSecond,
    read_only: HostConfig.ReadonlyRootfs,
    init: HostConfig.Init,
    logging: { driver: LogConfig?.Type, options: LogConfig?.Config },
  };
}

function toHealthcheck({ health, imageHealth, isStandard }: ServiceSpec): object | undefined {
  const timing = health ?? imageHealth;
  if (timing === undefined) return isStandard === true ? { disable: true } : undefined;
  const toDuration = (ms: number | undefined) => (ms === undefined ? undefined : `${ms}ms`);
  return {
    test: health && ['CMD', ...health.command],
    interval: toDuration(timing.intervalMs),
    timeout: toDuration(timing.timeoutMs),
    start_period: toDuration(timing.startMs),
    retries: timing.retries,
  };
}

/** Translates the optional settings of `container-settings.ts`. */
function toSettings(service: ServiceSpec, { HostConfig = {} }: ContainerCreateOptions): object {
  const { namespaces = {}, deviceRequests } = service;
  const devices = deviceRequests?.map(({ ids, ...request }) => ({ ...request, device_ids: ids }));
  return {
    platform: service.platform,
    runtime: service.runtime,
    privileged: service.isPrivileged,
    cap_add: HostConfig.CapAdd,
    group_add: service.groups,
    network_mode: namespaces.network,
    pid: namespaces.pid,
    ipc: namespaces.ipc,
    uts: namespaces.uts,
    userns_mode: namespaces.user,
    cgroup: namespaces.cgroup,
    hostname: service.hostname,
    domainname: service.domainName,
    dns: service.dnsServers,
    dns_search: service.dnsSearch,
    dns_opt: service.dnsOptions,
    tty: service.hasTty,
    stdin_open: service.isStdinOpen,
    extra_hosts: HostConfig.ExtraHosts,
    shm_size: service.shmBytes,
    ulimits: service.ulimits,
    cpu_shares: service.cpuShares,
    cpuset: service.cpuSet,
    mem_reservation: HostConfig.MemoryReservation,
    devices: service.devices,
    device_cgroup_rules: service.deviceCgroupRules,
    deploy: devices && { resources: { reservations: { devices } } },
  };
}
