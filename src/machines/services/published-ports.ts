import type { ValueOf } from '../../common/codec/codec.ts';
import { count, fields, list } from '../../common/codec/codecs.ts';
import { Aborted } from '../contract/draft.ts';
import { query } from '../contract/machine.ts';
import type { Fleet } from './fleet.ts';
import { type Instance, placeOnNode } from './instance.ts';
import { doorShape, publishedMax } from './node.ts';
import type { ServicesState } from './state.ts';
import { nodeName, publishedShape, serviceName, type Unit } from './unit.ts';

/* Ports under which people reach services: every server passes them on to wherever they run. */

/** Those below belong to the system. */
const lowestPort = 1024;

/** Throws Aborted when the units of the deployment cannot have the ports that they publish. */
export function demandPorts(fleet: Fleet, name: string, units: readonly Unit[]): void {
  const others = fleet.deployments().filter(other => other.name !== name);
  const taken = new Set(
    others.flatMap(({ plan }) => plan.units.flatMap(({ unit }) => unit.publishes.map(portOf))),
  );
  for (const port of units.flatMap(({ publishes }) => publishes.map(portOf))) {
    if (port < lowestPort) throw new Aborted(`lowPort ${port}`);
    // On another address, too: one of both may be all addresses of a server.
    if (taken.has(port)) throw new Aborted(`doublePort ${port}`);
    taken.add(port);
  }
  if (taken.size > publishedMax) throw new Aborted('tooManyPorts');
}

const portOf = ({ port }: Unit['publishes'][number]): number => port;

const routeShape = fields({
  published: publishedShape,
  /** The instances that are well, and where each is to be reached on its node. */
  targets: list(fields({ instance: serviceName, node: nodeName, address: placeOnNode })),
});
export type PublishedRoute = ValueOf<typeof routeShape>;

/** Where connections to published ports go. */
export const routes = query({
  takes: {},
  gives: {
    routes: list(routeShape),
    /** Through which others reach what runs on a node. */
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
