import type { ComposeDocument } from './document-keys.ts';
import type { WrittenService } from './service-keys.ts';

/** Tells that a document cannot be deployed, and where in it that stands. */
export type Refuse = (path: readonly PropertyKey[], problem: string) => never;

/** Whatever a service names must be there, and nothing may wait for itself. */
export function checkReferences(document: ComposeDocument, refuse: Refuse): void {
  const { services } = document;
  for (const [name, service] of Object.entries(services)) {
    for (const { key, among, used } of referencesOf(service, document)) {
      const missing = used.find(one => !Object.hasOwn(among, one));
      if (missing === undefined) continue;
      const what = `names ${JSON.stringify(missing)}, which is not among the ${key} at the top`;
      refuse(['services', name, key], what);
    }
    const missing = Object.keys(service.depends_on).find(one => !Object.hasOwn(services, one));
    if (missing === undefined) continue;
    const what = `names ${JSON.stringify(missing)}, which is no service of the document`;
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

/** Those that have a name. */
export const volumesOf = ({ volumes }: WrittenService): readonly string[] =>
  volumes.flatMap(({ type, source }) => (type === 'volume' && source !== undefined ? source : []));

/** It has data on its server, or may have: two of them at once would write into the same. */
export const keepsData = ({ volumes }: WrittenService): boolean =>
  volumes.some(
    ({ type, read_only: isReadOnly }) => type === 'volume' || (type === 'bind' && !isReadOnly),
  );

function refuseCircles(services: ComposeDocument['services'], refuse: Refuse): void {
  const finished = new Set<string>();
  const visit = (name: string, way: readonly string[]): void => {
    if (way.includes(name)) {
      const circle = [...way.slice(way.indexOf(name)), name].join(', which waits for ');
      refuse(['services', name, 'depends_on'], `is a circle: ${circle}`);
    }
    if (finished.has(name)) return;
    for (const next of Object.keys(services[name]?.depends_on ?? {})) visit(next, [...way, name]);
    finished.add(name);
  };
  for (const name of Object.keys(services)) visit(name, []);
}
