import type { ComposeDocument } from './document-keys.ts';
import type { WrittenService } from './service-keys.ts';

/** Throws a validation error for the value at `path` in the compose file. */
export type Refuse = (path: readonly PropertyKey[], problem: string) => never;

/** Checks that everything a service refers to is defined and that `depends_on` has no cycles. */
export function checkReferences(document: ComposeDocument, refuse: Refuse): void {
  const { services } = document;
  for (const [name, service] of Object.entries(services)) {
    for (const { key, among, used } of referencesOf(service, document)) {
      const missing = used.find(one => !Object.hasOwn(among, one));
      if (missing === undefined) continue;
      const what = `refers to ${JSON.stringify(missing)}, which is not in the top-level ${key}`;
      refuse(['services', name, key], what);
    }
    const missing = Object.keys(service.depends_on).find(one => !Object.hasOwn(services, one));
    if (missing === undefined) continue;
    const what = `refers to ${JSON.stringify(missing)}, which is not a service in this file`;
    refuse(['services', name, 'depends_on'], what);
  }
  refuseCircles(services, refuse);
}

const ownNetworks = { default: {} };

const referencesOf = (service: WrittenService, document: ComposeDocument) => [
  {
    key: 'networks',
    among: { ...ownNetworks, ...document.networks },
    used: Object.keys(service.networks),
  },
  { key: 'volumes', among: document.volumes, used: volumesOf(service) },
  { key: 'secrets', among: document.secrets, used: service.secrets.map(({ source }) => source) },
  { key: 'configs', among: document.configs, used: service.configs.map(({ source }) => source) },
];

export const volumesOf = ({ volumes }: WrittenService): readonly string[] =>
  volumes.flatMap(({ type, source }) => (type === 'volume' && source !== undefined ? source : []));

/** Returns true if the service has writable storage that two concurrent instances would share. */
export const keepsData = ({ volumes }: WrittenService): boolean =>
  volumes.some(
    ({ type, read_only: isReadOnly }) => type === 'volume' || (type === 'bind' && !isReadOnly),
  );

function refuseCircles(services: ComposeDocument['services'], refuse: Refuse): void {
  const finished = new Set<string>();
  const visit = (name: string, way: readonly string[]): void => {
    if (way.includes(name)) {
      const circle = [...way.slice(way.indexOf(name)), name].join(' -> ');
      refuse(['services', name, 'depends_on'], `has a dependency cycle: ${circle}`);
    }
    if (finished.has(name)) return;
    for (const next of Object.keys(services[name]?.depends_on ?? {})) visit(next, [...way, name]);
    finished.add(name);
  };
  for (const name of Object.keys(services)) visit(name, []);
}
