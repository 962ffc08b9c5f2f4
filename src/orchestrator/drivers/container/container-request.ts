import type { ContainerCreateOptions, MountSettings } from 'dockerode';
import { loopbackHost } from '../../../common/network.ts';
import { quoteForPosixShell } from '../../../common/shell-quote.ts';
import { nanosecondsPerMs } from '../../../common/units.ts';
import type { ServiceSpec } from '../../spec/unit-spec.ts';
import { hasOwnNetwork, toLimits, toNamespaces, toPrivileges } from './container-isolation.ts';

/* Builds the Docker API request for a container. */

const defaultTmpfsOptions = 'rw,nosuid,nodev,size=64m';
/** The agent copies the container's logs, so the engine's own copy is kept small. */
const logConfig = { Type: 'json-file', Config: { 'max-size': '2m', 'max-file': '2' } };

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
  readonly hasDefaultCapabilities?: boolean;
  /** Bind mounts of the files that travel with the deployment. */
  readonly inlineMounts?: readonly MountSettings[];
  /** Returns the container name of another service of the unit. */
  readonly getContainerName?: (service: string) => string;
};

export function buildContainerRequest(
  service: ServiceSpec,
  context: ContainerContext,
): ContainerCreateOptions {
  const { name, labels, environment, networks, hasHealthCommand } = context;
  const { hasDefaultCapabilities = false, getContainerName = String } = context;
  const { health } = service;
  const ports = hasOwnNetwork(service) ? service.ports : [];
  const [firstNetwork] = networks;
  return omitUndefined({
    name,
    ...toProcess(service),
    Env: Object.entries(environment).map(([variable, value]) => `${variable}=${value}`),
    Labels: { ...service.labels, ...labels },
    ...(hasHealthCommand && health !== undefined ? { Healthcheck: toHealthcheck(health) } : {}),
    ExposedPorts: Object.fromEntries(ports.map(port => [`${port}/tcp`, {}])),
    HostConfig: omitUndefined({
      ...toPrivileges(service, hasDefaultCapabilities),
      ...toLimits(service),
      ...toNamespaces(service, getContainerName),
      ...toNameResolution(service),
      ...toStorage(service, context),
      ...(firstNetwork === undefined ? {} : { NetworkMode: firstNetwork }),
      // Let the engine pick a free host port. A fixed port could take traffic from another process.
      PortBindings: Object.fromEntries(
        ports.map(port => [`${port}/tcp`, [{ HostIp: loopbackHost, HostPort: '' }]]),
      ),
      Init: service.hasInit,
      LogConfig: logConfig,
    }),
    ...(firstNetwork === undefined
      ? {}
      : { NetworkingConfig: { EndpointsConfig: { [firstNetwork]: { Aliases: [service.name] } } } }),
  });
}

const omitUndefined = <Fields extends object>(fields: Fields) =>
  Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as {
    [Key in keyof Fields]: Exclude<Fields[Key], undefined>;
  };

const toProcess = (service: ServiceSpec) => ({
  Image: service.image,
  platform: service.platform,
  Entrypoint: service.entrypoint,
  Cmd: service.command.length === 0 ? undefined : service.command,
  User: service.user,
  WorkingDir: service.workingFolder,
  StopSignal: service.usesImageStopSignal === true ? undefined : service.stopSignal,
  Hostname: service.hostname,
  Domainname: service.domainName,
  Tty: service.hasTty,
  OpenStdin: service.isStdinOpen,
});

const toNameResolution = (service: ServiceSpec) => ({
  ExtraHosts: service.extraHosts?.map(({ host, address }) => `${host}:${address}`),
  Dns: service.dnsServers,
  DnsSearch: service.dnsSearch,
  DnsOptions: service.dnsOptions,
});

const toStorage = (
  { mounts, files, memoryFolders, tmpfsOptions, isStandard }: ServiceSpec,
  { resolveMount, resolvePath, inlineMounts = [] }: ContainerContext,
) => ({
  Mounts: [
    ...mounts.map(mount => toMount(mount, resolveMount(mount))),
    ...files.map(({ source, target }) => ({
      Type: 'bind' as const,
      Source: resolvePath(source),
      Target: target,
      ReadOnly: true,
    })),
    ...inlineMounts,
  ],
  Tmpfs: Object.fromEntries(
    memoryFolders.map(path => [
      path,
      tmpfsOptions?.[path] ?? (isStandard === true ? '' : defaultTmpfsOptions),
    ]),
  ),
});

/** Podman 4 joins the words of a test and splits them again at spaces, unless it is a shell command. */
function toHealthTest(command: readonly string[]): string[] {
  if (command.every(word => /^\S+$/.test(word))) return ['CMD', ...command];
  return ['CMD-SHELL', command.map(quoteForPosixShell).join(' ')];
}

const toHealthcheck = ({ command, ...policy }: NonNullable<ServiceSpec['health']>) => ({
  Test: toHealthTest(command),
  Interval: policy.intervalMs * nanosecondsPerMs,
  Timeout: policy.timeoutMs * nanosecondsPerMs,
  Retries: policy.retries,
  StartPeriod: policy.startMs * nanosecondsPerMs,
});

const toMount = (
  { kind, target, isReadOnly, isNoCopy, propagation }: ServiceSpec['mounts'][number],
  source: string,
): MountSettings => ({
  Type: kind === 'folder' ? 'bind' : 'volume',
  Source: source,
  Target: target,
  ReadOnly: isReadOnly,
  ...(propagation !== undefined && { BindOptions: { Propagation: propagation } }),
  ...(isNoCopy === true && {
    VolumeOptions: { NoCopy: true } as NonNullable<MountSettings['VolumeOptions']>,
  }),
});
