import { z } from 'zod';
import { flag, pageLimit } from '../../api/core/fields.ts';
import { RequestProblem } from '../../api/core/problem.ts';
import { describeRead } from '../http/read-headers.ts';
import { jsonBody, optionalJsonBody } from '../http/request/bodies.ts';
import { type Route, route } from '../http/route.ts';
import { operate, transact } from '../http/transact.ts';
import { checkReadDemand, readDemandFields } from '../kv/key-parameters.ts';
import { decisionBody, deploymentBody, endBody, publishedBody } from './deployment-body.ts';
import { deploymentName, instanceName, replicas, serviceName } from './deployment-fields.ts';
import { composeBody, writtenDeployment } from './parse-deployment.ts';
import { holdBallot, placedServices } from './placed-services.ts';
import { planDeployment } from './plan-deployment.ts';

const path = '/v1/deployments';
const onePath = `${path}/:name`;
const params = z.strictObject({ name: deploymentName });
const demandShape = z.strictObject(readDemandFields).superRefine(checkReadDemand);
const decisionsShown = 20;
const ifUnknown = 'Check GET /v1/deployments/{name}. The request is safe to retry.';
const ifRepeated = 'Check GET /v1/deployments/{name} before retrying.';

const deploy = route({
  method: 'post',
  path,
  query: z.strictObject({ plan: flag().default(false), name: z.string().optional() }),
  body: composeBody,
  isWrite: true,
  ifUnknown,
  async answer(ctx, context, { query: { plan, name }, body, ...sending }) {
    const { client, workloads } = context;
    const sender = { client, workloads, nameOf: () => name, by: ctx.ip };
    const { wanted, warnings } = writtenDeployment(body, sender);
    await holdBallot(client, workloads, sending.deadlineMs);
    if (plan) {
      const planned = await planDeployment(client, wanted, sending.deadlineMs);
      const { isChanged: changes, isWhole: whole } = planned;
      const decisions = planned.decisions.map(decisionBody);
      ctx.body = { changes, decisions, ends: planned.ends.map(endBody), whole, warnings };
      return;
    }
    const operation = { op: 'services.deploy', ...wanted } as const;
    const { answer, leader } = await operate(ctx, context, operation, sending);
    const instances = placedServices(wanted.units, answer.placed);
    ctx.body = { name: wanted.name, changed: answer.isChanged, instances, warnings, leader };
  },
});

const list = route({
  method: 'get',
  path,
  query: z
    .strictObject({
      start: deploymentName.optional(),
      limit: pageLimit(),
      ...readDemandFields,
    })
    .superRefine(checkReadDemand),
  async answer(ctx, { client }, { query: { start, limit, ...demand }, deadlineMs }) {
    const asked = { start, limit };
    const { answer, view } = await client.query('services.list', asked, demand, deadlineMs);
    describeRead(ctx, view);
    const deployments = answer.deployments.map(one => deploymentBody(one, []));
    const names = deployments.map(({ services, ...one }) => ({
      ...one,
      services: services.map(({ name }) => name),
    }));
    ctx.body = { deployments: names, next: answer.next ?? null };
  },
});

const show = route({
  method: 'get',
  path: onePath,
  params,
  query: demandShape,
  async answer(ctx, { client }, { params: { name }, query, deadlineMs }) {
    const asked = { deployment: name, instance: undefined, limit: decisionsShown };
    const [{ answer, view }, known, decided] = await Promise.all([
      client.query('services.get', { name }, query, deadlineMs),
      client.query('services.nodes', {}, query, deadlineMs),
      client.query('services.decisions', asked, query, deadlineMs),
    ]);
    const { found, instances } = answer;
    if (found === undefined) throw deploymentNotFound(name);
    describeRead(ctx, view);
    const published = publishedBody(found, known.answer.nodes);
    const decisions = decided.answer.decisions.map(decisionBody);
    ctx.body = { ...deploymentBody(found, instances), published, decisions };
  },
});

const scale = route({
  method: 'patch',
  path: onePath,
  params,
  body: jsonBody(
    z.strictObject({ services: z.record(serviceName, z.strictObject({ replicas })) }),
    '{"services":{"web":{"replicas":3}}}',
  ),
  isWrite: true,
  ifUnknown,
  async answer(ctx, context, { params: { name }, body: { services }, ...sending }) {
    const success = Object.entries(services).map(([service, one]) => ({
      ...{ op: 'services.scale' as const, name, service, replicas: one.replicas, by: ctx.ip },
    }));
    const { leader } = await transact(ctx, context, { compare: [], success, failure: [] }, sending);
    ctx.body = { name, services, leader };
  },
});

const remove = route({
  method: 'delete',
  path: onePath,
  params,
  isWrite: true,
  ifUnknown,
  async answer(ctx, context, { params: { name }, ...sending }) {
    const operation = { op: 'services.remove', name, by: ctx.ip } as const;
    const { leader } = await operate(ctx, context, operation, sending);
    ctx.body = { name, leader };
  },
});

const restart = route({
  method: 'post',
  path: `${onePath}/restart`,
  params,
  body: optionalJsonBody(z.strictObject({ service: serviceName.optional() }), '{"service":"web"}'),
  isWrite: true,
  ifUnknown: ifRepeated,
  async answer(ctx, context, { params: { name }, body: { service }, ...sending }) {
    const operation = { op: 'services.restart', name, service, by: ctx.ip } as const;
    const { leader } = await operate(ctx, context, operation, sending);
    ctx.body = { name, leader };
  },
});

const rollBack = route({
  method: 'post',
  path: `${onePath}/rollback`,
  params,
  isWrite: true,
  ifUnknown: ifRepeated,
  async answer(ctx, context, { params: { name }, ...sending }) {
    const operation = { op: 'services.rollBack', name, by: ctx.ip } as const;
    const { leader } = await operate(ctx, context, operation, sending);
    ctx.body = { name, leader };
  },
});

const migrate = route({
  method: 'post',
  path: `${onePath}/migrate`,
  params,
  body: jsonBody(
    z.strictObject({ instance: instanceName, to: serviceName.optional() }),
    '{"instance":"brave-otter-3","to":"n2"}',
  ),
  isWrite: true,
  ifUnknown: ifRepeated,
  async answer(ctx, context, { params: { name }, body: { instance, to }, ...sending }) {
    const by = ctx.ip;
    const operation = { op: 'services.move', deployment: name, instance, to, by } as const;
    const { leader } = await operate(ctx, context, operation, sending);
    ctx.body = { name, instance, leader };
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
  ...[deploy, list, show, scale, remove],
  ...[restart, rollBack, migrate],
];
