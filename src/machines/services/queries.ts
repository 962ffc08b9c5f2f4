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

/** Deployments by name, from one on, without what runs of them. */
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

/** What runs where. */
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

/** The newest decisions, the newest first; of one deployment or instance, when it is named. */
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
  /** Undefined when its deployment has changed, or is gone. */
  driver: optional(serviceName),
  /** What its driver is given; undefined: it is not to be started. */
  run: optional(fields({ content: byteString(), mayOverlap: flag })),
});
export type Duty = ValueOf<typeof dutyShape>;

/** What the node is to run, and to end. */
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
      // It is long, and needed once.
      const isNeeded = instance.state === 'starting';
      return { instance, driver, run: isNeeded ? { content, mayOverlap } : undefined };
    });
}

/**
 * The agent of a server says how it stands there, and hears what to run, and for how long it may
 * without hearing more. The host answers, for it knows when the facts were written that the log
 * has seen.
 */
const duties = query({
  takes: { node: nodeName, standing: standingShape },
  gives: {
    duties: list(dutyShape),
    /** From now on; whoever has asked counts from when he did. */
    leaseMs: count(),
    changes: count(),
  },
});

/**
 * The leader asks a majority for its loads, and tells the log: then the next decision rests on what
 * was so a moment ago. The host answers, when the log has it.
 */
const ballot = query({ takes: {}, gives: {} });

const all = <Value extends object>(map: {
  entries(): Iterable<readonly [string, Value]>;
}): Value[] => Array.from(map.entries(), ([, value]) => value);

export const reading = {
  ...{ list: page, get, instances: instancesOf, nodes, decisions, plan, duties },
  ...{ routes, ballot },
};
