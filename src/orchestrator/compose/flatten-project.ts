import { Diagnostics } from './diagnostics.ts';
import { type ProjectInput, readProject } from './project/read-project.ts';
import { toPlainData } from './syntax/tree.ts';
import { readEnvironment, readLabels } from './translate/service-spec.ts';

type Fields = Readonly<Record<string, unknown>>;

/**
 * Returns a valid project as one JSON document that needs no variables, profiles, overrides or
 * `env_file`s. Other references to local files remain, such as the `file` of a secret.
 */
export function flattenProject(input: ProjectInput): string {
  const project = readProject(input, new Diagnostics());
  const root = toPlainData(project.tree) as Fields & { readonly services: Record<string, Fields> };
  const services = Object.entries(project.document.services).map(service => {
    const [name] = service;
    const fields = {
      ...root.services[name],
      environment: readEnvironment(project, service),
      labels: readLabels(project, service),
      env_file: undefined,
      label_file: undefined,
      profiles: undefined,
    };
    return [name, fields];
  });
  const document = { ...root, name: project.name, services: Object.fromEntries(services) };
  return JSON.stringify(document, (_, value) =>
    // The variables are already replaced, so a remaining dollar sign is text.
    typeof value === 'string' ? value.split('$').join('$$') : value,
  );
}
