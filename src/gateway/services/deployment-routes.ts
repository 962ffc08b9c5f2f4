import { z } from 'zod';
import { booleanParam, pageLimitParam } from '../../api/core/fields.ts';
import { RequestProblem } from '../../api/core/problem.ts';
import { checkReadOptions, readOptionFields } from '../../api/kv/key-parameters.ts';
import { toListedInstance } from '../../api/services/deployment-body.ts';
import {
  deploymentName,
  instanceName,
  replicas,
  serviceName,
} from '../../api/services/deployment-fields.ts';
import { listEmptyMoveWarnings } from '../../api/services/move-warnings.ts';
import { collectLoadReports, listPlacedServices } from '../../api/services/placed-services.ts';
import {
  readDeploymentDetails,
  readDeploymentSummaries,
} from '../../api/services/read-deployments.ts';
import { submitDeployment } from '../../api/services/submit-deployment.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { jsonBody, optionalJsonBody } from '../http/request/bodies.ts';
import { requireTimeLeftMs } from '../http/request-state.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation, transact } from '../http/transact.ts';
import { authorQuery } from './author-query.ts';
import { composeBody } from './compose-body.ts';
import { parseDeploymentInTurn } from './parse-in-turn.ts';
import { planDeployment, toPlanBody } from './plan-deployment.ts';

const deploymentsPath = '/v1/deployments';
const deploymentPath = `${deploymentsPath}/:name`;
const deploymentParamsSchema = z.strictObject({ name: deploymentName });
const readOptionsSchema = z.strictObject(readOptionFields).superRefine(checkReadOptions);
const retryHint = 'Check GET /v1/deployments/{name}. The request is safe to retry.';
const checkFirstHint = 'Check GET /v1/deployments/{name} before retrying.';

const deployRoute = route({
  method: 'post',
  path: deploymentsPath,
  permission: 'services:deploy',
  query: authorQuery.extend({ plan: booleanParam().default(false), name: z.string().optional() }),
  body: composeBody,
  isWrite: true,
  retryHint,
  async handle(
    ctx,
    context,
    { query: { plan, name, by = ctx.ip }, body, deadlineMs, idempotency },
  ) {
    const { client, workloads } = context;
    const request = await parseDeploymentInTurn(body, { client, workloads, name, by }, deadlineMs);
    const options = { deadlineMs: requireTimeLeftMs(ctx), idempotency };
    await collectLoadReports(client, workloads, options.deadlineMs);
    const target = { client, timeoutMs: options.deadlineMs };
    if (plan) {
      const { result, warnings } = await submitDeployment(request, target, desired =>
        planDeployment(client, desired, options.deadlineMs),
      );
      ctx.body = { ...toPlanBody(result), warnings };
      return;
    }
    const { result, warnings } = await submitDeployment(request, target, desired =>
      runOperation(ctx, context, { op: 'services.deploy', ...desired }, options),
    );
    const [{ desired }, { answer, leader }] = [request, result];
    const instances = listPlacedServices(desired.units, answer.placed);
    ctx.body = { name: desired.name, changed: answer.isChanged, instances, warnings, leader };
  },
});

const listDeploymentsRoute = route({
  method: 'get',
  path: deploymentsPath,
  permission: 'services:read',
  query: z
    .strictObject({
      start: deploymentName.optional(),
      limit: pageLimitParam(),
      ...readOptionFields,
    })
    .superRefine(checkReadOptions),
  async handle(ctx, { client }, { query: { start, limit, ...readOptions }, deadlineMs }) {
    const page = { start, limit };
    const { body, view } = await readDeploymentSummaries(client, page, readOptions, deadlineMs);
    setReadHeaders(ctx, view);
    ctx.body = body;
  },
});

const getDeploymentRoute = route({
  method: 'get',
  path: deploymentPath,
  permission: 'services:read',
  params: deploymentParamsSchema,
  query: readOptionsSchema,
  async handle(ctx, { client }, { params: { name }, query, deadlineMs }) {
    const details = await readDeploymentDetails(client, name, query, deadlineMs);
    if (details === undefined) throw deploymentNotFound(name);
    setReadHeaders(ctx, details.view);
    ctx.body = details.body;
  },
});

