import { z } from 'zod';
import { abortProblem } from '../../api/abort-problem.ts';
import { integerParam } from '../../api/core/fields.ts';
import { parseJsonBody } from '../../api/core/parse-json.ts';
import { machineName, toInputText, toResultField } from '../../api/custom/call-fields.ts';
import { anyJson } from '../../api/jobs/job-fields.ts';
import { checkReadOptions, readOptionFields } from '../../api/kv/key-parameters.ts';
import { customLimits } from '../../machines/custom/limits.ts';
import { checkCsrf, requireJson } from '../http/guards/origin-check.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { type BodyReader, formatCurlFlags } from '../http/request/bodies.ts';
import { readBody } from '../http/request/read-body.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';

const minVersion = integerParam({ min: 1, max: Number.MAX_SAFE_INTEGER }).optional();

/** Reads any JSON value as text. An empty body means that the call has no input. */
const inputBody: BodyReader<string | undefined> = {
  schema: anyJson,
  async read(ctx, bodyMaxBytes) {
    checkCsrf(ctx);
    const maxBytes = Math.min(bodyMaxBytes, customLimits.inputBytes);
    const body = await readBody(ctx, { maxBytes, hint: 'Split the data into several calls.' });
    if (body.length === 0) return { value: undefined, bytes: body };
    requireJson(ctx, formatCurlFlags('{"by":1}'));
    const { bytes } = parseJsonBody(body);
    return { value: toInputText(bytes, 'the body'), bytes };
  },
};

const runCommand = route({
  method: 'post',
  path: '/v1/machines/:machine/commands/:command',
  permission: 'machines:write',
  params: z.strictObject({ machine: machineName, command: machineName }),
  query: z.strictObject({ minVersion }),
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
    params: z.strictObject({ machine: machineName, query: machineName }),
    query: z.strictObject({ ...readOptionFields, minVersion }).superRefine(checkReadOptions),
    ...(method === 'post' && { body: inputBody }),
    async handle(ctx, { client }, { params, query, body: input, deadlineMs }) {
      const { minVersion, ...readOptions } = query;
      const read = { ...params, input, minVersion };
      const { answer, view } = await client.query('custom.read', read, readOptions, deadlineMs);
      setReadHeaders(ctx, view);
      if (answer.failure !== undefined) throw abortProblem(answer.failure);
      ctx.body = { ...toResultField(answer.result), index: view.appliedIndex };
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
