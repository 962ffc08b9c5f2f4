import type { ComposeDocument } from './document-keys.ts';
import { listNamedVolumes } from './references.ts';
import type { ComposeService } from './service-keys.ts';

export type NamedService = readonly [name: string, service: ComposeService];

/**
 * Groups the services that must run on the same server, in file order. Services are grouped if one
 * depends on the other, or if they share a named volume or a non-default network.
 */
export function groupServices({
  services,
  ...document
}: ComposeDocument): readonly (readonly NamedService[])[] {
  const entries = Object.entries(services);
  if (document['x-split'] === 'service') return entries.map(entry => [entry]);
  const groupByKey = new Map<string, Set<string>>();
  /** Merges the groups of two keys, such as `service web` and `volume data`. */
  const mergeGroups = (key: string, otherKey: string): void => {
    const [targetGroup = new Set([key]), sourceGroup = new Set([otherKey])] = [
      groupByKey.get(key),
      groupByKey.get(otherKey),
    ];
    for (const name of sourceGroup) targetGroup.add(name);
    for (const name of targetGroup) groupByKey.set(name, targetGroup);
  };
  for (const [name, service] of entries) {
    mergeGroups(`service ${name}`, `service ${name}`);
    for (const colocationKey of listColocationKeys(service))
      mergeGroups(`service ${name}`, colocationKey);
  }
  const groups = new Map<Set<string> | undefined, NamedService[]>();
  for (const entry of entries) {
    const group = groupByKey.get(`service ${entry[0]}`);
    groups.set(group, [...(groups.get(group) ?? []), entry]);
  }
  return [...groups.values()];
}

const listColocationKeys = (service: ComposeService): readonly string[] => [
  ...Object.keys(service.depends_on).map(name => `service ${name}`),
  ...listNamedVolumes(service).map(name => `volume ${name}`),
  // The default network is shared by all services, so it does not force them onto one server.
  ...Object.keys(service.networks).flatMap(name => (name === 'default' ? [] : `network ${name}`)),
];
