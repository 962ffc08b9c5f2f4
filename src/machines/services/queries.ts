import type { ValueOf } from '../../common/codec/codec.ts';
import { byteString, count, fields, flag, list, optional } from '../../common/codec/codecs.ts';
import { query } from '../contract/machine.ts';
import { plan } from './dry-run.ts';
import { instanceShape, mayRun } from './instance.ts';
import { nodeShape, standingShape } from './node.ts';
import { routes } from './published-ports.ts';
import { decisionShape, deploymentShape, policyShape, type ServicesState } from './state.ts';
import { nodeName, serviceName } from './unit.ts';

const pageMax = 1000;

/** Lists deployments in name order, starting at `start`, without their instances. */
const page = query({
  takes: { start: optional(serviceName), limit: count({ min: 1, max: pageMax }) },
  gives: { deployments: list(deploymentShape), next: optional(serviceName) },
  answer: ({ deployments }: ServicesState, { start, limit }) => {
    const found = [];
    for (const [name, deployment] of deployments.entries(start)) {
      if (found.length === limit) return { deployments: found, next: name };
      found.push(deployment);
    }
    return { deployments: found, next: undefined };
  },
});

const get = query({
  takes: { name: serviceName },
  gives: { found: optional(deploymentShape), instances: list(instanceShape) },
  answer: ({ deployments, instances }: ServicesState, { name }) => ({
    found: deployments.get(name),
    instances: all(instances).filter(({ deployment }) => deployment === name),
  }),
});

/** Lists all instances, or those on one node. */
const instancesOf = query({
  takes: { node: optional(nodeName) },
  gives: { instances: list(instanceShape) },
  answer: ({ instances }: ServicesState, { node }) => ({
    instances: all(instances).filter(one => node === undefined || one.node === node),
  }),
});

const nodes = query({
  takes: {},
  gives: { nodes: list(nodeShape), policy: policyShape },
  answer: ({ nodes: known, policy }: ServicesState) => ({ nodes: all(known), policy }),
});

/** Lists recent placement decisions, newest first, optionally for one deployment or instance. */
const decisions = query({
  takes: {
    deployment: optional(serviceName),
    instance: optional(serviceName),
    limit: count({ min: 1, max: pageMax }),
  },
  gives: { decisions: list(decisionShape) },
  answer: ({ decisions: known }: ServicesState, { deployment, instance, limit }) => ({
    decisions: all(known)
      .filter(one => deployment === undefined || one.deployment === deployment)
      .filter(one => instance === undefined || one.instance === instance)
      .slice(-limit)
      .reverse(),
  }),
});

const dutyShape = fields({
  instance: instanceShape,
  /** Undefined if the instance's unit has changed or been removed. */
  driver: optional(serviceName),
  /** The input for the driver. Set only if the agent should start the instance. */
  run: optional(fields({ content: byteString(), mayOverlap: flag })),
});
export type Duty = ValueOf<typeof dutyShape>;

/** Returns the instances that a node's agent must run or stop. */
export function dutiesOf({ instances, deployments }: ServicesState, node: string): Duty[] {
  return all(instances)
    .filter(one => one.node === node && mayRun(one))
    .map(instance => {
      const { plan } = deployments.get(instance.deployment) ?? {};
      const found = plan?.units.find(
        ({ unit, version }) => unit.name === instance.unit && version === instance.version,
      );
      if (found === undefined) return { instance, driver: undefined, run: undefined };
      const { driver, content, mayOverlap } = found.unit;
      // The content can be large and is needed only to start the instance.
      const isNeeded = instance.state === 'starting';
      return { instance, driver, run: isNeeded ? { content, mayOverlap } : undefined };
    });
}

/**
 * An agent reports its node's status, and receives its assignments and a lease for running them.
 * The host serves this query, because it knows when the facts recorded in the log were created.
 */
const duties = query({
  takes: { node: nodeName, standing: standingShape },
  gives: {
    duties: list(dutyShape),
    /** Lease duration. The agent must measure it from when it sent the request. */
    leaseMs: count(),
    changes: count(),
  },
});

/**
 * Makes the leader collect load reports from a majority and commit them, so that the next placement
 * uses fresh data. The host responds once they are in the log.
 */
const ballot = query({ takes: {}, gives: {} });

const all = <Value extends object>(map: {
  entries(): Iterable<readonly [string, Value]>;
}): Value[] => Array.from(map.entries(), ([, value]) => value);

export const reading = {
  ...{ list: page, get, instances: instancesOf, nodes, decisions, plan, duties },
  ...{ routes, ballot },
};
