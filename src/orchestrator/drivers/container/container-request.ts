import type { ContainerCreateOptions, MountSettings } from 'dockerode';
import { mebibyte } from '../../../common/types.ts';
import type { ServiceSpec } from '../../spec/unit-spec.ts';

/* Builds the Docker API request for a least-privilege container. */

const containerPidsMax = 512;
/** Converts milliseconds to nanoseconds, and also milli-CPUs to nano-CPUs. */
const nanosecondsPerMs = 1e6;
const tmpfsOptions = 'rw,nosuid,nodev,size=64m';
/** The agent copies the container's logs, so the engine's own copy is kept small. */
const logConfig = { Type: 'json-file', Config: { 'max-size': '2m', 'max-file': '2' } };
const loopbackHost = '127.0.0.1';

export type ContainerContext = {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly environment: Readonly<Record<string, string>>;
  /** Network names as known to the engine. The first is attached when the container is created. */
  readonly networks: readonly string[];
  /** Resolves a mount to an engine volume name or a host path. */
  readonly resolveMount: (mount: ServiceSpec['mounts'][number]) => string;
  readonly resolvePath: (file: string) => string;
  /** Whether to register the health check command with the engine. */
  readonly hasHealthCommand: boolean;
};

export function buildContainerRequest(
  service: ServiceSpec,
  {
    name,
    labels,
    environment,
    networks,
    resolveMount,
    resolvePath,
    hasHealthCommand,
  }: ContainerContext,
): ContainerCreateOptions {
  const {
    image = '',
    entrypoint,
    command,
    user,
    workingFolder,
    stopSignal,
    ports,
    health,
  } = service;
  const [firstNetwork] = networks;
  return {
    name,
    Image: image,
    ...(entrypoint === undefined ? {} : { Entrypoint: entrypoint }),
    ...(command.length === 0 ? {} : { Cmd: command }),
    ...(user === undefined ? {} : { User: user }),
    ...(workingFolder === undefined ? {} : { WorkingDir: workingFolder }),
    Env: Object.entries(environment).map(([variable, value]) => `${variable}=${value}`),
    Labels: { ...service.labels, ...labels },
    StopSignal: stopSignal,
    ...(hasHealthCommand && health !== undefined ? { Healthcheck: toHealthcheck(health) } : {}),
    ExposedPorts: Object.fromEntries(ports.map(port => [`${port}/tcp`, {}])),
    HostConfig: {
      ...toLimits(service),
      ...(firstNetwork === undefined ? {} : { NetworkMode: firstNetwork }),
      // Let the engine pick a free host port. A fixed port could take traffic from another process.
      PortBindings: Object.fromEntries(
        ports.map(port => [`${port}/tcp`, [{ HostIp: loopbackHost, HostPort: '' }]]),
      ),
      Mounts: [
        ...service.mounts.map(mount => toMount(mount, resolveMount(mount))),
        ...service.files.map(({ source, target }) => ({
          ...{ Type: 'bind' as const, Source: resolvePath(source), Target: target, ReadOnly: true },
        })),
      ],
      Tmpfs: Object.fromEntries(service.memoryFolders.map(path => [path, tmpfsOptions])),
      LogConfig: logConfig,
    },
    ...(firstNetwork === undefined
      ? {}
      : { NetworkingConfig: { EndpointsConfig: { [firstNetwork]: { Aliases: [service.name] } } } }),
  };
}

const toLimits = ({ memoryMib, cpuMille, isReadOnly, hasInit }: ServiceSpec) => ({
  Privileged: false,
  CapDrop: ['ALL'],
  SecurityOpt: ['no-new-privileges'],
  // With all capabilities dropped, the service needs this to bind port 80 in its own namespace.
  Sysctls: { 'net.ipv4.ip_unprivileged_port_start': '0' },
  PidsLimit: containerPidsMax,
  // Allow no swap, which would only delay the out-of-memory kill.
  ...(memoryMib === 0 ? {} : { Memory: memoryMib * mebibyte, MemorySwap: memoryMib * mebibyte }),
  ...(cpuMille === 0 ? {} : { NanoCpus: cpuMille * nanosecondsPerMs }),
  ReadonlyRootfs: isReadOnly,
  Init: hasInit,
});

const toHealthcheck = ({ command, ...policy }: NonNullable<ServiceSpec['health']>) => ({
  Test: ['CMD', ...command],
  Interval: policy.intervalMs * nanosecondsPerMs,
  Timeout: policy.timeoutMs * nanosecondsPerMs,
  Retries: policy.retries,
  StartPeriod: policy.startMs * nanosecondsPerMs,
});

const toMount = (
  { kind, target, isReadOnly }: ServiceSpec['mounts'][number],
  source: string,
): MountSettings => ({
  Type: kind === 'volume' ? 'volume' : 'bind',
  Source: source,
  Target: target,
  ReadOnly: isReadOnly,
});
