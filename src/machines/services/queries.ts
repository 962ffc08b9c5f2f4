import { encodeUtf8 } from '../../common/codec/byte-string.ts';
import type { ValueOf } from '../../common/codec/codec.ts';
import { byteString, count, fields, flag, list, optional } from '../../common/codec/codecs.ts';
import { query, unitCost } from '../contract/machine.ts';
import { needs } from '../contract/permission.ts';
import { outlivesLease } from './fencing.ts';
import { Fleet } from './fleet.ts';
import { healthQuery } from './health.ts';
import { imagesQuery } from './images/operations.ts';
import { instanceCodec, mayBeRunning } from './instance.ts';
import { networksQuery } from './networks.ts';
import { nodeCodec, nodeStatusCodec } from './node.ts';
import { routesQuery } from './published-ports.ts';
import { redactDeployment } from './redact.ts';
import { dryRunQuery } from './scheduling/dry-run.ts';
import { specLevelQuery } from './spec-level.ts';
import { decisionCodec, deploymentCodec, policyCodec, type ServicesState } from './state.ts';
import { nodeNameCodec, serviceNameCodec } from './unit.ts';
import { findReplicaSpec } from './updates/fallback.ts';
import { updateQuery } from './updates/query.ts';
import { inventoryQueries } from './volumes/inventory-operations.ts';
import { volumesQuery } from './volumes/operations.ts';

const pageMaxItems = 1000;

/** Lists deployments in name order, starting at `start`, without their instances. */
const listDeployments = query({
  input: { start: optional(serviceNameCodec), limit: count({ min: 1, max: pageMaxItems }) },
  output: { deployments: list(deploymentCodec), next: optional(serviceNameCodec) },
  permission: needs.readServices,
  cost: ({ deployments }: ServicesState, { limit }) => Math.min(limit, deployments.size),
  execute: ({ deployments }: ServicesState, { start, limit }) => {
    const pageDeployments = [];
    for (const [name, deployment] of deployments.entries(start)) {
      if (pageDeployments.length === limit) return { deployments: pageDeployments, next: name };
      pageDeployments.push(redactDeployment(deployment));
    }
    return { deployments: pageDeployments, next: undefined };
  },
});

const getDeploymentQuery = query({
  input: { name: serviceNameCodec },
  output: { found: optional(deploymentCodec), instances: list(instanceCodec) },
  permission: needs.readServices,
  cost: ({ instances }: ServicesState) => instances.size,
  execute: ({ deployments, instances }: ServicesState, { name }) => {
    const found = deployments.get(name);
    return {
      found: found && redactDeployment(found),
      instances: listValues(instances).filter(({ deployment }) => deployment === name),
    };
  },
});

/** Lists all instances, or those on one node. */
const listInstances = query({
  input: { node: optional(nodeNameCodec) },
  output: { instances: list(instanceCodec) },
  permission: needs.readServices,
  cost: ({ instances }: ServicesState) => instances.size,
  execute: ({ instances }: ServicesState, { node }) => ({
    instances: listValues(instances).filter(entry => node === undefined || entry.node === node),
  }),
});

const nodes = query({
  input: {},
  output: { nodes: list(nodeCodec), policy: policyCodec },
  permission: () => needs.any([needs.readServices(), needs.monitor()]),
  cost: ({ nodes }: ServicesState) => nodes.size,
  execute: ({ nodes: nodesByName, policy }: ServicesState) => ({
    nodes: listValues(nodesByName),
    policy,
  }),
});

/** Lists recent placement decisions, newest first, optionally for one deployment or instance. */
const decisions = query({
  input: {
    deployment: optional(serviceNameCodec),
    instance: optional(serviceNameCodec),
    limit: count({ min: 1, max: pageMaxItems }),
  },
  output: { decisions: list(decisionCodec) },
  permission: needs.readServices,
  cost: ({ decisions }: ServicesState) => decisions.size,
  execute: ({ decisions: decisionHistory }: ServicesState, { deployment, instance, limit }) => ({
    decisions: listValues(decisionHistory)
      .filter(entry => deployment === undefined || entry.deployment === deployment)
      .filter(entry => instance === undefined || entry.instance === instance)
      .slice(-limit)
      .reverse(),
  }),
});

const assignmentCodec = fields({
  instance: instanceCodec,
  /** Undefined if the instance's specification has changed or been removed. */
  driver: optional(serviceNameCodec),
  /**
   * Set if the agent should start the instance, or if it outlives the lease (`mayOverlap`). `content`
   * is the input for the driver, and empty unless the instance is starting.
   */
  run: optional(fields({ content: byteString(), mayOverlap: flag })),
});
export type Assignment = ValueOf<typeof assignmentCodec>;

/** Returns the instances that a node's agent must run or stop. */
export function listAssignments(state: ServicesState, node: string, level: number): Assignment[] {
  const { instances, deployments, updates } = state;
  const fleet = new Fleet(state, { nowMs: 0, wallMs: 0, term: 0 }, () => 0, level);
  return listValues(instances)
    .filter(entry => entry.node === node && mayBeRunning(entry))
    .map(instance => {
      const { deployment: name, version } = instance;
      const spec = findReplicaSpec(deployments.get(name), updates.get(name), instance);
      const plannedUnit = spec?.version === version ? spec : undefined;
      const { driver, content } = plannedUnit?.unit ?? {};
      const mayOverlap = outlivesLease(fleet, instance);
      if (instance.state === 'starting')
        return {
          instance,
          driver,
          run: content === undefined ? undefined : { content, mayOverlap },
        };
      // The content can be large and is needed only to start the instance.
      const run = mayOverlap ? { content: encodeUtf8(''), mayOverlap } : undefined;
      return { instance, driver, run };
    });
}

/**
 * An agent reports its node's status, and receives the instances to run and a lease for running
 * them. The server handles this query outside the state machine, because the lease depends on when
 * this server produced its gossip updates, which is not replicated.
 */
const assignmentsQuery = query({
  input: {
    node: nodeNameCodec,
    /** The status that the node's agent reports. */
    standing: nodeStatusCodec,
  },
  output: {
    duties: list(assignmentCodec),
    /** Lease duration. The agent must measure it from when it sent the request. */
    leaseMs: count(),
    changes: count(),
  },
  permission: needs.server,
  cost: unitCost,
});

/**
 * Makes the leader collect load reports from a majority and commit them, so that the next placement
 * uses fresh data. The leader responds once they are in the log.
 */
const refreshLoads = query({
  input: {},
  output: {},
  permission: needs.deployServices,
  cost: unitCost,
});

const listValues = <Value extends object>(map: {
  entries(): Iterable<readonly [string, Value]>;
}): Value[] => Array.from(map.entries(), ([, value]) => value);

export const serviceQueries = {
  list: listDeployments,
  get: getDeploymentQuery,
  instances: listInstances,
  nodes,
  decisions,
  plan: dryRunQuery,
  checksSpecLevel: specLevelQuery,
  duties: assignmentsQuery,
  volumes: volumesQuery,
  update: updateQuery,
  health: healthQuery,
  images: imagesQuery,
  ...inventoryQueries,
  routes: routesQuery,
  networks: networksQuery,
  ballot: refreshLoads,
};
