import type { z } from 'zod';
import type { containerSettingsShape } from '../../spec/container-settings.ts';
import type { serviceSpecSchema } from '../../spec/unit-spec.ts';
import type { ComposeService } from '../keys/service-keys.ts';
import type { Project } from '../project/read-project.ts';
import { findNamespaceOwner } from './dependencies.ts';

export type ServiceSpecInput = z.input<typeof serviceSpecSchema>;
type Settings = Pick<ServiceSpecInput, keyof typeof containerSettingsShape>;
type Warn = (key: string, problem: string) => void;

/** Returns the members that have a value other than false, an empty list or an empty object. */
export function omitUnset<Value extends object>(value: Value): Partial<Value> {
  const isSet = (member: unknown): boolean =>
    typeof member === 'object' && member !== null
      ? Object.keys(member).length > 0
      : member !== undefined && member !== false;
  return Object.fromEntries(
    Object.entries(value).filter(([, member]) => isSet(member)),
  ) as Partial<Value>;
}

/** Translates the keys that only container engines understand. */
export function translateContainerSettings(
  project: Project,
  [name, service]: readonly [string, ComposeService],
): Settings {
  const warn: Warn = (key, problem) => project.report.warn(['services', name, key], problem);
  const { cap_add: add = [], cap_drop: drop = [] } = service;
  const { limits, reservations } = service.deploy?.resources ?? {};
  return omitUnset({
    isStandard: project.dialect.hasEngineDefaults,
    usesImageStopSignal: service.stop_signal === undefined,
    pullPolicy: translatePullPolicy(service.pull_policy, warn),
    platform: service.platform,
    runtime: service.runtime,
    capabilities: add.length + drop.length > 0 ? { add, drop } : undefined,
    isPrivileged: service.privileged,
    securityOptions: service.security_opt,
    namespaces: translateNamespaces(project, service),
    ...translateDevices(service),
    hostname: service.hostname,
    domainName: service.domainname,
    extraHosts: service.extra_hosts,
    dnsServers: service.dns,
    dnsSearch: service.dns_search,
    dnsOptions: service.dns_opt,
    hasTty: service.tty,
    isStdinOpen: service.stdin_open,
    groups: service.group_add,
    shmBytes: service.shm_size || undefined,
    pidsMax: (limits?.pids ?? service.pids_limit) || undefined,
    cpuShares: service.cpu_shares || undefined,
    cpuSet: service.cpuset,
    memoryReservationMib: (reservations?.memory ?? service.mem_reservation) || undefined,
    ulimits: service.ulimits,
    sysctls: service.sysctls,
    tmpfsOptions: omitUnset(
      Object.fromEntries(
        listTmpfsMounts(service).map(({ target, options }) => [target, options || undefined]),
      ),
    ) as Record<string, string>,
  });
}

export function listTmpfsMounts({ tmpfs, volumes }: ComposeService): ComposeService['tmpfs'] {
  const longFormMounts = volumes
    .filter(({ type }) => type === 'tmpfs')
    .map(({ target, tmpfs: { size, mode } = {}, read_only: isReadOnly }) => {
      const options = [
        size && `size=${size}`,
        mode && `mode=${mode.toString(8)}`,
        isReadOnly && 'ro',
      ];
      return { target, options: options.filter(Boolean).join(',') };
    });
  return [...new Map([...tmpfs, ...longFormMounts].map(mount => [mount.target, mount])).values()];
}

function translatePullPolicy(policy: string | undefined, warn: Warn): Settings['pullPolicy'] {
  if (policy === 'always' || policy === 'never') return policy;
  if (policy !== undefined && !['missing', 'if_not_present'].includes(policy))
    warn('pull_policy', `is ${policy}, which is treated as "missing"`);
  return undefined;
}

function translateNamespaces(project: Project, service: ComposeService): Settings['namespaces'] {
  const translate = (mode: string | undefined): string | undefined => {
    if (mode === 'bridge' || mode === 'default') return undefined;
    const owner = findNamespaceOwner(project, mode);
    if (owner !== undefined) return `service:${owner}`;
    return mode?.startsWith('container:') ? undefined : mode;
  };
  // The key schemas accept only the modes that the specification has.
  return omitUnset({
    network: translate(service.network_mode),
    pid: translate(service.pid),
    ipc: translate(service.ipc),
    uts: service.uts,
    user: service.userns_mode,
    cgroup: service.cgroup,
  }) as Settings['namespaces'];
}

function translateDevices(service: ComposeService): Settings {
  const { devices = [], gpus = [] } = service;
  const reserved = service.deploy?.resources?.reservations?.devices ?? [];
  // A name such as `nvidia.com/gpu=all` refers to the Container Device Interface.
  const cdiIds = devices.flatMap(({ source }) => (source.startsWith('/') ? [] : source));
  const requests = [...gpus, ...reserved].map(
    ({ driver, count, device_ids: ids, capabilities }) => ({
      ...omitUnset({ driver, ids, count: ids?.length ? undefined : (count ?? -1) }),
      capabilities: capabilities ?? ['gpu'],
    }),
  );
  return {
    devices: devices
      .filter(({ source }) => source.startsWith('/'))
      .map(({ source, target = source, permissions }) => ({ source, target, permissions })),
    deviceCgroupRules: service.device_cgroup_rules,
    deviceRequests: [
      ...requests,
      ...(cdiIds.length > 0 ? [{ driver: 'cdi', ids: cdiIds, capabilities: [] }] : []),
    ],
  };
}
