import { z } from 'zod';
import type { OperationDescription, OperationGroup } from '../operation.ts';
import { endEvent, flag, integer, json, leader, named, nextName, text, texts } from './fields.ts';
import {
  decision,
  deployment,
  deploymentSummary,
  listedInstance,
  node,
  policy,
  volumeCopy,
} from './service-fields.ts';

const placement = { service: text, instance: text, node: text.nullable() };
const deployResult = named(
  'DeployResult',
  z.object({
    name: text,
    changed: flag,
    instances: z.array(z.object({ ...placement, level: integer, message: text })),
    warnings: texts,
    leader,
  }),
);
const plan = named(
  'DeploymentPlan',
  z.object({
    changes: flag,
    decisions: z.array(decision),
    ends: z.array(z.object({ ...placement, why: text })).describe('The instances that would stop.'),
    whole: flag.describe('The plan lists every step.'),
    warnings: texts,
  }),
);

const changed = z.object({ name: text, leader });
const placements = { 200: z.object({ placements: z.array(decision) }) };

const markNode = (id: string, summary: string): OperationDescription => ({
  id,
  summary,
  responses: {
    200: z.object({ node: text, state: z.enum(['open', 'cordoned', 'draining']), leader }),
  },
  errors: ['nodeNotFound'],
});

export const services: OperationGroup = {
  tag: 'Services',
  description: 'Deployments of Compose files, and the nodes that run them.',
  inputs: {
    name: 'The name of the deployment.',
    service: 'Select one service.',
    instance: 'The ID of an instance.',
    node: 'The name of the server.',
    by: "The author to record, as an unverified label. Defaults to the caller's IP address.",
  },
  operations: {
    'POST /v1/deployments': {
      id: 'deploy',
      summary: 'Apply a Compose file',
      inputs: { plan: 'Only preview the changes.' },
      rawBody: { 'application/json': z.looseObject({}), 'application/yaml': text },
      responses: { 200: json('The result, or the plan.', z.union([deployResult, plan])) },
      errors: ['portTaken', 'cannotRun'],
    },
    'GET /v1/deployments': {
      id: 'listDeployments',
      summary: 'List deployments',
      responses: { 200: z.object({ deployments: z.array(deploymentSummary), next: nextName }) },
    },
    'GET /v1/deployments/{name}': {
      id: 'getDeployment',
      summary: 'Get a deployment with its instances',
      responses: { 200: deployment },
      errors: ['deploymentNotFound'],
    },
    'PATCH /v1/deployments/{name}': {
      id: 'scaleDeployment',
      summary: 'Scale services',
      inputs: { services: 'The settings, by service name.', replicas: 'The number of instances.' },
      responses: {
        200: changed.extend({ services: z.record(text, z.object({ replicas: integer })) }),
      },
      errors: ['deploymentNotFound', 'cannotRun'],
    },
    'DELETE /v1/deployments/{name}': {
      id: 'removeDeployment',
      summary: 'Remove a deployment',
      inputs: { volumes: 'Also delete its volumes, which are otherwise kept.' },
      responses: { 200: changed },
      errors: ['deploymentNotFound'],
    },
    'POST /v1/deployments/{name}/restart': {
      id: 'restartDeployment',
      summary: 'Replace all instances, or those of one service',
      inputs: { updateImages: 'Use the images that the tags name now, as a new release.' },
      responses: { 200: changed },
      errors: ['deploymentNotFound'],
    },
    'POST /v1/deployments/{name}/rollback': {
      id: 'rollBackDeployment',
      summary: 'Restore the previous release',
      responses: { 200: changed },
      errors: ['deploymentNotFound', 'cannotMove', 'portTaken'],
    },
    'POST /v1/deployments/{name}/migrate': {
      id: 'moveInstance',
      summary: 'Move an instance to another node',
      inputs: {
        to: 'The target node. By default, the cluster chooses.',
        emptyVolumes: 'Start on empty volumes instead of copying the data.',
      },
      responses: { 200: changed.extend({ instance: text, warnings: texts.optional() }) },
      errors: ['deploymentNotFound', 'nodeNotFound', 'cannotMove'],
    },
    'GET /v1/deployments/{name}/logs': {
      id: 'getDeploymentLogs',
      summary: 'Get or follow service logs',
      inputs: {
        tail: 'The number of earlier lines per instance. Defaults to 100, or 10,000 with `since`.',
        follow: 'Keep sending new lines.',
        timestamps: 'Start each line with its time, service and instance.',
        since: 'A time such as `2027-01-31T14:00:00Z`, or a duration before now such as `10m`.',
        until: 'The end of the period, in the same form.',
      },
      responses: {
        200: {
          description: 'Text, or events with `Accept: text/event-stream`.',
          content: { 'text/plain': text },
          events: { log: z.object({ line: text }), end: endEvent },
        },
      },
      headers: ['X-Raft-Missing', 'X-Raft-Missing-Reason'],
      errors: ['deploymentNotFound'],
    },
    'GET /v1/instances': {
      id: 'listInstances',
      summary: 'List instances, including those of removed services that are still stopping',
      inputs: { deployment: 'Select one deployment.' },
      responses: { 200: z.object({ instances: z.array(listedInstance) }) },
    },
    'GET /v1/volumes': {
      id: 'listVolumes',
      summary: 'List every copy of every volume, including those of removed deployments',
      inputs: {
        deployment: 'Select one deployment.',
        limit: 'End the page with the deployment that reaches this number of copies.',
      },
      responses: { 200: z.object({ volumes: z.array(volumeCopy), next: nextName }) },
    },
    'DELETE /v1/volumes/{name}': {
      id: 'removeVolumes',
      summary: 'Delete volumes of a deployment',
      inputs: {
        volume: 'The name of a volume, or the ID of one copy.',
        all: 'Delete every copy that the deployment does not use.',
      },
      responses: { 200: z.object({ removed: z.array(volumeCopy), leader }) },
      errors: ['volumeNotFound', 'volumeInUse'],
    },
    'GET /v1/nodes': {
      id: 'listNodes',
      summary: 'List nodes with their load, drivers and instances',
      responses: { 200: z.object({ nodes: z.array(node) }) },
    },
    'POST /v1/nodes/{node}/drain': markNode('drainNode', 'Move all instances off a node'),
    'POST /v1/nodes/{node}/cordon': markNode('cordonNode', 'Block new placements on a node'),
    'POST /v1/nodes/{node}/uncordon': markNode('uncordonNode', 'End a drain or cordon'),
    'GET /v1/placements': {
      id: 'listPlacements',
      summary: 'List placement decisions, newest first',
      responses: placements,
    },
    'GET /v1/placements/{name}': {
      id: 'listDeploymentPlacements',
      summary: 'List the placement decisions of a deployment',
      responses: placements,
    },
    'GET /v1/placement': {
      id: 'getPlacementPolicy',
      summary: 'Get the placement settings',
      responses: { 200: policy },
    },
    'PATCH /v1/placement': {
      id: 'changePlacementPolicy',
      summary: 'Change the placement settings',
      inputs: {
        fenceMs: 'A node without contact to the leader stops its services after this time.',
        graceMs: 'The leader replaces the instances of a silent node after this time.',
        weights: "The weights of a node's score.",
        balancing: 'When instances move from a loaded node to an idle one.',
      },
      responses: { 200: policy.extend({ leader }) },
    },
  },
};
