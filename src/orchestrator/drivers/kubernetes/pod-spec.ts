import { msPerSecond } from '../../../common/units.ts';
import type { InstanceSpec } from '../../spec/driver.ts';
import type { ServiceSpec, UnitSpec } from '../../spec/unit-spec.ts';
import { mayGainPrivileges, resolveCapabilities } from '../container/container-isolation.ts';
import type { ContainerOptions } from '../container/engine-driver.ts';
import { buildContainerEnvironment } from '../service-environment.ts';
import { isInitService, sortByDependencies } from '../start-order.ts';
import { toName } from './names.ts';
import type { PodVolumes } from './pod-volumes.ts';

type PodContext = Pick<ContainerOptions, 'owner' | 'allow'> & { readonly volumes: PodVolumes };

/** Kubernetes takes durations in whole seconds, with a minimum of 1. */
const toSeconds = (ms: number): number => Math.max(1, Math.ceil(ms / msPerSecond));
/** Kubernetes expands `$(NAME)` and turns `$$` into `$` in commands, probes and variables. */
const escapeVariables = (text: string): string => text.replaceAll('$', '$$$$');
const pullPolicies = { always: 'Always', missing: 'IfNotPresent', never: 'Never' } as const;

/**
 * Builds the pod of an instance. Dependencies become init containers, which start in order. Those
 * that keep running are sidecars. `serviceNames` is in the order of the containers.
 */
export function buildPodSpec(spec: InstanceSpec, unit: UnitSpec, context: PodContext) {
  const services = sortByDependencies(unit.services);
  const conditions = services.flatMap(({ after }) => after);
  const dependencies = services.filter(({ name }) =>
    conditions.some(entry => entry.service === name),
  );
  const mainServices = services.filter(service => !dependencies.includes(service));
  const initContainers = dependencies.map(service => {
    const container = toContainer(spec, service, context);
    if (isInitService(services, service.name)) return container;
    const isAwaited = conditions.some(
      entry => entry.service === service.name && entry.is === 'healthy',
    );
    return {
      ...container,
      restartPolicy: 'Always',
      readinessProbe: toReadinessProbe(service),
      startupProbe: isAwaited ? toStartupProbe(service) : undefined,
    };
  });
  const containers = mainServices.map(service => ({
    ...toContainer(spec, service, context),
    readinessProbe: toReadinessProbe(service),
  }));
  const podSpec = {
    restartPolicy: unit.runsOnce === true ? 'Never' : 'Always',
    automountServiceAccountToken: false,
    // Service links set variables such as `REDIS_PORT=tcp://…`, which images misread.
    enableServiceLinks: false,
    terminationGracePeriodSeconds: Math.max(
      ...services.map(({ stopGraceMs }) => toSeconds(stopGraceMs)),
    ),
    ...toPodSettings(services),
    ...toNameResolution(services),
    initContainers,
    containers,
    volumes: context.volumes.volumes,
  };
  return { podSpec, serviceNames: [...dependencies, ...mainServices].map(({ name }) => name) };
}

export const listPorts = ({ ports, udpPorts = [] }: ServiceSpec) => [
  ...ports.map(containerPort => ({ containerPort, protocol: 'TCP' })),
  ...udpPorts.map(containerPort => ({ containerPort, protocol: 'UDP' })),
];

function toContainer(spec: InstanceSpec, service: ServiceSpec, context: PodContext) {
  const { memoryMib, memoryReservationMib, cpuMille, pullPolicy } = service;
  // Kubernetes reads an empty command as the image's entry point.
  const [entrypoint, command] =
    service.entrypoint?.length === 0
      ? [service.command, []]
      : [service.entrypoint, service.command];
  const environment = buildContainerEnvironment(spec, service, context.owner.node);
  return {
    name: toName(service.name),
    image: service.image,
    imagePullPolicy: pullPolicy && pullPolicies[pullPolicy],
    command: entrypoint?.map(escapeVariables),
    args: command.map(escapeVariables),
    workingDir: service.workingFolder,
    env: Object.entries(environment).map(([name, value]) => ({
      name,
      value: escapeVariables(value),
    })),
    ports: listPorts(service),
    tty: service.hasTty,
    stdin: service.isStdinOpen,
    resources: {
      limits: {
        ...(memoryMib > 0 && { memory: `${memoryMib}Mi` }),
        ...(cpuMille > 0 && { cpu: `${cpuMille}m` }),
      },
      requests: memoryReservationMib ? { memory: `${memoryReservationMib}Mi` } : undefined,
    },
    volumeMounts: context.volumes.mount(service),
    securityContext: toSecurityContext(service, context.allow.defaultCapabilities === true),
  };
}

