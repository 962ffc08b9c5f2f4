import { z } from 'zod';
import { jsonBody, singleObjectBody } from '../core/request-body.ts';
import {
  appendQuery,
  consumersQuery,
  consumerWaitSchema,
  pageQuery,
  pageRangesSchema,
  streamsQuery,
  tailEventId,
  tailQuery,
} from '../journal/fields.ts';
import { lostRangeSchema } from '../journal/lost-range.ts';
import { entriesBody } from '../journal/ndjson.ts';
import { retentionRuleSchema, ruleRemovalQuery, trimSchema } from '../journal/trim.ts';
import { eventStream, integer, leader } from '../schemas/fields.ts';
import type { RouteGroup } from './definition.ts';

/**
 * Maximum characters in a batch ID. It fits the UUIDs that the gateway generates, and keeps the ID
 * within 256 bytes of UTF-8.
 */
const batchIdMaxLength = 64;

const positionEvent = z
  .object({})
  .describe('Its ID includes the history. Sent only with `Accept: text/event-stream`.');

const positionInputs = {
  after:
    'Instead of `from`: an entry of `stream`, or 0. The read fails unless it continues the stream exactly there.',
  asOf: 'The `as_of` of the page that gave `from`. The read accepts the removals before that page.',
  allowTruncated: 'Continue although entries from `from` on may have been removed.',
};

const append = {
  description: 'A `traceparent` header is stored as the `trace` of the entries.',
  permission: 'journal:write',
  isWrite: true,
  query: appendQuery,
  inputs: {
    stream: 'The stream to which the entries belong.',
    after:
      "Append only if the stream's last entry has this sequence number, or with 0, if it has none.",
    history: 'The `history` of the page that gave `after`.',
  },
  errors: ['streamConflict'],
  retryHint:
    'Check GET /v1/batches/{batch} before retrying. Send writes with an Idempotency-Key ' +
    'to make retries safe.',
} as const;

const ruleChange = {
  isEssential: true,
  permission: 'cluster:admin',
  isWrite: true,
  retryHint: 'The request is safe to retry.',
  errors: ['unconfirmedLoss'],
  responses: () => ({
    200: z.object({ existed: z.boolean().describe('Whether the prefix had a rule.'), leader }),
  }),
} as const;

