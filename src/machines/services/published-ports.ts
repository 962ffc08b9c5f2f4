import type { ValueOf } from '../../common/codec/codec.ts';
import { count, fields, list } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { Aborted } from '../contract/draft.ts';
import { query } from '../contract/machine.ts';
import { needs } from '../contract/permission.ts';
import { isUnreachable } from './fencing.ts';
import type { FleetView } from './fleet-view.ts';
import { type Instance, localAddressCodec, parseUdpAddress } from './instance.ts';
import { agentEndpointCodec, publishedPortsMax } from './node.ts';
import type { ServicesState } from './state.ts';
import {
  nodeNameCodec,
  type PublishedPort,
  publishedPortCodec,
  serviceNameCodec,
  type Unit,
} from './unit.ts';

/*
 * Published ports: every server listens on them and proxies connections to the service's instances.
 */

/** Lower ports are privileged. From level 7 on, each server's allow list decides about them. */
const publishedPortMin = 1024;

/** Aborts if a published port is privileged or already taken, or if there are too many. */
export function requirePortsAvailable(
  fleet: FleetView,
  name: string,
  units: readonly Unit[],
  level: number,
): void {
  const otherDeployments = fleet.deployments().filter(other => other.name !== name);
  const usedPorts = new Set(
    otherDeployments.flatMap(({ plan }) =>
      plan.units.flatMap(({ unit }) => unit.publishes.map(formatPort)),
    ),
  );
  for (const published of units.flatMap(({ publishes }) => publishes)) {
    const port = formatPort(published);
    if (published.port < publishedPortMin && level < featureLevels.udpAndPrivilegedPorts)
      throw new Aborted(`lowPort ${port}`);
    // Ports conflict even on different addresses, because either may be a wildcard address.
    if (usedPorts.has(port)) throw new Aborted(`doublePort ${port}`);
    usedPorts.add(port);
  }
  if (usedPorts.size > publishedPortsMax) throw new Aborted('tooManyPorts');
}

/** Identifies a published port. TCP and UDP ports with the same number do not conflict. */
const formatPort = ({ port, protocol }: PublishedPort): string =>
  protocol === undefined ? String(port) : `${port}/${protocol}`;

/** Returns the feature level that the units' published ports need, or 0 if any level will do. */
export const getPortsLevel = (units: readonly Unit[]): number =>
  units.some(({ publishes }) => publishes.some(({ protocol }) => protocol === 'udp'))
    ? featureLevels.udpAndPrivilegedPorts
    : 0;

/** The agent endpoints through which instances on other nodes are reached. */
export const agentsCodec = list(
  fields({
    node: nodeNameCodec,
    /** The endpoint of the node's agent. */
    door: agentEndpointCodec,
  }),
);

export const listAgents = ({ nodes }: ServicesState): ValueOf<typeof agentsCodec> =>
  Array.from(nodes.entries()).flatMap(([node, { standing: status }]) =>
    status?.door === undefined ? [] : [{ node, door: status.door }],
  );

const routeCodec = fields({
  published: publishedPortCodec,
  /** The healthy instances and their node-local addresses. */
  targets: list(
    fields({ instance: serviceNameCodec, node: nodeNameCodec, address: localAddressCodec }),
  ),
});
export type PublishedRoute = ValueOf<typeof routeCodec>;

/** Returns the routing table for published ports. */
export const routesQuery = query({
  input: {},
  output: {
    routes: list(routeCodec),
    /** The endpoint of each agent. */
    doors: agentsCodec,
    changes: count(),
  },
  permission: needs.readServices,
  cost: ({ instances }: ServicesState) => instances.size,
  execute: (servicesState: ServicesState) => {
    const { deployments, instances, changes } = servicesState;
    const candidates = Array.from(instances.entries(), ([, instance]) => instance).filter(
      instance => instance.state === 'healthy' || isUnreachable(instance),
    );
    const publishedRoutes: PublishedRoute[] = [];
    for (const [name, { plan }] of deployments.entries()) {
      for (const { unit } of plan.units) {
        if (unit.publishes.length === 0) continue;
        const unitCandidates = candidates.filter(
          instance => instance.deployment === name && instance.unit === unit.name,
        );
        const healthyInstances = unitCandidates.filter(({ state }) => state === 'healthy');
        // An agent may still serve its instances while its server is down.
        const unitInstances = healthyInstances.length > 0 ? healthyInstances : unitCandidates;
        for (const published of unit.publishes) {
          publishedRoutes.push({
            published,
            targets: unitInstances.flatMap(instance => findTargets(published, instance)),
          });
        }
      }
    }
    return { routes: publishedRoutes, doors: listAgents(servicesState), changes };
  },
});

const findTargets = (
  { service, target, protocol }: PublishedRoute['published'],
  { id, node, addresses }: Instance,
): PublishedRoute['targets'] =>
  addresses
    .filter(entry => entry.service === service && entry.port === target)
    .flatMap(entry => {
      const udpAddress = parseUdpAddress(entry.address);
      if (node === undefined || (udpAddress !== undefined) !== (protocol === 'udp')) return [];
      return [{ instance: id, node, address: udpAddress ?? entry.address }];
    });
