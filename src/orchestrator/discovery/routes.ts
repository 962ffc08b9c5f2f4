import { z } from 'zod';
import type { InstanceState } from '../../machines/services/instance.ts';
import type { Topology } from '../../machines/services/networks.ts';
import type { RelayRoute, RelayTarget } from './relay-protocol.ts';

const portsSchema = z.array(z.number().int().min(1).max(65_535)).readonly();
/** A running container and its open ports, as an agent announces them to the others. */
export const announcementSchema = z.object({
  id: z.string().regex(/^\w+$/),
  instance: z.string(),
  epoch: z.number(),
  service: z.string(),
  ports: z.object({ tcp: portsSchema, udp: portsSchema }),
});
export type Announcement = z.output<typeof announcementSchema>;

/** A container that a relay can reach: at `ip` if it is local, or else through its node's agent. */
export type Backend = Announcement & { readonly ip?: string };

/**
 * As in Compose, a name also leads to instances that are not healthy, but only on ports that no
 * healthy one serves. Lower ranks are preferred.
 */
const rankByState: Partial<Record<InstanceState, number>> = {
  healthy: 0,
  draining: 1,
  starting: 2,
  running: 2,
  unhealthy: 2,
  stopping: 3,
  overdue: 3,
};

/**
 * Builds the routing table of a service's relay. A port is open only while an instance listens on
 * it, so that scripts that wait for a port do not continue early.
 */
export function buildRoutes(
  service: string,
  { instances, movingTo }: Pick<Topology, 'instances' | 'movingTo'>,
  findBackends: (node: string) => readonly Backend[],
): RelayRoute[] {
  const candidates = instances.flatMap(({ id: instance, epoch, node, state, services }) => {
    const rank = rankByState[state];
    if (rank === undefined || !services.includes(service)) return [];
    // Until the instance is healthy, the move can be rolled back, which would lose its writes.
    if (node === movingTo && state !== 'healthy') return [];
    return findBackends(node)
      .filter(
        entry => entry.instance === instance && entry.epoch === epoch && entry.service === service,
      )
      .flatMap(backend => listTargets(backend, node).map(entry => ({ ...entry, rank })));
  });
  const routes = new Map<string, RelayRoute & { targets: RelayTarget[]; rank: number }>();
  for (const { protocol, port, target, rank } of candidates) {
    const key = `${port}/${protocol}`;
    const route = routes.get(key);
    if (route === undefined || rank < route.rank)
      routes.set(key, { place: { host: '0.0.0.0', port }, protocol, targets: [target], rank });
    else if (rank === route.rank) route.targets.push(target);
  }
  return Array.from(routes.values(), ({ rank: _, ...route }) => route);
}

const listTargets = ({ id, ip, ports }: Backend, node: string) =>
  (['tcp', 'udp'] as const).flatMap(protocol =>
    ports[protocol].map(port => ({
      protocol,
      port,
      target: ip === undefined ? { address: `${id}:${port}`, node } : { address: `${ip}:${port}` },
    })),
  );
