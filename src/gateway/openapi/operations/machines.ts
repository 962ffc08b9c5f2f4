import { z } from 'zod';
import { readHeaders } from '../headers.ts';
import type { OperationGroup } from '../operation.ts';
import { anyJson, flag, integer, leader, logIndex, named, text, texts } from './fields.ts';

const result = anyJson.optional().describe('Absent if the function returned nothing.');
const queryResponses = { 200: z.object({ result, index: logIndex }) };
const errors = ['machineNotFound', 'machineFailed'] as const;

const machine = named(
  'Machine',
  z.object({
    name: text,
    version: integer.nullable().describe('The active version.'),
    revision: integer.describe('The number of commands applied.'),
    bytes: integer,
    commands: texts,
    queries: texts,
    waiting: text.nullable().describe('Why the newest version is not active.'),
  }),
);

export const machines: OperationGroup = {
  tag: 'Custom state machines',
  description: 'User-defined state machines. A request body is the input, and may be any JSON.',
  inputs: {
    machine: 'The name of the state machine.',
    command: 'The name of the command.',
    query: 'The name of the query.',
    minVersion: 'Refuse the call while an older version is active.',
  },
  operations: {
    'GET /v1/machines': {
      id: 'listMachines',
      summary: 'List state machines',
      responses: { 200: z.object({ machines: z.array(machine) }) },
      headers: readHeaders,
    },
    'POST /v1/machines/{machine}/commands/{command}': {
      id: 'runCommand',
      summary: 'Run a command',
      responses: { 200: z.object({ result, index: logIndex, leader }) },
      errors,
    },
    'GET /v1/machines/{machine}/queries/{query}': {
      id: 'runQuery',
      summary: 'Run a query without input',
      responses: queryResponses,
      errors,
    },
    'POST /v1/machines/{machine}/queries/{query}': {
      id: 'runQueryWithInput',
      summary: 'Run a query with input',
      responses: queryResponses,
      errors,
    },
    'DELETE /v1/machines/{machine}': {
      id: 'removeMachine',
      summary: 'Delete the state of a state machine',
      responses: { 200: z.object({ machine: text, removed: flag, index: logIndex, leader }) },
      errors: ['machineNotFound'],
    },
  },
};
