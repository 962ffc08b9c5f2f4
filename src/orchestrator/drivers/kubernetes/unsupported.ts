import { listKubernetesRefusals } from '../../spec/kubernetes-support.ts';
import type { ServiceSpec, UnitSpec } from '../../spec/unit-spec.ts';
import { isNoNewPrivileges } from '../container/container-isolation.ts';

/* Settings that a pod cannot express, by their Compose keys. */

type Checks = Readonly<Record<string, unknown>>;

const listIgnored = (service: ServiceSpec, unit: UnitSpec): Checks => ({
  ulimits: service.ulimits,
  pids_limit: service.pidsMax,
  init: service.hasInit,
  cpu_shares: service.cpuShares,
  cpuset: service.cpuSet,
  domainname: service.domainName,
  uts: service.namespaces?.uts,
  cgroup: service.namespaces?.cgroup,
  labels: Object.keys(service.labels).length,
  stop_signal: service.stopSignal !== 'SIGTERM',
  security_opt: service.securityOptions?.some(option => !isNoNewPrivileges(option)),
  'tmpfs options': service.tmpfsOptions,
  'mount propagation': service.mounts.some(({ propagation }) => propagation !== undefined),
  'internal networks': unit.internalNetworks?.length,
  'healthcheck without a test': Object.keys(service.imageHealth ?? {}).length,
});

const listKeys = (checks: Checks): string =>
  Object.keys(checks)
    .filter(key => checks[key])
    .join(', ');

/** Throws if the unit cannot run as a pod. Returns a warning for each service with ignored settings. */
export function checkSupport(unit: UnitSpec): string[] {
  return unit.services.flatMap(service => {
    const refused = listKubernetesRefusals(service, unit).join(', ');
    if (refused !== '')
      throw new Error(`${service.name}: the Kubernetes driver does not support ${refused}`);
    const ignored = listKeys(listIgnored(service, unit));
    return ignored === '' ? [] : `${service.name}: the Kubernetes driver ignores ${ignored}`;
  });
}