const listInstancesRoute = route({
  method: 'get',
  path: '/v1/instances',
  permission: 'services:read',
  query: z
    .strictObject({ deployment: deploymentName.optional(), ...readOptionFields })
    .superRefine(checkReadOptions),
  async handle(ctx, { client }, { query: { deployment: name, ...readOptions }, deadlineMs }) {
    const { answer, view } = await (name === undefined
      ? client.query('services.instances', { node: undefined }, readOptions, deadlineMs)
      : client.query('services.get', { name }, readOptions, deadlineMs));
    setReadHeaders(ctx, view);
    ctx.body = { instances: answer.instances.map(toListedInstance) };
  },
});

const scaleRoute = route({
  method: 'patch',
  path: deploymentPath,
  permission: 'services:deploy',
  params: deploymentParamsSchema,
  query: authorQuery,
  body: jsonBody(
    z.strictObject({ services: z.record(serviceName, z.strictObject({ replicas })) }),
    '{"services":{"web":{"replicas":3}}}',
  ),
  isWrite: true,
  retryHint,
  async handle(
    ctx,
    context,
    { params: { name }, query: { by = ctx.ip }, body: { services }, ...options },
  ) {
    const scaleOperations = Object.entries(services).map(([service, settings]) => ({
      op: 'services.scale' as const,
      name,
      service,
      replicas: settings.replicas,
      by,
    }));
    const { leader } = await transact(
      ctx,
      context,
      { compare: [], success: scaleOperations, failure: [] },
      options,
    );
    ctx.body = { name, services, leader };
  },
});

const removeDeploymentRoute = route({
  method: 'delete',
  path: deploymentPath,
  permission: 'services:deploy',
  params: deploymentParamsSchema,
  query: authorQuery.extend({ volumes: booleanParam().default(false) }),
  isWrite: true,
  retryHint,
  async handle(ctx, context, { params: { name }, query: { volumes, by = ctx.ip }, ...options }) {
    const op = volumes ? 'services.removeWithVolumes' : 'services.remove';
    const operation = { op, name, by } as const;
    const { leader } = await runOperation(ctx, context, operation, options);
    ctx.body = { name, leader };
  },
});

const restartRoute = route({
  method: 'post',
  path: `${deploymentPath}/restart`,
  permission: 'services:deploy',
  params: deploymentParamsSchema,
  query: authorQuery,
  body: optionalJsonBody(
    z.strictObject({
      service: serviceName.optional(),
      updateImages: z.boolean({ error: 'expected true or false' }).default(false),
    }),
    '{"service":"web"}',
  ),
  isWrite: true,
  retryHint: checkFirstHint,
  async handle(
    ctx,
    context,
    { params: { name }, query: { by = ctx.ip }, body: { service, updateImages }, ...options },
  ) {
    const op = updateImages ? 'services.updateImages' : 'services.restart';
    const operation = { op, name, service, by } as const;
    const { leader } = await runOperation(ctx, context, operation, options);
    ctx.body = { name, leader };
  },
});

const rollbackRoute = route({
  method: 'post',
  path: `${deploymentPath}/rollback`,
  permission: 'services:deploy',
  params: deploymentParamsSchema,
  query: authorQuery,
  isWrite: true,
  retryHint: checkFirstHint,
  async handle(ctx, context, { params: { name }, query: { by = ctx.ip }, ...options }) {
    const operation = { op: 'services.rollBack', name, by } as const;
    const { leader } = await runOperation(ctx, context, operation, options);
    ctx.body = { name, leader };
  },
});

const migrateRoute = route({
  method: 'post',
  path: `${deploymentPath}/migrate`,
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
  async handle(
    ctx,
    context,
    { params: { name }, query: { by = ctx.ip }, body: { instance, to, emptyVolumes }, ...options },
  ) {
    const op = emptyVolumes ? 'services.moveEmpty' : 'services.move';
    const operation = { op, deployment: name, instance, to, by } as const;
    const warnings = emptyVolumes
      ? await listEmptyMoveWarnings(context.client, instance, options.deadlineMs)
      : [];
    const { leader } = await runOperation(ctx, context, operation, options);
    ctx.body = { name, instance, ...(warnings.length > 0 && { warnings }), leader };
  },
});

const deploymentNotFound = (name: string): RequestProblem =>
  new RequestProblem(
    'deploymentNotFound',
    `there is no deployment ${JSON.stringify(name)}`,
    'List the deployments with GET /v1/deployments.',
  );

/** Routes to create, inspect, change and remove deployments. */
export const deploymentRoutes: readonly Route[] = [
  ...[deployRoute, listDeploymentsRoute, getDeploymentRoute, scaleRoute, removeDeploymentRoute],
  ...[restartRoute, rollbackRoute, migrateRoute, listInstancesRoute],
];
