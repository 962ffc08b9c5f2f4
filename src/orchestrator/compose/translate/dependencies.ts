import type { ComposeService } from '../keys/service-keys.ts';
import type { Project } from '../project/read-project.ts';

export type Dependency = {
  readonly service: string;
  readonly condition: 'started' | 'healthy' | 'completed';
};

const conditions = {
  service_started: 'started',
  service_healthy: 'healthy',
  service_completed_successfully: 'completed',
} as const;
const namespaceKeys = ['network_mode', 'pid', 'ipc'] as const;

export const getService = ({ document }: Project, name: string): ComposeService | undefined =>
  Object.hasOwn(document.services, name) ? document.services[name] : undefined;

/** Returns the service that `service:NAME` or `container:CONTAINER_NAME` refers to. */
export function findNamespaceOwner(project: Project, mode = ''): string | undefined {
  const [, kind, name] = /^(service|container):(.+)$/s.exec(mode) ?? [];
  if (kind !== 'container') return name;
  const services = Object.entries(project.document.services);
  return services.find(([, service]) => service.container_name === name)?.[0];
}

/** Lists the services whose namespaces this service joins. */
export const listNamespaceOwners = (project: Project, service: ComposeService): string[] =>
  namespaceKeys.flatMap(key => findNamespaceOwner(project, service[key]) ?? []);

/** Returns the service in an item of `links` or `volumes_from`, such as `db:ro`. */
export const getReferencedService = (item: string): string => item.split(':', 1)[0] ?? '';

/** Lists the services that must start first, and reports references to unknown services. */
export function listDependencies(
  project: Project,
  name: string,
  service: ComposeService,
): readonly Dependency[] {
  const { report, dialect } = project;
  const dependencies = new Map<string, Dependency['condition']>();
  const add = (key: string, other: string, condition: Dependency['condition']): void => {
    if (getService(project, other) !== undefined) {
      if (!dependencies.has(other)) dependencies.set(other, condition);
      return;
    }
    const reason = project.inactiveServices.has(other)
      ? 'whose profile is not active'
      : 'which is not a service in this file';
    report.error(['services', name, key], `refers to ${JSON.stringify(other)}, ${reason}`);
  };
  for (const [other, { condition, required }] of Object.entries(service.depends_on)) {
    if (required || getService(project, other)) add('depends_on', other, conditions[condition]);
  }
  for (const key of namespaceKeys) {
    const owner = findNamespaceOwner(project, service[key]);
    if (owner !== undefined) add(key, owner, 'started');
    else if (service[key]?.startsWith('container:'))
      report.error(['services', name, key], 'refers to a container outside this file');
  }
  for (const item of service.volumes_from)
    add('volumes_from', getReferencedService(item), 'started');
  // A link must not merge two units that 0.3.0 kept apart.
  if (dialect.sharingScope === 'deployment')
    for (const link of service.links) add('links', getReferencedService(link), 'started');
  return [...dependencies].map(([other, condition]) => ({ service: other, condition }));
}

/** Returns a cycle in a directed graph, with its first node repeated at the end. */
export function findCycle(graph: ReadonlyMap<string, readonly string[]>): string[] | undefined {
  const checkedNodes = new Set<string>();
  const visit = (node: string, path: readonly string[]): string[] | undefined => {
    if (path.includes(node)) return [...path.slice(path.indexOf(node)), node];
    if (checkedNodes.has(node)) return undefined;
    checkedNodes.add(node);
    return visitAll(graph.get(node) ?? [], [...path, node]);
  };
  const visitAll = (nodes: Iterable<string>, path: readonly string[]): string[] | undefined => {
    for (const node of nodes) {
      const cycle = visit(node, path);
      if (cycle !== undefined) return cycle;
    }
    return undefined;
  };
  return visitAll(graph.keys(), []);
}
