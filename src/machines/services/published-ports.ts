import type { ValueOf } from '../../common/codec/codec.ts';
import { count, fields, list } from '../../common/codec/codecs.ts';
import { Aborted } from '../contract/draft.ts';
import { query } from '../contract/machine.ts';
import type { Fleet } from './fleet.ts';
import { type Instance, placeOnNode } from './instance.ts';
import { doorShape, publishedMax } from './node.ts';
import type { ServicesState } from './state.ts';
import { nodeName, publishedShape, serviceName, type Unit } from './unit.ts';

/*
 * Published ports: every server listens on them and proxies connections to the service's instances.
 */

/** Lower ports are privileged. */
const lowestPort = 1024;

/** Aborts if a published port is privileged or already taken, or if there are too many. */
export function demandPorts(fleet: Fleet, name: string, units: readonly Unit[]): void {
  const others = fleet.deployments().filter(other => other.name !== name);
  const taken = new Set(
    others.flatMap(({ plan }) => plan.units.flatMap(({ unit }) => unit.publishes.map(portOf))),
  );
  for (const port of units.flatMap(({ publishes }) => publishes.map(portOf))) {
    if (port < lowestPort) throw new Aborted(`lowPort ${port}`);
    // Ports conflict even on different addresses, because either may be a wildcard address.
    if (taken.has(port)) throw new Aborted(`doublePort ${port}`);
    taken.add(port);
  }
  if (taken.size > publishedMax) throw new Aborted('tooManyPorts');
}

const portOf = ({ port }: Unit['publishes'][number]): number => port;

const routeShape = fields({
  published: publishedShape,
  /** The healthy instances and their node-local addresses. */
  targets: list(fields({ instance: serviceName, node: nodeName, address: placeOnNode })),
});
export type PublishedRoute = ValueOf<typeof routeShape>;

/** Returns the routing table for published ports. */
export const routes = query({
  takes: {},
  gives: {
    routes: list(routeShape),
    /** The agent endpoints through which instances on other nodes are reached. */
    doors: list(fields({ node: nodeName, door: doorShape })),
    changes: count(),
  },
  answer: ({ deployments, instances, nodes, changes }: ServicesState) => {
    const well = Array.from(instances.entries(), ([, one]) => one).filter(
      ({ state }) => state === 'healthy',
    );
    const found: PublishedRoute[] = [];
    for (const [name, { plan }] of deployments.entries()) {
      for (const { unit } of plan.units) {
        if (unit.publishes.length === 0) continue;
        const own = well.filter(one => one.deployment === name && one.unit === unit.name);
        for (const published of unit.publishes) {
          found.push({ published, targets: own.flatMap(one => targetsOf(published, one)) });
        }
      }
    }
    const doors = Array.from(nodes.entries(), ([node, { standing }]) => ({
      node,
      door: standing?.door,
    }));
    return {
      routes: found,
      doors: doors.flatMap(({ node, door }) => (door === undefined ? [] : [{ node, door }])),
      changes,
    };
  },
});

const targetsOf = (
  { service, target }: PublishedRoute['published'],
  { id, node, addresses }: Instance,
): PublishedRoute['targets'] =>
  addresses
    .filter(one => one.service === service && one.port === target)
    .flatMap(({ address }) => (node === undefined ? [] : [{ instance: id, node, address }]));
