import type { HostConfig } from 'dockerode';
import { mebibyte } from '../../../common/types.ts';
import type { RunningInstance } from '../../spec/driver.ts';
import {
  normalizeCapability,
  normalizeSecurityOption,
  standardPidsMax,
} from '../../spec/requirements.ts';
import type { ServiceSpec } from '../../spec/unit-spec.ts';

/* The privileges, namespaces and limits of a container. `assertAllowed` has checked the opt-ins. */

const defaultPidsMax = 512;
const nanoCpusPerMille = 1e6;

/** Returns the capabilities to add to and drop from the engine's defaults. */
export function resolveCapabilities(
  { capabilities, isPrivileged }: ServiceSpec,
  hasDefaultCapabilities: boolean,
): { readonly add: string[]; readonly drop: string[] } {
  const add = capabilities?.add.map(normalizeCapability) ?? [];
  const keepsDefaults = hasDefaultCapabilities || isPrivileged === true || add.includes('ALL');
  const drop = keepsDefaults ? (capabilities?.drop.map(normalizeCapability) ?? []) : ['ALL'];
  // Podman rejects a capability that is in both lists.
  return { add, drop: drop.filter(name => !add.includes(name)) };
}

/** Whether set-user-ID programs such as `sudo` work, as they do by default in an engine. */
export function mayGainPrivileges(
  { securityOptions = [], isPrivileged }: ServiceSpec,
  hasDefaultCapabilities: boolean,
): boolean {
  const option = securityOptions.map(normalizeSecurityOption).findLast(isNoNewPrivileges);
  if (option !== undefined) return option.endsWith('=false');
  return hasDefaultCapabilities || isPrivileged === true;
}

export const isNoNewPrivileges = (option: string): boolean =>
  /^no-new-privileges([=:](true|false))?$/.test(option);

/** Whether the container has a network namespace of its own, with interfaces. */
export const hasOwnNetwork = ({ namespaces }: ServiceSpec): boolean =>
  namespaces?.network === undefined;

/** Returns the addresses of a container without its own network, for which no ports are mapped. */
export function listDirectAddresses(
  service: ServiceSpec,
): RunningInstance['addresses'] | undefined {
  if (hasOwnNetwork(service)) return undefined;
  const ports = service.namespaces?.network === 'host' ? service.ports : [];
  return ports.map(port => ({ service: service.name, port, address: `127.0.0.1:${port}` }));
}

export function toPrivileges(service: ServiceSpec, hasDefaultCapabilities: boolean) {
  const { add, drop } = resolveCapabilities(service, hasDefaultCapabilities);
  const { securityOptions = [] } = service;
  return {
    Privileged: service.isPrivileged ?? false,
    CapAdd: add,
    CapDrop: drop,
    SecurityOpt: [
      ...(mayGainPrivileges(service, hasDefaultCapabilities) ? [] : ['no-new-privileges']),
      ...securityOptions.filter(option => !isNoNewPrivileges(option)).map(normalizeSecurityOption),
    ],
    Sysctls: {
      // Lets a service without capabilities bind port 80 in its own namespace.
      ...(hasOwnNetwork(service) && { 'net.ipv4.ip_unprivileged_port_start': '0' }),
      ...service.sysctls,
    },
    GroupAdd: service.groups,
    Runtime: service.runtime,
    ReadonlyRootfs: service.isReadOnly,
    Devices: service.devices?.map(({ source, target, permissions }) => ({
      PathOnHost: source,
      PathInContainer: target,
      CgroupPermissions: permissions,
    })),
    DeviceCgroupRules: service.deviceCgroupRules,
    DeviceRequests: service.deviceRequests?.map(({ driver, count, ids, capabilities }) => ({
      Driver: driver,
      Count: count ?? (ids === undefined ? -1 : 0),
      DeviceIDs: ids,
      Capabilities: [capabilities],
    })),
  } satisfies HostConfig;
}

/** @param getContainerName Returns the container of another service of the unit. */
export function toNamespaces(
  { namespaces = {} }: ServiceSpec,
  getContainerName: (service: string) => string,
) {
  const resolve = (mode: string | undefined): string | undefined =>
    mode?.replace(/^service:(.*)$/s, (_, name) => `container:${getContainerName(name)}`);
  return {
    NetworkMode: resolve(namespaces.network),
    PidMode: resolve(namespaces.pid),
    IpcMode: resolve(namespaces.ipc),
    UTSMode: namespaces.uts,
    UsernsMode: namespaces.user,
    CgroupnsMode: namespaces.cgroup,
  };
}

export function toLimits(service: ServiceSpec) {
  const { memoryMib, memoryReservationMib = 0, cpuMille, isStandard, ulimits } = service;
  return {
    PidsLimit: service.pidsMax ?? (isStandard === true ? standardPidsMax : defaultPidsMax),
    // Allow no swap, which would only delay the out-of-memory kill.
    ...(memoryMib > 0 && { Memory: memoryMib * mebibyte, MemorySwap: memoryMib * mebibyte }),
    ...(memoryReservationMib > 0 && { MemoryReservation: memoryReservationMib * mebibyte }),
    ...(cpuMille > 0 && { NanoCpus: cpuMille * nanoCpusPerMille }),
    CpuShares: service.cpuShares,
    CpusetCpus: service.cpuSet,
    ShmSize: service.shmBytes,
    Ulimits:
      ulimits &&
      Object.entries(ulimits).map(([Name, { soft, hard }]) => ({ Name, Soft: soft, Hard: hard })),
  } satisfies HostConfig;
}
