import type { ComposeDocument } from './document-keys.ts';
import { volumesOf } from './references.ts';
import type { WrittenService } from './service-keys.ts';

export type NamedService = readonly [name: string, service: WrittenService];

/**
 * Groups the services that must run on the same server, in file order. Services are grouped if one
 * depends on the other, or if they share a named volume or a non-default network.
 */
export function groupsOf({
  services,
  ...document
}: ComposeDocument): readonly (readonly NamedService[])[] {
  const all = Object.entries(services);
  if (document['x-split'] === 'service') return all.map(one => [one]);
  const groupOf = new Map<string, Set<string>>();
  /** Merges the groups of two keys, such as `service web` and `volume data`. */
  const join = (one: string, other: string): void => {
    const [into = new Set([one]), from = new Set([other])] = [groupOf.get(one), groupOf.get(other)];
    for (const name of from) into.add(name);
    for (const name of into) groupOf.set(name, into);
  };
  for (const [name, service] of all) {
    join(`service ${name}`, `service ${name}`);
    for (const tie of tiesOf(service)) join(`service ${name}`, tie);
  }
  const groups = new Map<Set<string> | undefined, NamedService[]>();
  for (const one of all) {
    const group = groupOf.get(`service ${one[0]}`);
    groups.set(group, [...(groups.get(group) ?? []), one]);
  }
  return [...groups.values()];
}

const tiesOf = (service: WrittenService): readonly string[] => [
  ...Object.keys(service.depends_on).map(name => `service ${name}`),
  ...volumesOf(service).map(name => `volume ${name}`),
  // The default network is shared by all services, so it does not force them onto one server.
  ...Object.keys(service.networks).flatMap(name => (name === 'default' ? [] : `network ${name}`)),
];
