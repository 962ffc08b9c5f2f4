import { z } from 'zod';
import { customLimits } from '../../machines/custom/limits.ts';
import { parseJsonBodyInSteps } from '../core/parse-json.ts';
import { jsonTypes, type RequestBody } from '../core/request-body.ts';
import { machineName, toInputText } from '../custom/call-fields.ts';
import {
  minVersionParam,
  queryNamesSchema,
  queryParametersSchema,
} from '../custom/query-fields.ts';
import { anyJsonSchema } from '../jobs/job-fields.ts';
import { flag, leader, logIndex, text } from '../schemas/fields.ts';
import { readHeaders } from '../schemas/headers.ts';
import type { RouteGroup } from './definition.ts';

/** Any JSON value, as text. An empty body means that the call has no input. */
const inputBody: RequestBody<string | undefined, typeof anyJsonSchema> = {
  schema: anyJsonSchema,
  isOptional: true,
  mediaTypes: jsonTypes('{"by":1}'),
  getLimit: bodyMaxBytes => ({
    maxBytes: Math.min(bodyMaxBytes, customLimits.inputBytes),
    hint: 'Split the data into several calls.',
  }),
  *parse(body) {
    if (body.length === 0) return { value: undefined, bytes: body };
    const { bytes } = yield* parseJsonBodyInSteps(body);
    return { value: toInputText(bytes, 'the body'), bytes };
  },
};
const errors = ['machineNotFound', 'machineFailed'] as const;

export const machinesGroup = {
  tag: 'Custom state machines',
  description: 'User-defined state machines. A request body is the input, and may be any JSON.',
  inputs: {
    machine: 'The name of the state machine.',
    command: 'The name of the command.',
    query: 'The name of the query.',
    minVersion: 'Refuse the call while an older version is active.',
  },
  routes: {
    'GET /v1/machines': {
      id: 'listMachines',
      summary: 'List state machines',
      permission: 'machines:read',
      responses: ({ machine }) => ({ 200: z.object({ machines: z.array(machine) }) }),
      responseHeaders: readHeaders,
    },
    'POST /v1/machines/{machine}/commands/{command}': {
      id: 'runCommand',
      summary: 'Run a command',
      permission: 'machines:write',
      params: z.strictObject({ machine: machineName, command: machineName }),
      query: z.strictObject({ minVersion: minVersionParam }),
      body: inputBody,
      isWrite: true,
      retryHint: 'Query the state before retrying, or the command may run twice.',
      responses: ({ result }) => ({ 200: z.object({ result, index: logIndex, leader }) }),
      errors,
    },
    'GET /v1/machines/{machine}/queries/{query}': {
      id: 'runQuery',
      summary: 'Run a query without input',
      permission: 'machines:read',
      params: queryNamesSchema,
      query: queryParametersSchema,
      responses: ({ queryAnswer }) => ({ 200: queryAnswer }),
      errors,
    },
    'POST /v1/machines/{machine}/queries/{query}': {
      id: 'runQueryWithInput',
      summary: 'Run a query with input',
      permission: 'machines:read',
      params: queryNamesSchema,
      query: queryParametersSchema,
      body: inputBody,
      responses: ({ queryAnswer }) => ({ 200: queryAnswer }),
      errors,
    },
    'DELETE /v1/machines/{machine}': {
      id: 'removeMachine',
      summary: 'Delete the state of a state machine',
      permission: 'cluster:admin',
      params: z.strictObject({ machine: machineName }),
      isWrite: true,
      retryHint: 'Retry. A 404 response then means that the machine was removed.',
      responses: () => ({
        200: z.object({ machine: text, removed: flag, index: logIndex, leader }),
      }),
      errors: ['machineNotFound'],
    },
  },
} satisfies RouteGroup;
