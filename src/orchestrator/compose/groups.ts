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
  const join = (key: string, other: string): void => {
    const [into = new Set([key]), from = new Set([other])] = [
      groupByKey.get(key),
      groupByKey.get(other),
    ];
    for (const name of from) into.add(name);
    for (const name of into) groupByKey.set(name, into);
  };
  for (const [name, service] of entries) {
    join(`service ${name}`, `service ${name}`);
    for (const link of listLinks(service)) join(`service ${name}`, link);
  }
  const groups = new Map<Set<string> | undefined, NamedService[]>();
  for (const entry of entries) {
    const group = groupByKey.get(`service ${entry[0]}`);
    groups.set(group, [...(groups.get(group) ?? []), entry]);
  }
  return [...groups.values()];
}

const listLinks = (service: ComposeService): readonly string[] => [
  ...Object.keys(service.depends_on).map(name => `service ${name}`),
  ...listNamedVolumes(service).map(name => `volume ${name}`),
  // The default network is shared by all services, so it does not force them onto one server.
  ...Object.keys(service.networks).flatMap(name => (name === 'default' ? [] : `network ${name}`)),
];
