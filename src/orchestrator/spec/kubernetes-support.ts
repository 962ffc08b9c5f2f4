import { isSeed } from './container-settings.ts';
import type { ServiceSpec, UnitSpec } from './unit-spec.ts';

/**
 * Lists the settings that a pod cannot express, and without which the service would misbehave or
 * lose data. They are named by their Compose keys.
 */
export function listKubernetesRefusals(service: ServiceSpec, unit: UnitSpec): string[] {
  const checks = {
    devices: service.devices?.length || service.deviceRequests?.length,
    device_cgroup_rules: service.deviceCgroupRules?.length,
    driver_opts: service.mounts.some(({ source }) =>
      Object.hasOwn(unit.volumeOptions ?? {}, source),
    ),
    'external networks': Object.keys(unit.externalNetworks ?? {}).length,
    'network_mode: none': service.namespaces?.network === 'none',
    'writable project directories (add ":ro")': service.inlineFiles?.some(isSeed),
    'an empty entrypoint without a command':
      service.entrypoint?.length === 0 && service.command.length === 0,
  };
  return Object.entries(checks).flatMap(([setting, isUsed]) => (isUsed ? setting : []));
}
