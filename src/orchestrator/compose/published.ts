import { canonicalHost, hostName, parseHost } from '../../common/addresses.ts';
import type { Published } from '../../machines/services/unit.ts';
import type { ComposeDocument } from './document-keys.ts';
import type { NamedService } from './groups.ts';
import type { Refuse } from './references.ts';

/** What servers may listen on for services. */
export type PortRules = {
  /** Those of the cluster itself. */
  readonly takenPorts: ReadonlySet<number>;
  /** Beside 127.0.0.1. */
  readonly addresses: readonly string[];
};

/** Below them, only the administrator of a machine may listen. */
const firstPort = 1024;
const loopback = '127.0.0.1';

export const publishedBy = ([name, { ports }]: NamedService): readonly Published[] =>
  ports.flatMap(({ host_ip: host, published = [], target }) =>
    published.map((port, place) => ({
      host: hostName(parseHost(host) ?? host),
      ...{ port, service: name, target: target[place] ?? port },
    })),
  );

/** Refuses ports that are not free for services, or that two of them want. */
export function checkPorts({ services }: ComposeDocument, rules: PortRules, refuse: Refuse): void {
  const users = new Map<number, string>();
  for (const one of Object.entries(services)) {
    const path = ['services', one[0], 'ports'];
    for (const published of publishedBy(one)) {
      const user = users.get(published.port);
      const taken = user === undefined ? undefined : `, as ${user} does already`;
      const problem = taken ?? problemOf(published, rules);
      if (problem !== undefined) refuse(path, `publishes ${published.port}${problem}`);
      users.set(published.port, one[0]);
    }
  }
}

function problemOf(
  { host, port }: Published,
  { takenPorts, addresses }: PortRules,
): string | undefined {
  if (port < firstPort)
    return `, which the rule "free port" refuses: expected ${firstPort} or more`;
  if (takenPorts.has(port)) return ', which the rule "free port" refuses: the cluster has it';
  if ([loopback, ...addresses].map(canonicalHost).includes(canonicalHost(host))) return undefined;
  return ` on ${host}, which the rule "loopback" refuses: expected ${loopback}`;
}
