import type { ComposeDocument } from './document-keys.ts';
import { volumesOf } from './references.ts';
import type { WrittenService } from './service-keys.ts';

export type NamedService = readonly [name: string, service: WrittenService];

/**
 * The services that stay together, in the order of the document: they wait for each other, or share
 * a volume or a network of their own, and neither leaves its server.
 */
export function groupsOf({
  services,
  ...document
}: ComposeDocument): readonly (readonly NamedService[])[] {
  const all = Object.entries(services);
  if (document['x-split'] === 'service') return all.map(one => [one]);
  const groupOf = new Map<string, Set<string>>();
  /** By what they have in common, such as `volume data`. */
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
  // All are in the network that everybody is in.
  ...Object.keys(service.networks).flatMap(name => (name === 'default' ? [] : `network ${name}`)),
];
