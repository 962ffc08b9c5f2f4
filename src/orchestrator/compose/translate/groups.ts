import { switchDialectAdvice } from '../dialect.ts';
import type { Project } from '../project/read-project.ts';
import { type Dependency, findCycle, listNamespaceOwners } from './dependencies.ts';
import { getDefinition, getExternalName, listJoinedNetworks } from './networks.ts';
import type { TranslatedService } from './service-spec.ts';

/** The services of one unit, in file order. */
export type ServiceGroup = readonly [TranslatedService, ...TranslatedService[]];

/** Groups the services that must run together, in file order. */
export function groupServices(
  project: Project,
  services: readonly TranslatedService[],
): readonly ServiceGroup[] {
  /** A union-find structure over keys such as `service web` and `volume data`. */
  const parents = new Map<string, string>();
  const findRoot = (key: string): string => {
    let root = key;
    for (let parent = parents.get(root); parent !== undefined; parent = parents.get(root))
      root = parent;
    return root;
  };
  for (const service of services) {
    for (const key of listColocationKeys(project, service)) {
      const [root, otherRoot] = [findRoot(`service ${service.name}`), findRoot(key)];
      if (root !== otherRoot) parents.set(otherRoot, root);
    }
  }
  const groups = new Map<string, ServiceGroup>();
  for (const service of services) {
    const root = findRoot(`service ${service.name}`);
    const members = groups.get(root);
    groups.set(root, members === undefined ? [service] : [...members, service]);
  }
  return [...groups.values()];
}

function listColocationKeys(
  project: Project,
  { service, spec, dependencies }: TranslatedService,
): readonly string[] {
  const namespaceKeys = listNamespaceOwners(project, service).map(name => `service ${name}`);
  if (project.dialect.sharingScope === 'deployment' || project.document['x-split'] !== undefined)
    return namespaceKeys;
  return [
    ...dependencies.map(dependency => `service ${dependency.service}`),
    ...spec.mounts.flatMap(({ kind, source }) => (kind === 'folder' ? [] : `${kind} ${source}`)),
    // The default network is shared by all services, so it does not force them onto one server.
    ...Object.keys(service.networks).flatMap(name => (name === 'default' ? [] : `network ${name}`)),
  ];
}

/** Lists a unit's dependencies on other units. All of its services wait for each of them. */
export function listOutsideDependencies({ report }: Project, group: ServiceGroup): Dependency[] {
  const toKey = ({ service, condition }: Dependency): string => `${service} ${condition}`;
  const outside = group
    .flatMap(({ dependencies }) => dependencies)
    .filter(({ service }) => !group.some(({ name }) => name === service));
  const dependencyByKey = new Map(outside.map(dependency => [toKey(dependency), dependency]));
  for (const { name, dependencies } of group) {
    if (dependencies.filter(own => dependencyByKey.has(toKey(own))).length === dependencyByKey.size)
      continue;
    const problem = 'also covers the dependencies of the services that share its namespaces';
    report.warn(['services', name, 'depends_on'], problem);
  }
  return [...dependencyByKey.values()];
}

/** Reports dependency cycles, and services that cannot reach each other as they could in Compose. */
export function checkGroups(project: Project, groups: readonly ServiceGroup[]): void {
  const services = groups.flat();
  const unitByService = new Map(
    groups.flatMap(group => group.map(({ name }) => [name, group[0].name] as const)),
  );
  const listOtherUnits = (group: ServiceGroup): string[] =>
    group
      .flatMap(({ dependencies }) =>
        dependencies.map(({ service }) => unitByService.get(service) ?? ''),
      )
      .filter(unit => unit !== group[0].name);
  const cycle =
    findCycle(
      new Map(
        services.map(({ name, dependencies }) => [
          name,
          dependencies.map(({ service }) => service),
        ]),
      ),
    ) ?? findCycle(new Map(groups.map(group => [group[0].name, listOtherUnits(group)])));
  if (cycle !== undefined)
    project.report.error(
      ['services', cycle[0] ?? '', 'depends_on'],
      `has a dependency cycle: ${cycle.join(' -> ')}`,
    );
  for (const group of groups) {
    for (const member of group) {
      const outsiders = services.filter(other => !group.includes(other));
      warnOfDependencies(project, member, outsiders);
      if (project.driver === 'docker') warnOfUnreachable(project, member, outsiders);
    }
  }
}

function warnOfDependencies(
  { dialect, driver, report }: Project,
  { name, dependencies }: TranslatedService,
  outsiders: readonly TranslatedService[],
): void {
  if (!dependencies.some(({ service }) => outsiders.some(other => other.name === service))) return;
  const path = ['services', name, 'depends_on'];
  if (dialect.sharingScope === 'unit')
    report.warn(path, 'is ignored: x-split places each service independently');
  else if (driver === 'process')
    report.warn(
      path,
      'only orders the start: a process reaches another through its published port',
    );
}

function warnOfUnreachable(
  { dialect, document, report }: Project,
  { name, service }: TranslatedService,
  outsiders: readonly TranslatedService[],
): void {
  const networks = new Set(listJoinedNetworks(service));
  const isExternal = (network: string): boolean =>
    getExternalName(network, getDefinition(document.networks, network)) !== undefined;
  const unreachable = outsiders.filter(other => {
    const shared = listJoinedNetworks(other.service).filter(network => networks.has(network));
    return shared.length > 0 && (dialect.sharingScope === 'unit' || shared.every(isExternal));
  });
  if (unreachable.length === 0) return;
  const names = unreachable
    .slice(0, 5)
    .map(other => other.name)
    .join(', ');
  const reason =
    dialect.sharingScope === 'unit'
      ? `by name: with ServiceType, each unit has its own networks; ${switchDialectAdvice}`
      : 'on another server: they share only an external network; add the network "default" to both';
  report.warn(
    ['services', name],
    `cannot reach ${names}${unreachable.length > 5 ? ' and others' : ''} ${reason}`,
  );
}
