import type { ContainerCreateOptions, MountSettings } from 'dockerode';
import { mebibyte } from '../../../common/types.ts';
import type { ServiceWork } from '../../spec/unit-spec.ts';

/* What an engine is asked for: a container that may do no more than its service needs. */

const processesMax = 512;
/** Of a second, and of the time of a processor. */
const nanosecondsPerMs = 1e6;
const memoryFolderOptions = 'rw,nosuid,nodev,size=64m';
/** What it says is copied by its agent; the engine's own copy must not fill the disk. */
const logs = { Type: 'json-file', Config: { 'max-size': '2m', 'max-file': '2' } };
const host = '127.0.0.1';

export type ContainerSurroundings = {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly environment: Readonly<Record<string, string>>;
  /** Names of the engine; the first is there from the beginning. */
  readonly networks: readonly string[];
  /** Of volumes and paths: what stands for them here. */
  readonly sourceOf: (mount: ServiceWork['mounts'][number]) => string;
  readonly pathOf: (file: string) => string;
  /** The engine knows how to look whether it is well, and is asked to. */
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
      // The engine chooses: a port that somebody has would cost its owner the connection to it.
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
  // Without any right, a server could not listen on port 80 of its own network.
  Sysctls: { 'net.ipv4.ip_unprivileged_port_start': '0' },
  PidsLimit: processesMax,
  // As much with swap as without: it would only die more slowly.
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
