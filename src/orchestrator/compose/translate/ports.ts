import { canonicalHost, parseHost, resolveLocalhost } from '../../../common/addresses.ts';
import { loopbackHost } from '../../../common/network.ts';
import { addressesMax } from '../../../machines/services/instance.ts';
import type { PublishedPort } from '../../../machines/services/unit.ts';
import { type AllowList, isAllowed } from '../../spec/requirements.ts';
import type { PortRange } from '../keys/port-keys.ts';
import type { ComposeService } from '../keys/service-keys.ts';
import type { Project } from '../project/read-project.ts';

export type ServicePorts = {
  readonly tcp: number[];
  readonly udp: number[];
  readonly publishes: readonly PublishedPort[];
};

const anyHost = '0.0.0.0';

const listPorts = ({ first, count }: PortRange): number[] =>
  Array.from({ length: count }, (_, index) => first + index);

export function translatePorts(
  project: Project,
  [name, service]: readonly [string, ComposeService],
  allow: AllowList | undefined,
): ServicePorts {
  const path = ['services', name, 'ports'];
  const { network_mode: networkMode = '' } = service;
  const hasNoOwnNetwork = /^(?:host|none)$/.test(networkMode);
  if (service.ports.length > 0 && hasNoOwnNetwork)
    project.report.warn(path, `is ignored: the service has network_mode ${networkMode}`);
  const [ports, exposed] = hasNoOwnNetwork ? [[], []] : [service.ports, service.expose];
  const ranges = [...exposed, ...ports.map(({ target }) => target)];
  // Count first, because a few ranges expand to a million ports.
  const portCount = ranges.reduce((sum, { count }) => sum + count, 0);
  if (portCount > 2 * addressesMax) {
    project.report.error(
      ['services', name],
      `has ${portCount} ports: expected at most ${addressesMax}`,
    );
    return { tcp: [], udp: [], publishes: [] };
  }
  const listTargets = (wanted: string): number[] =>
    ports.flatMap(({ target, protocol }) => (protocol === wanted ? listPorts(target) : []));
  const publishes = ports.flatMap(port => listPublished(project, name, port, allow));
  return {
    tcp: [...new Set([...exposed.flatMap(listPorts), ...listTargets('tcp')])],
    udp: [...new Set(listTargets('udp'))],
    publishes: [...new Map(publishes.map(port => [JSON.stringify(port), port])).values()],
  };
}

function listPublished(
  project: Project,
  service: string,
  { target, published, host_ip: address, protocol }: ComposeService['ports'][number],
  allow: AllowList | undefined,
): readonly PublishedPort[] {
  const warn = (problem: string): void =>
    project.report.warn(['services', service, 'ports'], problem);
  if (published === undefined) {
    warn(
      `does not publish ${target.first} on a random port: write "PORT:${target.first}" to publish it`,
    );
    return [];
  }
  if (published.count > target.count)
    warn(`publishes ${target.first} on ${published.first}, the first port of its range`);
  const host =
    address === undefined
      ? chooseDefaultHost(project, allow, warn)
      : resolveLocalhost(parseHost(address) ?? address);
  return listPorts(target).map((targetPort, index) => ({
    host,
    port: published.first + index,
    service,
    target: targetPort,
    ...(protocol === 'udp' && { protocol }),
  }));
}

function chooseDefaultHost(
  { dialect }: Project,
  allow: AllowList | undefined,
  warn: (problem: string) => void,
): string {
  if (!dialect.publishesOnAllAddresses) return loopbackHost;
  if (isAllowed({ key: 'ports', setting: 'addresses', value: anyHost }, allow ?? {}))
    return anyHost;
  warn(`is published only on ${loopbackHost}, unless workloads.allow.addresses has "${anyHost}"`);
  return loopbackHost;
}

/** Reports ports that the cluster uses, and ports that are published twice. */
export function checkPortConflicts(
  { report }: Project,
  publishes: readonly PublishedPort[],
  takenPorts: ReadonlySet<number>,
): void {
  const publisherByPort = new Map<string, PublishedPort>();
  for (const published of publishes) {
    const { port, service, host } = published;
    const isUdp = published.protocol === 'udp';
    const label = isUdp ? `${port}/udp` : `${port}`;
    const reject = (reason: string): void =>
      report.error(['services', service, 'ports'], `publishes ${label}, which ${reason}`);
    const other = publisherByPort.get(label);
    if (other !== undefined) {
      const isSameHost = canonicalHost(other.host) === canonicalHost(host);
      reject(`${other.service} already publishes${isSameHost ? '' : ': a port has one address'}`);
    } else if (!isUdp && takenPorts.has(port))
      reject('violates the rule "free port": the cluster uses this port');
    publisherByPort.set(label, published);
  }
}
