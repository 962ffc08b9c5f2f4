import type { z } from 'zod';
import type { serviceSpecSchema } from '../../spec/unit-spec.ts';
import { createFatalError } from '../diagnostics.ts';
import type { ComposeDocument } from '../keys/document-keys.ts';
import type { ComposeService } from '../keys/service-keys.ts';
import type { Project } from '../project/read-project.ts';
import { getReferencedService } from './dependencies.ts';

type NetworkFields = Pick<z.input<typeof serviceSpecSchema>, 'aliases'> & {
  readonly networks: string[];
};
type Resource = Pick<ComposeDocument['volumes'][string], 'external' | 'name'>;

/** Limit on the total length of a service's aliases. Each counts once for each of its networks. */
const aliasesMaxLength = 32 * 1024;

/** Returns the engine's name of an external network or volume, and undefined for any other. */
export function getExternalName(key: string, resource: Resource | undefined): string | undefined {
  if (!resource?.external) return undefined;
  return resource.external === true ? (resource.name ?? key) : resource.external.name;
}

export const getDefinition = <Value>(
  definitions: Readonly<Record<string, Value>>,
  name: string,
): Value | undefined => (Object.hasOwn(definitions, name) ? definitions[name] : undefined);

const hasOwnNetworkStack = ({ network_mode: mode = 'bridge' }: ComposeService): boolean =>
  ['bridge', 'default'].includes(mode);

/** Lists the networks that a service joins in Compose. */
export function listJoinedNetworks(service: ComposeService): string[] {
  const names = Object.keys(service.networks);
  if (!hasOwnNetworkStack(service)) return [];
  return names.length === 0 ? ['default'] : names;
}

/** Returns a container's networks and its names on them. */
export function translateNetworks(
  project: Project,
  [name, service]: readonly [string, ComposeService],
  isAloneInUnit: boolean,
): NetworkFields {
  const { document, dialect } = project;
  checkNetworks(project, name, service);
  const linkAliases = Object.values(document.services).flatMap(({ links }) =>
    links.flatMap(link => (getReferencedService(link) === name ? link.split(':').slice(1) : [])),
  );
  const commonAliases = new Set([
    service.container_name ?? name,
    service.hostname ?? name,
    ...linkAliases,
  ]);
  const needsNoNetwork =
    dialect.sharingScope === 'unit' && isAloneInUnit && Object.keys(service.networks).length === 0;
  const networks = needsNoNetwork ? [] : listJoinedNetworks(service);
  let aliasesLength = 0;
  const aliases = networks.flatMap(network => {
    const names = [...(getDefinition(service.networks, network)?.aliases ?? []), ...commonAliases];
    const otherNames = [...new Set(names)].filter(alias => alias !== name);
    // Stop early, because every network repeats the common aliases.
    aliasesLength += otherNames.reduce((sum, alias) => sum + alias.length, 0);
    if (aliasesLength > aliasesMaxLength) {
      const message = `the aliases of "services.${name}" on all its networks exceed ${aliasesMaxLength / 1024} KiB: use fewer aliases or links`;
      throw createFatalError('tooLarge', project.report.locate(['services', name]), message);
    }
    return otherNames.length === 0 ? [] : [[network, otherNames] as const];
  });
  return { networks, ...(aliases.length > 0 && { aliases: Object.fromEntries(aliases) }) };
}

/** Returns the properties of a unit's networks. */
export function describeNetworks({ document }: Project, networks: readonly string[]) {
  const definitions = networks.map(name => [name, getDefinition(document.networks, name)] as const);
  const externalNames = definitions.flatMap(([name, definition]) => {
    const externalName = getExternalName(name, definition);
    return externalName === undefined ? [] : [[name, externalName] as const];
  });
  return {
    internalNetworks: definitions.flatMap(([name, definition]) =>
      definition?.internal && !definition.external ? name : [],
    ),
    externalNetworks: Object.fromEntries(externalNames),
  };
}

function checkNetworks({ document, report }: Project, name: string, service: ComposeService): void {
  const path = ['services', name, 'networks'];
  if (service.network_mode !== undefined && Object.keys(service.networks).length > 0)
    report.error(path, 'conflicts with "network_mode"; remove one');
  else if (service.network_mode !== undefined && hasOwnNetworkStack(service))
    report.warn(
      ['services', name, 'network_mode'],
      'is ignored: the service joins the default network',
    );
  for (const network of listJoinedNetworks(service)) {
    const definition = getDefinition(document.networks, network);
    if (definition === undefined && network !== 'default')
      report.error(
        path,
        `refers to ${JSON.stringify(network)}, which is not in the top-level networks`,
      );
    if (definition !== undefined && !definition.external)
      checkDefinition(report, network, definition);
  }
}

function checkDefinition(
  report: Project['report'],
  network: string,
  definition: ComposeDocument['networks'][string],
): void {
  if (definition.name !== undefined)
    report.warn(
      ['networks', network, 'name'],
      'is ignored: network names are generated per deployment',
    );
  if (['bridge', 'overlay'].includes(definition.driver ?? 'bridge')) return;
  const advice = 'create any other network on the servers and declare it "external"';
  report.error(
    ['networks', network, 'driver'],
    `is ${JSON.stringify(definition.driver)}, expected "bridge": ${advice}`,
  );
}
