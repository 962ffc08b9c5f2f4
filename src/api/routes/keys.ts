import { z } from 'zod';
import { booleanParam, integerParam, secondsParam } from '../core/fields.ts';
import { binaryBody, jsonBody } from '../core/request-body.ts';
import {
  checkReadOptions,
  keyField,
  lockHeaders,
  readOptionFields,
  revisionField,
  writableKeyField,
  writeHeaders,
} from '../kv/key-parameters.ts';
import { checkRange, rangeFields } from '../kv/key-range.ts';
import { validateTtlOrLease } from '../kv/lease-fields.ts';
import { listSchema } from '../kv/list-query.ts';
import { bytes, eventStream, flag, integer, json, leader, named, text } from '../schemas/fields.ts';
import type { RouteGroup } from './definition.ts';
import { keyInputs } from './inputs.ts';

/** The key may contain slashes. */
const keyParamsSchema = z.strictObject({ key: keyField() });
const writeParamsSchema = z.strictObject({ key: writableKeyField() });

const previousField = { prev: booleanParam().default(false) };

const keptRevisionSchema = z
  .number({ error: 'expected a revision' })
  .int({ error: 'expected a revision' })
  .min(1);

const revisionSchema = integerParam({ min: 0, max: Number.MAX_SAFE_INTEGER });

const watchSchema = z
  .strictObject({
    key: keyField().optional(),
    ...rangeFields,
    after: revisionSchema.optional(),
    from: revisionSchema.optional(),
    prev: booleanParam().default(false),
    filter: z.enum(['put', 'delete']).optional(),
    progress: booleanParam().default(false),
  })
  .superRefine(checkRange)
  .superRefine(({ after, from }, context) => {
    if (after === undefined || from === undefined) return;
    const message = 'but "after" is also set: use either "from" (inclusive) or "after" (exclusive)';
    context.addIssue({ code: 'custom', path: ['from'], message });
  });
const watchHeadersSchema = z.strictObject({ 'Last-Event-ID': revisionSchema.optional() });
const conditionErrors = ['preconditionFailed', 'staleToken'] as const;

