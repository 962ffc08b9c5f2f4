import { RequestProblem } from '../../api/core/problem.ts';
import { servicesGroup } from '../../api/routes/services.ts';
import { toListedInstance } from '../../api/services/deployment-body.ts';
import { listPlacedServices } from '../../api/services/placed-services.ts';
import { listEmptyMoveWarnings } from '../../requests/services/move-warnings.ts';
import { planDeployment, toPlanBody } from '../../requests/services/plan-deployment.ts';
import { prepareDeployment } from '../../requests/services/prepare-deployment.ts';
import {
  readDeploymentDetails,
  readDeploymentSummaries,
} from '../../requests/services/read-deployments.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { requireTimeLeftMs } from '../http/request-state.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation, transact } from '../http/transact.ts';

const deploymentNotFound = (name: string): RequestProblem =>
  new RequestProblem(
    'deploymentNotFound',
    `there is no deployment ${JSON.stringify(name)}`,
    'List the deployments with GET /v1/deployments.',
  );

/** Routes to create, inspect, change and remove deployments. */
export const deploymentRoutes: readonly Route[] = [
  ...[
    route(
      servicesGroup,
      'POST /v1/deployments',
      async (
        ctx,
        context,
        { query: { plan, confirm, name, by = ctx.ip }, body, deadlineMs, idempotency },
      ) => {
        const { client, workloads } = context;
        // Most gateways never need the Compose and YAML parsers.
        const { parseDeploymentInTurn } = await import('./parse-in-turn.ts');
        const request = await parseDeploymentInTurn(
          body,
          { client, workloads, name, by },
          deadlineMs,
        );
        const options = { deadlineMs: requireTimeLeftMs(ctx), idempotency };
        const { desired } = request;
        const warnings = await prepareDeployment(client, request, {
          workloads,
          acceptsLoss: plan || confirm,
          timeoutMs: options.deadlineMs,
        });
        if (plan) {
          const planned = await planDeployment(client, desired, options.deadlineMs);
          ctx.body = { ...toPlanBody(planned), warnings };
          return;
        }
        const operation = { op: 'services.deploy', ...desired } as const;
        const { answer, leader } = await runOperation(ctx, context, operation, options);
        const instances = listPlacedServices(desired.units, answer.placed);
        ctx.body = { name: desired.name, changed: answer.isChanged, instances, warnings, leader };
      },
    ),
    route(
      servicesGroup,
      'GET /v1/deployments',
      async (ctx, { client }, { query: { start, limit, ...readOptions }, deadlineMs }) => {
        const page = { start, limit };
        const { body, view } = await readDeploymentSummaries(client, page, readOptions, deadlineMs);
        setReadHeaders(ctx, view);
        ctx.body = body;
      },
    ),
    route(
      servicesGroup,
      'GET /v1/deployments/{name}',
      async (ctx, { client }, { params: { name }, query, deadlineMs }) => {
        const details = await readDeploymentDetails(client, name, query, deadlineMs);
        if (details === undefined) throw deploymentNotFound(name);
        setReadHeaders(ctx, details.view);
        ctx.body = details.body;
      },
    ),
    route(
      servicesGroup,
      'PATCH /v1/deployments/{name}',
      async (
        ctx,
        context,
        { params: { name }, query: { by = ctx.ip }, body: { services }, ...options },
      ) => {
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
    ),
    route(
      servicesGroup,
      'DELETE /v1/deployments/{name}',
      async (ctx, context, { params: { name }, query: { volumes, by = ctx.ip }, ...options }) => {
        const op = volumes ? 'services.removeWithVolumes' : 'services.remove';
        const operation = { op, name, by } as const;
        const { answer, leader } = await runOperation(ctx, context, operation, options);
        ctx.body = { name, removed: answer.wasThere, leader };
      },
    ),
  ],
  ...[
    route(
      servicesGroup,
      'POST /v1/deployments/{name}/restart',
      async (
        ctx,
        context,
        { params: { name }, query: { by = ctx.ip }, body: { service, updateImages }, ...options },
      ) => {
        const op = updateImages ? 'services.updateImages' : 'services.restart';
        const operation = { op, name, service, by } as const;
        const { leader } = await runOperation(ctx, context, operation, options);
        ctx.body = { name, leader };
      },
    ),
    route(
      servicesGroup,
      'POST /v1/deployments/{name}/rollback',
      async (ctx, context, { params: { name }, query: { by = ctx.ip }, ...options }) => {
        const operation = { op: 'services.rollBack', name, by } as const;
        const { leader } = await runOperation(ctx, context, operation, options);
        ctx.body = { name, leader };
      },
    ),
    route(
      servicesGroup,
      'POST /v1/deployments/{name}/migrate',
      async (
        ctx,
        context,
        {
          params: { name },
          query: { by = ctx.ip },
          body: { instance, to, emptyVolumes },
          ...options
        },
      ) => {
        const op = emptyVolumes ? 'services.moveEmpty' : 'services.move';
        const operation = { op, deployment: name, instance, to, by } as const;
        const warnings = emptyVolumes
          ? await listEmptyMoveWarnings(context.client, instance, options.deadlineMs)
          : [];
        const { leader } = await runOperation(ctx, context, operation, options);
        ctx.body = { name, instance, ...(warnings.length > 0 && { warnings }), leader };
      },
    ),
    route(
      servicesGroup,
      'GET /v1/instances',
      async (ctx, { client }, { query: { deployment: name, ...readOptions }, deadlineMs }) => {
        const { answer, view } = await (name === undefined
          ? client.query('services.instances', { node: undefined }, readOptions, deadlineMs)
          : client.query('services.get', { name }, readOptions, deadlineMs));
        setReadHeaders(ctx, view);
        ctx.body = { instances: answer.instances.map(toListedInstance) };
      },
    ),
  ],
];
