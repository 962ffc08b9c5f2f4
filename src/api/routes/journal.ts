import { z } from 'zod';
import { counterMax } from '../../common/types.ts';
import { integerParam } from '../core/fields.ts';
import { jsonBody, objectArrayBody, singleObjectBody } from '../core/request-body.ts';
import { eventStream, integer, leader } from '../schemas/fields.ts';
import type { RouteGroup } from './definition.ts';

const limitMax = 10_000;

const defaultLimit = 100;
/**
 * Maximum characters in a batch ID. It fits the UUIDs that the gateway generates, and keeps the ID
 * within 256 bytes of UTF-8.
 */
const batchIdMaxLength = 64;

const sequenceNumber = (min: number) => integerParam({ min, max: Number.MAX_SAFE_INTEGER });

const positiveInteger = z.int().min(1).max(counterMax);
export const trimSchema = z.strictObject({
  before: positiveInteger.optional(),
  olderThanMs: positiveInteger.optional(),
});

const append = {
  permission: 'journal:write',
  isWrite: true,
  retryHint:
    'Check GET /v1/batches/{batch} before retrying. Send writes with an Idempotency-Key ' +
    'to make retries safe.',
} as const;

export const journalGroup = {
  tag: 'Journal',
  description: 'An append-only log of JSON objects.',
  routes: {
    'POST /put_all': {
      id: 'appendEntries',
      summary: 'Append an array of objects atomically',
      ...append,
      body: objectArrayBody,
      responses: ({ acknowledgement }) => ({ 200: acknowledgement }),
    },
    'POST /put_key': {
      id: 'appendEntry',
      summary: 'Append one object',
      ...append,
      body: singleObjectBody,
      responses: ({ acknowledgement }) => ({ 200: acknowledgement }),
    },
    'GET /v1/entries': {
      id: 'listEntries',
      summary: 'Read a page of entries',
      permission: 'journal:read',
      query: z.strictObject({
        from: integerParam({ min: 1, max: Number.MAX_SAFE_INTEGER }).default(1),
        limit: integerParam({ min: 1, max: limitMax }).default(defaultLimit),
        server: z.string().min(1, { error: 'expected the name of a server' }).optional(),
      }),
      inputs: {
        from: 'The first sequence number.',
        server: "Read this server's own copy, which may be stale.",
      },
      responses: ({ entryPage }) => ({ 200: entryPage }),
      errors: ['unknownServer', 'unreadable'],
    },
    'GET /v1/entries/tail': {
      id: 'tailEntries',
      summary: 'Stream entries as they commit',
      permission: 'journal:read',
      query: z.strictObject({ from: sequenceNumber(1).optional() }),
      headers: z.strictObject({ 'Last-Event-ID': sequenceNumber(0).optional() }),
      inputs: { from: 'The first sequence number. By default, only new entries are sent.' },
      responses: ({ entry }) => ({ 200: eventStream({ entry }) }),
    },
    'POST /v1/entries/trim': {
      id: 'trimEntries',
      summary: 'Delete the oldest entries on every server',
      isEssential: true,
      permission: 'cluster:admin',
      body: jsonBody(trimSchema, '{"before":1}'),
      isWrite: true,
      retryHint: 'A trim is safe to retry.',
      inputs: {
        before: 'Trim the entries before this sequence number.',
        olderThanMs: 'Instead of `before`: trim the entries of at least this age.',
      },
      responses: () => ({
        200: z.object({
          trimmed: integer.describe('The number of entries that no earlier trim had covered.'),
          first_kept: integer.describe('The oldest sequence number that is not trimmed.'),
          last: integer.describe('The newest sequence number.'),
          leader,
        }),
      }),
    },
    'GET /v1/batches/{uuid}': {
      id: 'getBatch',
      summary: 'Check whether a batch committed',
      permission: 'journal:read',
      params: z.strictObject({ uuid: z.string().max(batchIdMaxLength) }),
      inputs: { uuid: 'The `batch` of a response or error.' },
      responses: ({ batchFields }) => ({
        200: z.object({ state: z.literal('committed'), ...batchFields }),
      }),
      errors: ['batchNotFound'],
    },
  },
} satisfies RouteGroup;
