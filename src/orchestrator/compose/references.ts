import type { ComposeDocument } from './document-keys.ts';
import type { ComposeService } from './service-keys.ts';

/** Throws a validation error for the value at `path` in the compose file. */
export type Reject = (path: readonly PropertyKey[], problem: string) => never;

/** Checks that everything a service refers to is defined and that `depends_on` has no cycles. */
export function checkReferences(document: ComposeDocument, reject: Reject): void {
  const { services } = document;
  for (const [name, service] of Object.entries(services)) {
    for (const { key, among: definitions, used: referencedNames } of listReferences(
      service,
      document,
    )) {
      const undefinedReference = referencedNames.find(
        reference => !Object.hasOwn(definitions, reference),
      );
      if (undefinedReference === undefined) continue;
      const message = `refers to ${JSON.stringify(undefinedReference)}, which is not in the top-level ${key}`;
      reject(['services', name, key], message);
    }
    const undefinedReference = Object.keys(service.depends_on).find(
      reference => !Object.hasOwn(services, reference),
    );
    if (undefinedReference === undefined) continue;
    const message = `refers to ${JSON.stringify(undefinedReference)}, which is not a service in this file`;
    reject(['services', name, 'depends_on'], message);
  }
  rejectCycles(services, reject);
}

const implicitNetworks = { default: {} };

const listReferences = (service: ComposeService, document: ComposeDocument) => [
  {
    key: 'networks',
    among: { ...implicitNetworks, ...document.networks },
    used: Object.keys(service.networks),
  },
  { key: 'volumes', among: document.volumes, used: listNamedVolumes(service) },
  { key: 'secrets', among: document.secrets, used: service.secrets.map(({ source }) => source) },
  { key: 'configs', among: document.configs, used: service.configs.map(({ source }) => source) },
];

export const listNamedVolumes = ({ volumes }: ComposeService): readonly string[] =>
  volumes.flatMap(({ type, source }) => (type === 'volume' && source !== undefined ? source : []));

/** Returns true if the service has writable storage that two concurrent instances would share. */
export const isStateful = ({ volumes }: ComposeService): boolean =>
  volumes.some(
    ({ type, read_only: isReadOnly }) => type === 'volume' || (type === 'bind' && !isReadOnly),
  );

function rejectCycles(services: ComposeDocument['services'], reject: Reject): void {
  const checkedServices = new Set<string>();
  const visit = (name: string, path: readonly string[]): void => {
    if (path.includes(name)) {
      const cycle = [...path.slice(path.indexOf(name)), name].join(' -> ');
      reject(['services', name, 'depends_on'], `has a dependency cycle: ${cycle}`);
    }
    if (checkedServices.has(name)) return;
    for (const dependency of Object.keys(services[name]?.depends_on ?? {}))
      visit(dependency, [...path, name]);
    checkedServices.add(name);
  };
  for (const name of Object.keys(services)) visit(name, []);
}
