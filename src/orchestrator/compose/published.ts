import { canonicalHost, parseHost, resolveLocalhost } from '../../common/addresses.ts';
import type { PublishedPort } from '../../machines/services/unit.ts';
import type { ComposeDocument } from './document-keys.ts';
import type { NamedService } from './groups.ts';
import type { Reject } from './references.ts';

/** Restrictions on the ports and addresses that services may publish. */
export type PortRules = {
  /** Ports used by the cluster itself. */
  readonly takenPorts: ReadonlySet<number>;
  /** Addresses allowed in addition to 127.0.0.1. */
  readonly addresses: readonly string[];
};

/** Lower ports are privileged. */
const unprivilegedPortMin = 1024;
const loopbackHost = '127.0.0.1';

export const listPublishedPorts = ([name, { ports }]: NamedService): readonly PublishedPort[] =>
  ports.flatMap(({ host_ip: host, published = [], target }) =>
    published.map((port, index) => ({
      host: resolveLocalhost(parseHost(host) ?? host),
      ...{ port, service: name, target: target[index] ?? port },
    })),
  );

/** Rejects published ports that are privileged, reserved, duplicated or on a disallowed address. */
export function checkPorts({ services }: ComposeDocument, rules: PortRules, reject: Reject): void {
  const serviceByPort = new Map<number, string>();
  for (const entry of Object.entries(services)) {
    const path = ['services', entry[0], 'ports'];
    for (const publishedPort of listPublishedPorts(entry)) {
      const publishingService = serviceByPort.get(publishedPort.port);
      const conflictMessage =
        publishingService === undefined
          ? undefined
          : `, which ${publishingService} already publishes`;
      const problem = conflictMessage ?? findViolation(publishedPort, rules);
      if (problem !== undefined) reject(path, `publishes ${publishedPort.port}${problem}`);
      serviceByPort.set(publishedPort.port, entry[0]);
    }
  }
}

function findViolation(
  { host, port }: PublishedPort,
  { takenPorts, addresses }: PortRules,
): string | undefined {
  if (port < unprivilegedPortMin)
    return `, which violates the rule "free port": expected ${unprivilegedPortMin} or more`;
  if (takenPorts.has(port))
    return ', which violates the rule "free port": the cluster uses this port';
  if ([loopbackHost, ...addresses].map(canonicalHost).includes(canonicalHost(host)))
    return undefined;
  return ` on ${host}, which violates the rule "loopback": expected ${loopbackHost}`;
}
