import type { ContainerCreateOptions, MountSettings } from 'dockerode';
import { mebibyte } from '../../../common/types.ts';
import type { ServiceWork } from '../../spec/unit-spec.ts';

/* Builds the Docker API request for a least-privilege container. */

const processesMax = 512;
/** Converts milliseconds to nanoseconds, and also milli-CPUs to nano-CPUs. */
const nanosecondsPerMs = 1e6;
const memoryFolderOptions = 'rw,nosuid,nodev,size=64m';
/** The agent copies the container's logs, so the engine's own copy is kept small. */
const logs = { Type: 'json-file', Config: { 'max-size': '2m', 'max-file': '2' } };
const host = '127.0.0.1';

export type ContainerSurroundings = {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly environment: Readonly<Record<string, string>>;
  /** Network names as known to the engine. The first is attached when the container is created. */
  readonly networks: readonly string[];
  /** Resolves a mount to an engine volume name or a host path. */
  readonly sourceOf: (mount: ServiceWork['mounts'][number]) => string;
  readonly pathOf: (file: string) => string;
  /** Whether to register the health check command with the engine. */
  readonly hasHealthCommand: boolean;
};

export function containerRequest(
  service: ServiceWork,
  {
    name,
    labels,
    environment,
    networks,
    sourceOf,
    pathOf,
    hasHealthCommand,
  }: ContainerSurroundings,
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
  const [network] = networks;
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
    ...(hasHealthCommand && health !== undefined ? { Healthcheck: healthcheckOf(health) } : {}),
    ExposedPorts: Object.fromEntries(ports.map(port => [`${port}/tcp`, {}])),
    HostConfig: {
      ...limitsOf(service),
      ...(network === undefined ? {} : { NetworkMode: network }),
      // The engine picks a free host port. Binding one that is in use would hijack its traffic.
      PortBindings: Object.fromEntries(
        ports.map(port => [`${port}/tcp`, [{ HostIp: host, HostPort: '' }]]),
      ),
      Mounts: [
        ...service.mounts.map(mount => mountOf(mount, sourceOf(mount))),
        ...service.files.map(({ source, target }) => ({
          ...{ Type: 'bind' as const, Source: pathOf(source), Target: target, ReadOnly: true },
        })),
      ],
      Tmpfs: Object.fromEntries(service.memoryFolders.map(path => [path, memoryFolderOptions])),
      LogConfig: logs,
    },
    ...(network === undefined
      ? {}
      : { NetworkingConfig: { EndpointsConfig: { [network]: { Aliases: [service.name] } } } }),
  };
}

const limitsOf = ({ memoryMib, cpuMille, isReadOnly, hasInit }: ServiceWork) => ({
  Privileged: false,
  CapDrop: ['ALL'],
  SecurityOpt: ['no-new-privileges'],
  // With all capabilities dropped, the service needs this to bind port 80 in its own namespace.
  Sysctls: { 'net.ipv4.ip_unprivileged_port_start': '0' },
  PidsLimit: processesMax,
  // Allow no swap, which would only delay the out-of-memory kill.
  ...(memoryMib === 0 ? {} : { Memory: memoryMib * mebibyte, MemorySwap: memoryMib * mebibyte }),
  ...(cpuMille === 0 ? {} : { NanoCpus: cpuMille * nanosecondsPerMs }),
  ReadonlyRootfs: isReadOnly,
  Init: hasInit,
});

const healthcheckOf = ({ command, ...rule }: NonNullable<ServiceWork['health']>) => ({
  Test: ['CMD', ...command],
  Interval: rule.intervalMs * nanosecondsPerMs,
  Timeout: rule.timeoutMs * nanosecondsPerMs,
  Retries: rule.retries,
  StartPeriod: rule.startMs * nanosecondsPerMs,
});

const mountOf = (
  { kind, target, isReadOnly }: ServiceWork['mounts'][number],
  source: string,
): MountSettings => ({
  Type: kind === 'volume' ? 'volume' : 'bind',
  Source: source,
  Target: target,
  ReadOnly: isReadOnly,
});