export const keysGroup = {
  tag: 'Keys',
  description: 'A key-value store with revisions, history and watches.',
  inputs: {
    ...keyInputs,
    revision: 'Read at this past revision.',
    'If-Match': 'Write only if the key has this ETag. `*` means that the key exists.',
    'If-None-Match': 'Write only if the key has another ETag. `*` means that it does not exist.',
    'X-Lock': 'Write only while `X-Fencing-Token` holds this lock.',
    'X-Fencing-Token': 'The token of the lock in `X-Lock`.',
  },
  routes: {
    'GET /v1/kv/{key}': {
      id: 'getKey',
      summary: 'Get a value',
      permission: 'keys:read',
      params: keyParamsSchema,
      hasSlashes: true,
      query: z
        .strictObject({ ...readOptionFields, revision: revisionField().optional() })
        .superRefine(checkReadOptions),
      headers: z.strictObject({ 'If-None-Match': z.string().optional() }),
      inputs: { 'If-None-Match': 'Respond with 304 if the key has this ETag.' },
      responses: () => ({
        200: { description: 'The value, with its stored content type.', content: { '*/*': bytes } },
        304: {},
      }),
      responseHeaders: [
        ...(['ETag', 'X-Raft-Revision', 'X-Version', 'X-Create-Revision'] as const),
        ...(['X-Mod-Revision', 'X-Lease', 'X-TTL-Ms'] as const),
      ],
      errors: ['keyNotFound', 'forgotten', 'future'],
    },
    'PUT /v1/kv/{key}': {
      id: 'putKey',
      summary: 'Store a value',
      description: 'Any content type is accepted, and is stored with the value.',
      permission: 'keys:write',
      params: writeParamsSchema,
      hasSlashes: true,
      query: z
        .strictObject({
          ttl: secondsParam().optional(),
          lease: integerParam({ min: 1, max: Number.MAX_SAFE_INTEGER }).optional(),
          ...previousField,
        })
        .superRefine((query, context) => {
          const message = query.ttl === undefined ? undefined : validateTtlOrLease(query);
          if (message !== undefined) context.addIssue({ code: 'custom', path: ['lease'], message });
        }),
      headers: writeHeaders,
      body: binaryBody,
      isWrite: true,
      retryHint:
        'Read the key and check X-Mod-Revision, or retry with If-Match to protect newer writes.',
      inputs: {
        ttl: 'Delete the key after this many seconds.',
        lease: 'Attach the key to this lease. Without `ttl` or `lease`, the key is detached.',
      },
      rawBody: { 'application/octet-stream': bytes, 'text/plain': text },
      responses: ({ putResult }) => ({ 200: json('Replaced', putResult), 201: putResult }),
      responseHeaders: ['ETag'],
      errors: [...conditionErrors, 'leaseNotFound', 'leaseIsPrivate'],
    },
    'DELETE /v1/kv/{key}': {
      id: 'deleteKey',
      summary: 'Delete a key',
      permission: 'keys:write',
      params: keyParamsSchema,
      hasSlashes: true,
      query: z.strictObject(previousField),
      headers: writeHeaders,
      isWrite: true,
      retryHint: 'Read the key to check, or retry with If-Match to protect newer writes.',
      responses: ({ keyFields, revision, prev }) => ({
        200: z.object({ ...keyFields, deleted: flag, revision, leader, prev }),
      }),
      errors: conditionErrors,
    },
    'POST /v1/kv/{key}/incr': {
      id: 'incrementKey',
      summary: 'Increment a 64-bit integer, starting from 0',
      description: 'It also needs `keys:read`, because it returns the value.',
      permission: 'keys:write',
      params: writeParamsSchema,
      hasSlashes: true,
      query: z.strictObject({
        by: integerParam({ min: Number.MIN_SAFE_INTEGER, max: Number.MAX_SAFE_INTEGER }).default(1),
      }),
      headers: writeHeaders,
      isWrite: true,
      retryHint: 'Read the key before retrying, or use If-Match; otherwise it may increment twice.',
      responses: ({ keyFields, revision }) => ({
        200: z.object({ ...keyFields, value: text, revision, leader }),
      }),
      responseHeaders: ['ETag'],
      errors: [...conditionErrors, 'notANumber'],
    },
    'GET /v1/kv': {
      id: 'listKeys',
      summary: 'List a range of keys',
      description: 'All pages are read at the revision of the first page.',
      permission: 'keys:read',
      query: listSchema,
      inputs: {
        count_only: 'Omit the items.',
        sort: 'The field to sort by. A cursor requires `key`.',
        order: 'The sort order. A cursor requires `ascend`.',
        min_mod_revision: 'Omit keys last changed before this revision.',
        max_mod_revision: 'Omit keys last changed after this revision.',
        min_create_revision: 'Omit keys created before this revision.',
        max_create_revision: 'Omit keys created after this revision.',
      },
      responses: ({ keyPage }) => ({ 200: keyPage }),
      responseHeaders: ['X-Raft-Revision'],
      errors: ['forgotten', 'future', 'tooMuch'],
    },
    'DELETE /v1/kv': {
      id: 'deleteKeys',
      summary: 'Delete a range of keys atomically',
      description: 'Either `prefix`, or `start` and `end`, is required.',
      permission: 'keys:write',
      query: z
        .strictObject({ ...rangeFields, prev: booleanParam().default(false) })
        .superRefine(checkRange)
        .superRefine(({ prefix, start, end }, context) => {
          const reject = (field: string, message: string): void =>
            context.addIssue({ code: 'custom', path: [field], message });
          const advice = 'use end= to delete all keys from "start" onward';
          if (prefix === '')
            reject('prefix', 'expected a prefix; use start=&end= to delete all keys');
          else if (prefix === undefined && start === undefined && end === undefined) {
            reject(
              'prefix',
              'expected a prefix, or "start" and "end", to select the keys to delete',
            );
          } else if (prefix === undefined && start === undefined) {
            reject('start', 'expected a start key; use start= to delete from the first key');
          } else if (prefix === undefined && end === undefined)
            reject('end', `expected an end key; ${advice}`);
        }),
      headers: lockHeaders,
      isWrite: true,
      retryHint: 'Count the keys with GET /v1/kv?count_only=true, or delete them again.',
      responses: ({ revision, item }) => ({
        200: z.object({ deleted: integer, revision, leader, prev: z.array(item).optional() }),
      }),
      errors: ['staleToken', 'rangeTooLarge'],
    },
    'POST /v1/kv/compact': {
      id: 'compactKeys',
      summary: 'Discard history',
      isEssential: true,
      permission: 'cluster:admin',
      body: jsonBody(z.strictObject({ revision: keptRevisionSchema }), '{"revision":17}'),
      isWrite: true,
      retryHint: 'Compaction is safe to retry.',
      inputs: { revision: 'The oldest revision to keep.' },
      responses: ({ revision }) => ({
        200: z.object({ revision, oldest_revision: integer, leader }),
      }),
      errors: ['futureRevision'],
    },
    'GET /v1/watch': {
      id: 'watchKeys',
      summary: 'Stream changes of a key or range',
      permission: 'keys:read',
      query: watchSchema,
      headers: watchHeadersSchema,
      inputs: {
        from: 'Start at this revision. By default, only new changes are sent.',
        after: 'Start after this revision.',
        filter: 'Send only this kind of change.',
        progress: 'Report the delivered revision after every ten idle seconds.',
      },
      responses: ({ itemFields, prev, revision, keyFields }) => ({
        200: eventStream({
          put: named('PutEvent', z.object({ ...itemFields, prev, revision })),
          delete: named('DeleteEvent', z.object({ ...keyFields, prev, revision })),
        }),
      }),
    },
  },
} satisfies RouteGroup;