export const journalGroup = {
  tag: 'Journal',
  description: 'An append-only log of JSON objects.',
  inputs: {
    stream: 'Only the entries of this stream.',
    prefix: 'Only the streams whose names start with this text.',
    since: 'Only entries from this time on.',
    history:
      'The `history` of the response that gave the position. It reveals a restore or another cluster.',
  },
  routes: {
    'POST /put_all': {
      id: 'appendEntries',
      summary: 'Append an array of objects atomically',
      ...append,
      description: `With \`Content-Type: application/x-ndjson\`, the body has one object per line. ${append.description}`,
      body: entriesBody,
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
      query: pageQuery,
      inputs: {
        from: 'The first sequence number. Defaults to the oldest, or with `descend` the newest.',
        ...positionInputs,
        until: 'Only entries before this time.',
        order: '`descend` returns the newest entries first.',
        grouped:
          'In ascending order, return the entries of a batch as one item whose `data` is an array.',
        consistency:
          '`lease`, the default, and `quorum` are linearizable. `quorum` trusts no clock, and costs a round trip to a majority. `bounded` lets a follower that is nearer than the leader answer alone.',
        minIndex: 'With `consistency=bounded`, a log index that the follower must have applied.',
        server: "Read this server's own copy, which may be stale.",
      },
      responses: ({ entryPage }) => ({ 200: entryPage }),
      responseHeaders: ['X-Raft-Gateway'],
      errors: ['unknownServer', 'unreadable', 'forgotten', 'restored'],
    },
    'POST /v1/entries/read': {
      id: 'readPages',
      summary: 'Read several small pages of entries',
      description:
        'The request fails as a whole if one range would fail alone, or if a page has 8 KiB or more.',
      permission: 'journal:read',
      isRead: true,
      body: jsonBody(pageRangesSchema, '{"ranges":[{"stream":"orders/17","limit":1}]}'),
      retryHint: 'The request is safe to retry.',
      inputs: {
        ranges:
          'Each has the parameters of `GET /v1/entries`, with a `limit` of at most 32. The leader reads them under its lease.',
      },
      responses: ({ entryPage }) => ({ 200: z.object({ pages: z.array(entryPage) }) }),
      responseHeaders: ['X-Raft-Gateway'],
      errors: ['unreadable', 'forgotten', 'restored'],
    },
    'GET /v1/entries/tail': {
      id: 'tailEntries',
      summary: 'Stream entries as they commit',
      permission: 'journal:read',
      query: tailQuery,
      headers: z.strictObject({ 'Last-Event-ID': tailEventId.optional() }),
      inputs: {
        from: 'The first sequence number. Without it, `after` and `since`, only new entries are sent.',
        ...positionInputs,
        beganAfter:
          'The `began_after` of an earlier `start` event. The tail fails if that stream has been deleted.',
      },
      responses: ({ entry }) => ({ 200: eventStream({ entry, position: positionEvent }) }),
      errors: ['forgotten', 'restored', 'level'],
    },
    'GET /v1/streams': {
      id: 'listStreams',
      summary: 'List the streams with their last sequence numbers',
      permission: 'journal:read',
      query: streamsQuery,
      responses: ({ streamPage }) => ({ 200: streamPage }),
    },
    'POST /v1/consumers/wait': {
      id: 'waitForConsumers',
      summary: 'Wait until one of several consumers has work',
      permission: 'locks:write',
      body: jsonBody(
        consumerWaitSchema,
        '{"consumers":[{"name":"billing","next":1,"from":1}],"waitMs":0}',
        { isLarge: true },
      ),
      retryHint: 'The request is safe to retry.',
      inputs: {
        consumers:
          'Each has its filter, its stored position `next`, and the first unread entry `from`.',
        waitMs: 'The longest time to wait.',
        consistency:
          '`bounded` waits at a follower that is nearer than the leader. Defaults to `lease`.',
        minIndex:
          'With `bounded`, the `index` of the latest transaction that moved one of the consumers.',
      },
      responses: ({ awaitedConsumers }) => ({ 200: awaitedConsumers }),
    },
    'GET /v1/consumers': {
      id: 'listConsumers',
      summary: 'List the consumers with their positions and lag',
      permission: 'locks:read',
      query: consumersQuery,
      inputs: { name: 'Only this consumer.' },
      responses: ({ consumerList }) => ({ 200: consumerList }),
    },
    'POST /v1/entries/trim': {
      id: 'trimEntries',
      summary: 'Delete streams or the oldest entries on every server',
      isEssential: true,
      permission: 'journal:delete',
      body: jsonBody(trimSchema, '{"before":1}'),
      isWrite: true,
      retryHint: 'A trim is safe to retry.',
      description:
        "With `stream` and no bound, it deletes that stream whole. Any other trim needs `cluster:admin`. If a consumer has not processed one of the entries, the trim waits for it until the request's deadline.",
      errors: ['consumerBehind', 'unconfirmedLoss'],
      inputs: {
        force: 'Do not wait for consumers. One that loses an entry is overtaken.',
        confirm:
          'Accept that the prefix covers other names, or that the trim deletes entries that a rule keeps.',
        dryRun: 'Report what would be trimmed, and change nothing.',
        before: 'Trim the entries before this sequence number.',
        olderThanMs: 'Instead of `before`: trim the entries of at least this age.',
      },
      responses: () => ({
        200: z.object({
          trimmed: integer.describe('The number of entries that no earlier trim had covered.'),
          streams: integer
            .optional()
            .describe('With `stream` or `prefix`, the number of their streams.'),
          more: z
            .boolean()
            .optional()
            .describe('True if counting stopped early, so that the trim covers more entries.'),
          consumers: z
            .array(z.string())
            .optional()
            .describe('The consumers that had not processed all of them, if any.'),
          losses: z
            .array(z.string())
            .optional()
            .describe('With `dryRun`, the reasons for which the trim needs `confirm`, if any.'),
          first_kept: integer.describe('The oldest sequence number that is not trimmed.'),
          last: integer.describe('The newest sequence number.'),
          leader,
        }),
      }),
    },
    'POST /v1/entries/lost': {
      id: 'declareEntriesLost',
      summary: 'Give up a range of entries that no server can read',
      isEssential: true,
      permission: 'cluster:admin',
      body: jsonBody(lostRangeSchema, '{"first":1,"last":20000}'),
      isWrite: true,
      retryHint: 'The request is safe to retry.',
      description:
        'Every member first verifies the range. Afterwards, a reader that may need one of the entries fails with `forgotten`.',
      errors: ['notLost'],
      inputs: {
        first: 'The first sequence number of the range.',
        last: 'The last sequence number of the range.',
        dryRun: 'Check the range, and change nothing.',
        force: 'Ask no member, and delete the entries from those that still have them.',
      },
      responses: () => ({
        200: z.object({
          first: integer,
          last: integer,
          declared: z.boolean().describe('False with `dryRun`.'),
        }),
      }),
    },
    'GET /v1/retention': {
      id: 'listRetentionRules',
      summary: 'List the retention rules, and the size of each group of entries',
      permission: 'cluster:monitor',
      responses: ({ retentionList }) => ({ 200: retentionList }),
    },
    'PUT /v1/retention': {
      id: 'setRetentionRule',
      summary: 'Keep the streams with a prefix for a limited time',
      ...ruleChange,
      body: jsonBody(retentionRuleSchema, '{"prefix":"logs/","maxAgeMs":604800000}'),
      inputs: {
        maxAgeMs: 'The age at which an entry is trimmed.',
        maxBytes: 'The size beyond which the oldest entries are trimmed.',
        confirm: 'Accept that the prefix covers other names, or that entries are deleted at once.',
      },
    },
    'DELETE /v1/retention': {
      id: 'removeRetentionRule',
      summary: 'Remove the retention rule of a prefix',
      ...ruleChange,
      query: ruleRemovalQuery,
      inputs: { confirm: 'Accept that the limit that then applies deletes entries at once.' },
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