/** The start period is omitted, because a failing readiness probe never restarts the container. */
const toReadinessProbe = ({ health }: ServiceSpec) =>
  health && {
    exec: { command: health.command.map(escapeVariables) },
    periodSeconds: toSeconds(health.intervalMs),
    timeoutSeconds: toSeconds(health.timeoutMs),
    failureThreshold: health.retries,
  };

/** Probes every second, for as long as the start period and the retries would take. */
function toStartupProbe(service: ServiceSpec): object | undefined {
  const { health } = service;
  if (health === undefined) return undefined;
  const failureThreshold = toSeconds(health.startMs + health.retries * health.intervalMs);
  return { ...toReadinessProbe(service), periodSeconds: 1, failureThreshold };
}

function toSecurityContext(service: ServiceSpec, hasDefaultCapabilities: boolean): object {
  const capabilities = resolveCapabilities(service, hasDefaultCapabilities);
  const [runAsUser, runAsGroup] = service.user?.split(':').map(id => toId(service, id)) ?? [];
  return {
    privileged: service.isPrivileged,
    // Kubernetes rejects a privileged container that may not gain privileges.
    allowPrivilegeEscalation:
      service.isPrivileged === true || mayGainPrivileges(service, hasDefaultCapabilities),
    capabilities,
    readOnlyRootFilesystem: service.isReadOnly,
    runAsUser,
    runAsGroup,
  };
}

function toId({ name }: ServiceSpec, id: string): number {
  if (id === 'root') return 0;
  if (/^\d+$/.test(id)) return Number(id);
  throw new Error(`${name}: Kubernetes requires a numeric user ID or group ID, got ${id}`);
}

/** Merges the settings that Kubernetes applies to the whole pod. */
function toPodSettings(services: readonly ServiceSpec[]): object {
  const has = (namespace: 'network' | 'pid' | 'ipc', mode: string): true | undefined =>
    services.some(({ namespaces }) => namespaces?.[namespace]?.startsWith(mode)) || undefined;
  const sysctls: Record<string, string> = Object.assign(
    {},
    ...services.map(entry => entry.sysctls),
  );
  const [os, architecture] = services.find(({ platform }) => platform)?.platform?.split('/') ?? [];
  const hostname = services.find(service => service.hostname)?.hostname;
  return {
    hostNetwork: has('network', 'host'),
    hostPID: has('pid', 'host'),
    hostIPC: has('ipc', 'host'),
    shareProcessNamespace: has('pid', 'service:'),
    hostname: hostname && toName(hostname.toLowerCase()),
    runtimeClassName: services.find(({ runtime }) => runtime)?.runtime,
    nodeSelector: os && { 'kubernetes.io/os': os, 'kubernetes.io/arch': architecture },
    securityContext: {
      sysctls: Object.entries(sysctls).map(([name, value]) => ({ name, value })),
      supplementalGroups: services.flatMap(
        service => service.groups?.map(id => toId(service, id)) ?? [],
      ),
    },
  };
}

function toNameResolution(services: readonly ServiceSpec[]): object {
  const merge = (read: (service: ServiceSpec) => readonly string[] | undefined): string[] => [
    ...new Set(services.flatMap(service => read(service) ?? [])),
  ];
  // The services of one pod reach each other before the pod is ready and has DNS records.
  const peers = merge(({ name }) => (services.length > 1 ? [toName(name.toLowerCase())] : []));
  const hosts = [
    ...peers.map(host => ({ host, address: '127.0.0.1' })),
    ...services.flatMap(({ extraHosts = [] }) => extraHosts),
  ];
  return {
    hostAliases: [...new Set(hosts.map(({ address }) => address))].map(ip => ({
      ip,
      hostnames: hosts.flatMap(({ host, address }) => (address === ip ? host.toLowerCase() : [])),
    })),
    dnsConfig: {
      nameservers: merge(({ dnsServers }) => dnsServers),
      searches: merge(({ dnsSearch }) => dnsSearch),
      options: merge(({ dnsOptions }) => dnsOptions).map(option => {
        const [name, value] = option.split(':');
        return { name, value };
      }),
    },
  };
}
