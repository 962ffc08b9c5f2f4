import { z } from 'zod';
import { loadLevelMax } from '../../common/types.ts';
import { dayMs } from '../../common/units.ts';
import { copySelectorMaxBytes } from '../../machines/services/volumes/inventory-operations.ts';
import { booleanParam, integerParam, pageLimitParam } from '../core/fields.ts';
import { binaryBody, jsonBody, jsonTypePattern } from '../core/request-body.ts';
import { boundedLabelSchema, boundedNameSchema, integerBetween } from '../jobs/job-fields.ts';
import { readQuery } from '../kv/key-parameters.ts';
import { endEvent, flag, integer, json, leader, nextName, text, texts } from '../schemas/fields.ts';
import {
  deploymentName,
  instanceName,
  replicas,
  serviceName,
} from '../services/deployment-fields.ts';
import { checkPeriod, logTimeSchema, tailMaxLines } from '../services/log-period.ts';
import type { RouteDefinition, RouteGroup } from './definition.ts';

/** The size of the `by` field of the service operations. */
const authorMaxBytes = 100;

/**
 * Names the author of a change, in place of the caller's IP address. The name is only a label:
 * permissions and the author of an audit record come from the token.
 */
const authorQuery = z.strictObject({ by: boundedLabelSchema(authorMaxBytes).optional() });

/** A Compose file in YAML or JSON. */
const composeBody = {
  ...binaryBody,
  mediaTypes: {
    patterns: [jsonTypePattern, /^(?:application|text)\/(?:x-)?yaml$/],
    name: 'YAML or JSON',
    curlFlags: "-H 'content-type: application/yaml' --data-binary @app.yaml",
  },
};

const deploymentParamsSchema = z.strictObject({ name: deploymentName });
const readOptionsSchema = readQuery({});
const retryHint = 'Check GET /v1/deployments/{name}. The request is safe to retry.';
const checkFirstHint = 'Check GET /v1/deployments/{name} before retrying.';

export const decisionsQuery = readQuery({
  instance: instanceName.optional(),
  limit: pageLimitParam(),
});
const durationSchema = integerBetween(100, dayMs);
const weightSchema = integerBetween(0, 1000);

const markNode = (id: string, summary: string) =>
  ({
    id,
    summary,
    permission: 'cluster:admin',
    params: z.strictObject({ node: serviceName }),
    query: authorQuery,
    isWrite: true,
    retryHint: 'Check GET /v1/nodes. The request is safe to retry.',
    responses: () => ({
      200: z.object({ node: text, state: z.enum(['open', 'cordoned', 'draining']), leader }),
    }),
    errors: ['nodeNotFound'],
  }) satisfies RouteDefinition;

