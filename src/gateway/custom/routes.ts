import { z } from 'zod';
import { parseJsonBodyInSteps } from '../../api/core/parse-json.ts';
import { machineName, toInputText, toResultField } from '../../api/custom/call-fields.ts';
import {
  minVersionParam,
  queryNamesSchema,
  queryParametersSchema,
  runMachineQuery,
} from '../../api/custom/run-query.ts';
import { anyJsonSchema } from '../../api/jobs/job-fields.ts';
import { customLimits } from '../../machines/custom/limits.ts';
import { checkCsrf, requireJson } from '../http/guards/origin-check.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { type BodyReader, formatCurlFlags } from '../http/request/bodies.ts';
import { computeInSlices } from '../http/request/compute.ts';
import { readBody } from '../http/request/read-body.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';

/** Reads any JSON value as text. An empty body means that the call has no input. */
const inputBody: BodyReader<string | undefined> = {
  schema: anyJsonSchema,
  isOptional: true,
  async read(ctx, bodyMaxBytes) {
    checkCsrf(ctx);
    const maxBytes = Math.min(bodyMaxBytes, customLimits.inputBytes);
    const body = await readBody(ctx, { maxBytes, hint: 'Split the data into several calls.' });
    if (body.length === 0) return { value: undefined, bytes: body };
    requireJson(ctx, formatCurlFlags('{"by":1}'));
    const { bytes } = await computeInSlices(ctx, body.length, parseJsonBodyInSteps(body));
    return { value: toInputText(bytes, 'the body'), bytes };
  },
};

const runCommand = route({
  method: 'post',
  path: '/v1/machines/:machine/commands/:command',
  permission: 'machines:write',
  params: z.strictObject({ machine: machineName, command: machineName }),
  query: z.strictObject({ minVersion: minVersionParam }),
  body: inputBody,
  isWrite: true,
  retryHint: 'Query the state before retrying, or the command may run twice.',
  async handle(ctx, context, { params, query: { minVersion }, body: input, ...options }) {
    const call = { op: 'custom.call', ...params, input, minVersion } as const;
    const { answer, index, leader } = await runOperation(ctx, context, call, options);
    ctx.body = { ...toResultField(answer.result), index, leader };
  },
});

/** GET suits a query without input. POST carries the input in its body. */
const queryRoute = (method: 'get' | 'post'): Route =>
  route({
    method,
    path: '/v1/machines/:machine/queries/:query',
    permission: 'machines:read',
    params: queryNamesSchema,
    query: queryParametersSchema,
    ...(method === 'post' && { body: inputBody }),
    async handle(ctx, { client }, { params, query, body: input, deadlineMs }) {
      const { body, view } = await runMachineQuery(client, { ...params, input }, query, deadlineMs);
      setReadHeaders(ctx, view);
      ctx.body = body;
    },
  });

const listMachines = route({
  method: 'get',
  path: '/v1/machines',
  permission: 'machines:read',
  async handle(ctx, { client }, { deadlineMs }) {
    const leaseRead = { consistency: 'lease' } as const;
    const { answer, view } = await client.query('custom.status', {}, leaseRead, deadlineMs);
    setReadHeaders(ctx, view);
    const machines = answer.machines.map(({ version = null, waiting = null, ...machine }) => ({
      ...machine,
      version,
      waiting,
    }));
    ctx.body = { machines };
  },
});

const removeMachine = route({
  method: 'delete',
  path: '/v1/machines/:machine',
  permission: 'cluster:admin',
  params: z.strictObject({ machine: machineName }),
  isWrite: true,
  retryHint: 'Retry. A 404 response then means that the machine was removed.',
  async handle(ctx, context, { params: { machine }, ...options }) {
    const removal = { op: 'custom.remove', machine } as const;
    const { index, leader } = await runOperation(ctx, context, removal, options);
    ctx.body = { machine, removed: true, index, leader };
  },
});

/** Routes to call, list and remove custom state machines. */
export const machineRoutes: readonly Route[] = [
  listMachines,
  removeMachine,
  runCommand,
  queryRoute('get'),
  queryRoute('post'),
];
