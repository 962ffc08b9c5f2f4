import { Validator } from '@seriousme/openapi-schema-validator';
import test from 'ava';
import { getAcceptedSchema } from '../../../src/api/core/request-body.ts';
import { createApp, routes as productionRoutes } from '../../../src/gateway/app.ts';
import type { FaultInjector } from '../../../src/gateway/console/fault-injector.ts';
import { createFaultRoutes } from '../../../src/gateway/console/fault-routes.ts';
import { operationDescriptions } from '../../../src/gateway/openapi/document.ts';
import { InMemoryGateway } from '../in-memory-gateway.ts';
import { ApiDocument } from './api-document.ts';

const faults: FaultInjector = {
  canPause: true,
  listProcesses: () => ['n0', 'n1'].map(id => ({ id, state: 'running' })),
  listCuts: () => [['n0', 'n1']],
  control: () => undefined,
  setCut: () => undefined,
};
const faultRoutes = createFaultRoutes(faults);
const routes = [...productionRoutes, ...faultRoutes];
const devGateway = new InMemoryGateway(context => createApp(context, faults));
const { text } = await devGateway.get('/openapi.json');
const api = new ApiDocument(text);
const byName = (a: string, b: string): number => a.localeCompare(b);

test.serial('every route in src/api/routes has exactly one handler', t => {
  const requests = routes.map(({ key }) => key).sort(byName);
  t.deepEqual([...operationDescriptions.keys()].sort(byName), requests);
  t.deepEqual([...api.operations.keys()].sort(byName), requests);
});

test.serial('the document is valid OpenAPI 3.1, and its references resolve', async t => {
  const validator = new Validator();
  t.deepEqual(await validator.validate(JSON.parse(text)), { valid: true });
  t.is(validator.version, '3.1');
  t.notThrows(() => validator.resolveRefs());
});

test.serial('operation IDs are unique, and every parameter and request body is described', t => {
  const ids = [...api.operations.values()].map(({ operationId }) => operationId);
  t.is(new Set(ids).size, ids.length);
  for (const route of routes) {
    const request = route.key;
    const { parameters, requestBody } = api.getOperation(request);
    t.deepEqual(
      parameters.filter(({ description }) => !description),
      [],
      request,
    );
    t.deepEqual(
      parameters.filter(({ in: location }) => location === 'path').map(({ name }) => `{${name}}`),
      [...(request.match(/\{\w+\}/g) ?? [])],
      request,
    );
    t.is(requestBody !== undefined, route.body !== undefined, request);
  }
});

test.serial('parameters have the type, range and default that the gateway enforces', t => {
  const { parameters } = api.getOperation('GET /v1/kv');
  t.like(Object.fromEntries(parameters.map(({ name, schema }) => [name, schema])), {
    limit: { type: 'integer', minimum: 1, maximum: 10_000, default: 100 },
    keys_only: { type: 'boolean', default: false },
    consistency: { enum: ['lease', 'quorum', 'bounded', 'local'], default: 'lease' },
    cursor: { type: 'string', default: undefined },
    'X-Deadline-Ms': { type: 'integer', maximum: 60_000, default: 5000 },
  });
});

test.serial('each operation of a transaction, and its result, is a named schema', t => {
  const { paths, components } = JSON.parse(text);
  const { schemas } = components;
  const resolve = ({ $ref }: { $ref: string }) => schemas[$ref.split('/').at(-1) ?? ''];
  const listOps = (references: { $ref: string }[]) =>
    references.map(reference => resolve(reference).properties.op.const).sort(byName);
  const { properties } = paths['/v1/txn'].post.requestBody.content['application/json'].schema;
  for (const branch of ['then', 'else'])
    t.is(resolve(properties[branch].items), schemas.TxnOperation);
  t.is(resolve(properties.compare.items), schemas.TxnComparison);
  t.deepEqual(listOps(schemas.TxnOperation.oneOf), listOps(schemas.OperationResult.anyOf));
  t.is(schemas.PutResult.properties.op, undefined);
  t.is(schemas.TxnOpenConsumerOperation.properties.op.const, 'open_consumer');
  t.is(schemas.TxnPutOperation.properties.ttl.description, 'The lifetime in seconds.');
});

test.serial('the example of every request body is accepted by the gateway', t => {
  for (const route of routes) {
    const { example } = route.body ?? {};
    const schema = getAcceptedSchema(route.body);
    if (example === undefined) continue;
    t.is(schema?.safeParse(JSON.parse(example)).error, undefined, route.key);
  }
});

test.serial('the document and the gateway agree on valid and invalid jobs', async t => {
  const gateway = new InMemoryGateway();
  const valid = [{ payload: null }, [{ payload: 1, priority: 1, runAt: '2030-01-31T08:00:00Z' }]];
  const invalidFields = [{ priorty: 1 }, { priority: -1 }, { queue: '' }, { ifDead: 'x' }];
  for (const body of [...valid, {}, [], ...invalidFields.map(job => ({ payload: 1, ...job }))]) {
    const { status } = await gateway.post('/v1/jobs', JSON.stringify(body));
    const isValid = api.checkRequestBody('POST /v1/jobs', body) === undefined;
    t.is(status, isValid ? 201 : 422, JSON.stringify(body));
  }
});

test.serial(
  'the fault routes respond as described, and only a gateway that has them lists them',
  async t => {
    for (const request of faultRoutes.map(({ key }) => key)) {
      const [method = '', pattern = ''] = request.split(' ');
      const path = pattern.replace('{to}', 'n1').replace(/\{\w+\}/, 'n0');
      const response = await devGateway.request({ method, path });
      t.is(response.status, 200, request);
      api.assertResponse(request, response);
    }
    t.notRegex((await new InMemoryGateway().get('/openapi.json')).text, /Faults|\/v1\/dev/);
  },
);
