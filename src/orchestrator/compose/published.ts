import { canonicalHost, hostName, parseHost } from '../../common/addresses.ts';
import type { Published } from '../../machines/services/unit.ts';
import type { ComposeDocument } from './document-keys.ts';
import type { NamedService } from './groups.ts';
import type { Refuse } from './references.ts';

/** Restrictions on the ports and addresses that services may publish. */
export type PortRules = {
  /** Ports used by the cluster itself. */
  readonly takenPorts: ReadonlySet<number>;
  /** Addresses allowed in addition to 127.0.0.1. */
  readonly addresses: readonly string[];
};

/** Lower ports are privileged. */
const firstPort = 1024;
const loopback = '127.0.0.1';

export const publishedBy = ([name, { ports }]: NamedService): readonly Published[] =>
  ports.flatMap(({ host_ip: host, published = [], target }) =>
    published.map((port, place) => ({
      host: hostName(parseHost(host) ?? host),
      ...{ port, service: name, target: target[place] ?? port },
    })),
  );

/** Rejects published ports that are privileged, reserved, duplicated or on a disallowed address. */
export function checkPorts({ services }: ComposeDocument, rules: PortRules, refuse: Refuse): void {
  const users = new Map<number, string>();
  for (const one of Object.entries(services)) {
    const path = ['services', one[0], 'ports'];
    for (const published of publishedBy(one)) {
      const user = users.get(published.port);
      const taken = user === undefined ? undefined : `, which ${user} already publishes`;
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
    return `, which violates the rule "free port": expected ${firstPort} or more`;
  if (takenPorts.has(port))
    return ', which violates the rule "free port": the cluster uses this port';
  if ([loopback, ...addresses].map(canonicalHost).includes(canonicalHost(host))) return undefined;
  return ` on ${host}, which violates the rule "loopback": expected ${loopback}`;
}