export const servicesGroup = {
  tag: 'Services',
  description: 'Deployments of Compose files, and the nodes that run them.',
  inputs: {
    name: 'The name of the deployment.',
    service: 'Select one service.',
    instance: 'The ID of an instance.',
    node: 'The name of the server.',
    by: "The author to record, as an unverified label. Defaults to the caller's IP address.",
  },
  routes: {
    'POST /v1/deployments': {
      id: 'deploy',
      summary: 'Apply a Compose file',
      permission: 'services:deploy',
      query: authorQuery.extend({
        plan: booleanParam().default(false),
        confirm: booleanParam().default(false),
        name: z.string().optional(),
      }),
      body: composeBody,
      isWrite: true,
      retryHint,
      inputs: {
        plan: 'Only preview the changes.',
        confirm:
          'Accept that it replaces all services of the deployment, or removes those of an inactive profile.',
      },
      rawBody: { 'application/json': z.looseObject({}), 'application/yaml': text },
      responses: ({ deployResult, plan }) => ({
        200: json('The result, or the plan.', z.union([deployResult, plan])),
      }),
      errors: ['portTaken', 'cannotRun', 'unconfirmedLoss'],
    },
    'GET /v1/deployments': {
      id: 'listDeployments',
      summary: 'List deployments',
      permission: 'services:read',
      query: readQuery({
        start: deploymentName.optional(),
        limit: pageLimitParam(),
      }),
      responses: ({ deploymentSummary }) => ({
        200: z.object({ deployments: z.array(deploymentSummary), next: nextName }),
      }),
    },
    'GET /v1/deployments/{name}': {
      id: 'getDeployment',
      summary: 'Get a deployment with its instances',
      permission: 'services:read',
      params: deploymentParamsSchema,
      query: readOptionsSchema,
      responses: ({ deployment }) => ({ 200: deployment }),
      errors: ['deploymentNotFound'],
    },
    'PATCH /v1/deployments/{name}': {
      id: 'scaleDeployment',
      summary: 'Scale services',
      permission: 'services:deploy',
      params: deploymentParamsSchema,
      query: authorQuery,
      body: jsonBody(
        z.strictObject({ services: z.record(serviceName, z.strictObject({ replicas })) }),
        '{"services":{"web":{"replicas":3}}}',
      ),
      isWrite: true,
      retryHint,
      inputs: { services: 'The settings, by service name.', replicas: 'The number of instances.' },
      responses: ({ changedName }) => ({
        200: changedName.extend({ services: z.record(text, z.object({ replicas: integer })) }),
      }),
      errors: ['deploymentNotFound', 'cannotRun'],
    },
    'DELETE /v1/deployments/{name}': {
      id: 'removeDeployment',
      summary: 'Remove a deployment',
      permission: 'services:deploy',
      params: deploymentParamsSchema,
      query: authorQuery.extend({ volumes: booleanParam().default(false) }),
      isWrite: true,
      retryHint,
      inputs: { volumes: 'Also delete its volumes, which are otherwise kept.' },
      responses: ({ changedName }) => ({
        200: changedName.extend({ removed: flag.describe('False if it did not exist.') }),
      }),
      errors: ['deploymentNotFound'],
    },
    'POST /v1/deployments/{name}/restart': {
      id: 'restartDeployment',
      summary: 'Replace all instances, or those of one service',
      permission: 'services:deploy',
      params: deploymentParamsSchema,
      query: authorQuery,
      body: jsonBody(
        z.strictObject({
          service: serviceName.optional(),
          updateImages: z.boolean({ error: 'expected true or false' }).default(false),
        }),
        '{"service":"web"}',
        { isOptional: true },
      ),
      isWrite: true,
      retryHint: checkFirstHint,
      inputs: { updateImages: 'Use the images that the tags name now, as a new release.' },
      responses: ({ changedName }) => ({ 200: changedName }),
      errors: ['deploymentNotFound'],
    },
    'POST /v1/deployments/{name}/rollback': {
      id: 'rollBackDeployment',
      summary: 'Restore the previous release',
      permission: 'services:deploy',
      params: deploymentParamsSchema,
      query: authorQuery,
      isWrite: true,
      retryHint: checkFirstHint,
      responses: ({ changedName }) => ({ 200: changedName }),
      errors: ['deploymentNotFound', 'cannotMove', 'portTaken'],
    },
    'POST /v1/deployments/{name}/migrate': {
      id: 'moveInstance',
      summary: 'Move an instance to another node',
      permission: 'services:deploy',
      params: deploymentParamsSchema,
      query: authorQuery,
      body: jsonBody(
        z.strictObject({
          instance: instanceName,
          to: serviceName.optional(),
          emptyVolumes: z.boolean({ error: 'expected true or false' }).default(false),
        }),
        '{"instance":"brave-otter-3","to":"n2"}',
      ),
      isWrite: true,
      retryHint: checkFirstHint,
      inputs: {
        to: 'The target node. By default, the cluster chooses.',
        emptyVolumes: 'Start on empty volumes instead of copying the data.',
      },
      responses: ({ changedName }) => ({
        200: changedName.extend({ instance: text, warnings: texts.optional() }),
      }),
      errors: ['deploymentNotFound', 'nodeNotFound', 'cannotMove'],
    },
    'GET /v1/deployments/{name}/logs': {
      id: 'getDeploymentLogs',
      summary: 'Get or follow service logs',
      permission: 'services:read',
      params: z.strictObject({ name: deploymentName }),
      query: z
        .strictObject({
          service: serviceName.optional(),
          instance: instanceName.optional(),
          tail: integerParam({ min: 0, max: tailMaxLines }).optional(),
          follow: booleanParam().default(false),
          timestamps: booleanParam().default(false),
          since: logTimeSchema.optional(),
          until: logTimeSchema.optional(),
        })
        .superRefine((query, context) => {
          const message = checkPeriod(query);
          if (message !== undefined) context.addIssue({ code: 'custom', path: ['until'], message });
        }),
      inputs: {
        tail: 'The number of earlier lines per instance. Defaults to 100, or 10,000 with `since`.',
        follow: 'Keep sending new lines.',
        timestamps: 'Start each line with its time, service and instance.',
        since: 'A time such as `2027-01-31T14:00:00Z`, or a duration before now such as `10m`.',
        until: 'The end of the period, in the same form.',
      },
      responses: () => ({
        200: {
          description: 'Text, or events with `Accept: text/event-stream`.',
          content: { 'text/plain': text },
          events: { log: z.object({ line: text }), end: endEvent },
        },
      }),
      responseHeaders: ['X-Raft-Missing', 'X-Raft-Missing-Reason'],
      errors: ['deploymentNotFound'],
    },
    'GET /v1/instances': {
      id: 'listInstances',
      summary: 'List instances, including those of removed services that are still stopping',
      permission: 'services:read',
      query: readQuery({ deployment: deploymentName.optional() }),
      inputs: { deployment: 'Select one deployment.' },
      responses: ({ listedInstance }) => ({
        200: z.object({ instances: z.array(listedInstance) }),
      }),
    },
    'GET /v1/volumes': {
      id: 'listVolumes',
      summary: 'List every copy of every volume, including those of removed deployments',
      permission: 'services:read',
      query: readQuery({
        deployment: deploymentName.optional(),
        start: deploymentName.optional(),
        limit: pageLimitParam(),
      }),
      inputs: {
        deployment: 'Select one deployment.',
        limit: 'End the page with the deployment that reaches this number of copies.',
      },
      responses: ({ volumeCopy }) => ({
        200: z.object({ volumes: z.array(volumeCopy), next: nextName }),
      }),
    },
    'DELETE /v1/volumes/{name}': {
      id: 'removeVolumes',
      summary: 'Delete volumes of a deployment',
      permission: 'services:deploy',
      params: z.strictObject({ name: deploymentName }),
      query: authorQuery
        .extend({
          volume: boundedNameSchema(copySelectorMaxBytes).optional(),
          all: booleanParam().default(false),
        })
        .refine(({ volume, all }) => all === (volume === undefined), {
          path: ['volume'],
          error: 'expected either a name or ID, or all=true',
        }),
      isWrite: true,
      retryHint: 'Check GET /v1/volumes before retrying.',
      inputs: {
        volume: 'The name of a volume, or the ID of one copy.',
        all: 'Delete every copy that the deployment does not use.',
      },
      responses: ({ volumeCopy }) => ({ 200: z.object({ removed: z.array(volumeCopy), leader }) }),
      errors: ['volumeNotFound', 'volumeInUse'],
    },
    'GET /v1/nodes': {
      id: 'listNodes',
      summary: 'List nodes with their load, drivers and instances',
      permission: 'services:read',
      query: readQuery({}),
      responses: ({ node }) => ({ 200: z.object({ nodes: z.array(node) }) }),
    },
    'POST /v1/nodes/{node}/drain': markNode('drainNode', 'Move all instances off a node'),
    'POST /v1/nodes/{node}/cordon': markNode('cordonNode', 'Block new placements on a node'),
    'POST /v1/nodes/{node}/uncordon': markNode('uncordonNode', 'End a drain or cordon'),
    'GET /v1/placements': {
      id: 'listPlacements',
      summary: 'List placement decisions, newest first',
      permission: 'services:read',
      query: decisionsQuery,
      responses: ({ placements }) => ({ 200: placements }),
    },
    'GET /v1/placements/{name}': {
      id: 'listDeploymentPlacements',
      summary: 'List the placement decisions of a deployment',
      permission: 'services:read',
      params: z.strictObject({ name: deploymentName }),
      query: decisionsQuery,
      responses: ({ placements }) => ({ 200: placements }),
    },
    'GET /v1/placement': {
      id: 'getPlacementPolicy',
      summary: 'Get the placement settings',
      permission: 'services:read',
      query: readQuery({}),
      responses: ({ policy }) => ({ 200: policy }),
    },
    'PATCH /v1/placement': {
      id: 'changePlacementPolicy',
      summary: 'Change the placement settings',
      permission: 'cluster:admin',
      body: jsonBody(
        z.strictObject({
          fenceMs: durationSchema.optional(),
          graceMs: durationSchema.optional(),
          weights: z
            .strictObject({ level: weightSchema, recent: weightSchema, same: weightSchema })
            .partial()
            .default({}),
          balancing: z
            .strictObject({
              levels: integerBetween(0, loadLevelMax),
              afterMs: integerBetween(0, dayMs),
              quietMs: integerBetween(0, dayMs),
            })
            .partial()
            .default({}),
        }),
        '{"graceMs":20000,"weights":{"same":50}}',
      ),
      isWrite: true,
      retryHint: 'Check GET /v1/placement. The request is safe to retry.',
      inputs: {
        fenceMs: 'A node without contact to the leader stops its services after this time.',
        graceMs: 'The leader replaces the instances of a silent node after this time.',
        weights: "The weights of a node's score.",
        balancing: 'When instances move from a loaded node to an idle one.',
      },
      responses: ({ policy }) => ({ 200: policy.extend({ leader }) }),
    },
  },
} satisfies RouteGroup;
