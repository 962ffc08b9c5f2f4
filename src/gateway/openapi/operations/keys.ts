import { z } from 'zod';
import type { OperationGroup } from '../operation.ts';
import { bytes, cursor, eventStream, flag, integer, json, leader, named, text } from './fields.ts';

export const keyFields = {
  key: text.optional(),
  key_base64: text.optional().describe('Replaces `key` if the key is not valid UTF-8.'),
};
export const valueFields = {
  value: text.optional(),
  value_base64: text.optional().describe('Replaces `value` if the value is not valid UTF-8.'),
};
export const versionFields = {
  version: integer.describe('The number of writes since the key was created.'),
  create_revision: integer,
  mod_revision: integer,
};
const itemFields = {
  ...keyFields,
  ...valueFields,
  type: text.describe('The content type.'),
  ...versionFields,
  lease: integer.optional(),
  ttl_ms: integer.optional(),
};
export const item = named('Item', z.object(itemFields));
export const prev = item.nullable().optional().describe('The previous item, if requested.');
const revision = integer.describe('The revision of the whole store.');

const putResult = named(
  'PutResult',
  z.object({
    key: text,
    revision,
    ...versionFields,
    ttl_ms: integer.nullable(),
    lease: integer.nullable(),
    leader,
    prev,
  }),
);

const page = z.object({
  keys: z.array(item),
  count: integer.optional().describe('Keys in the range, ignoring filters. First page only.'),
  more: flag,
  revision,
  oldest_revision: integer,
  cursor,
});

export const keyInputs = {
  key: 'The key. It may contain slashes.',
  prefix: 'Select the keys with this prefix.',
  start: 'The first key of the range.',
  end: 'The exclusive end of the range. Empty means unbounded.',
  prev: 'Return the previous values.',
  keys_only: 'Omit the values.',
  by: 'The amount to add.',
};
const conditionErrors = ['preconditionFailed', 'staleToken'] as const;

export const keys: OperationGroup = {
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
  operations: {
    'GET /v1/kv/{key}': {
      id: 'getKey',
      summary: 'Get a value',
      inputs: { 'If-None-Match': 'Respond with 304 if the key has this ETag.' },
      responses: {
        200: { description: 'The value, with its stored content type.', content: { '*/*': bytes } },
        304: {},
      },
      headers: [
        ...(['ETag', 'X-Raft-Revision', 'X-Version', 'X-Create-Revision'] as const),
        ...(['X-Mod-Revision', 'X-Lease', 'X-TTL-Ms'] as const),
      ],
      errors: ['keyNotFound', 'forgotten', 'future'],
    },
    'PUT /v1/kv/{key}': {
      id: 'putKey',
      summary: 'Store a value',
      description: 'Any content type is accepted, and is stored with the value.',
      inputs: {
        ttl: 'Delete the key after this many seconds.',
        lease: 'Attach the key to this lease. Without `ttl` or `lease`, the key is detached.',
      },
      rawBody: { 'application/octet-stream': bytes, 'text/plain': text },
      responses: { 200: json('Replaced', putResult), 201: putResult },
      headers: ['ETag'],
      errors: [...conditionErrors, 'leaseNotFound', 'leaseIsPrivate'],
    },
    'DELETE /v1/kv/{key}': {
      id: 'deleteKey',
      summary: 'Delete a key',
      responses: { 200: z.object({ ...keyFields, deleted: flag, revision, leader, prev }) },
      errors: conditionErrors,
    },
    'POST /v1/kv/{key}/incr': {
      id: 'incrementKey',
      summary: 'Increment a 64-bit integer, starting from 0',
      description: 'It also needs `keys:read`, because it returns the value.',
      responses: { 200: z.object({ ...keyFields, value: text, revision, leader }) },
      headers: ['ETag'],
      errors: [...conditionErrors, 'notANumber'],
    },
    'GET /v1/kv': {
      id: 'listKeys',
      summary: 'List a range of keys',
      description: 'All pages are read at the revision of the first page.',
      inputs: {
        count_only: 'Omit the items.',
        sort: 'The field to sort by. A cursor requires `key`.',
        order: 'The sort order. A cursor requires `ascend`.',
        min_mod_revision: 'Omit keys last changed before this revision.',
        max_mod_revision: 'Omit keys last changed after this revision.',
        min_create_revision: 'Omit keys created before this revision.',
        max_create_revision: 'Omit keys created after this revision.',
      },
      responses: { 200: page },
      headers: ['X-Raft-Revision'],
      errors: ['forgotten', 'future', 'tooMuch'],
    },
    'DELETE /v1/kv': {
      id: 'deleteKeys',
      summary: 'Delete a range of keys atomically',
      description: 'Either `prefix`, or `start` and `end`, is required.',
      responses: {
        200: z.object({ deleted: integer, revision, leader, prev: z.array(item).optional() }),
      },
      errors: ['staleToken', 'rangeTooLarge'],
    },
    'POST /v1/kv/compact': {
      id: 'compactKeys',
      summary: 'Discard history',
      inputs: { revision: 'The oldest revision to keep.' },
      responses: { 200: z.object({ revision, oldest_revision: integer, leader }) },
      errors: ['futureRevision'],
    },
    'GET /v1/watch': {
      id: 'watchKeys',
      summary: 'Stream changes of a key or range',
      inputs: {
        from: 'Start at this revision. By default, only new changes are sent.',
        after: 'Start after this revision.',
        filter: 'Send only this kind of change.',
        progress: 'Report the delivered revision after every ten idle seconds.',
      },
      responses: {
        200: eventStream({
          put: named('PutEvent', z.object({ ...itemFields, prev, revision })),
          delete: named('DeleteEvent', z.object({ ...keyFields, prev, revision })),
        }),
      },
    },
  },
};
