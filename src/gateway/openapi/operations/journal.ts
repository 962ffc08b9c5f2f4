import { z } from 'zod';
import type { OperationGroup } from '../operation.ts';
import { eventStream, integer, leader, logIndex, named, text } from './fields.ts';

const entry = named(
  'Entry',
  z.object({
    seq: integer.describe('The sequence number, counted from 1.'),
    term: integer,
    data: z.looseObject({}).describe('The object as it was sent.'),
  }),
);

const batchFields = {
  batch: text.describe('The batch ID.'),
  count: integer,
  first: integer.describe('The sequence number of the first entry.'),
  last: integer.describe('The sequence number of the last entry.'),
  term: integer,
  index: logIndex,
};
const acknowledgement = named(
  'Acknowledgement',
  z.object({ msg: text, event: z.literal('ack'), ...batchFields, leader }),
);

const page = z.object({
  entries: z.array(entry),
  next: integer.nullable().describe('Pass it as `from` to continue. Null at the end.'),
  last: integer.describe('The newest sequence number.'),
  first_kept: integer.describe('The oldest retained sequence number.'),
  view: z
    .object({ server: text, applied: integer, known_commit: integer, behind: integer })
    .optional()
    .describe("The server's progress, if the request named one."),
});

export const journal: OperationGroup = {
  tag: 'Journal',
  description: 'An append-only log of JSON objects.',
  operations: {
    'POST /put_all': {
      id: 'appendEntries',
      summary: 'Append an array of objects atomically',
      responses: { 200: acknowledgement },
    },
    'POST /put_key': {
      id: 'appendEntry',
      summary: 'Append one object',
      responses: { 200: acknowledgement },
    },
    'GET /v1/entries': {
      id: 'listEntries',
      summary: 'Read a page of entries',
      inputs: {
        from: 'The first sequence number.',
        server: "Read this server's own copy, which may be stale.",
      },
      responses: { 200: page },
      errors: ['unknownServer', 'unreadable'],
    },
    'GET /v1/entries/tail': {
      id: 'tailEntries',
      summary: 'Stream entries as they commit',
      inputs: { from: 'The first sequence number. By default, only new entries are sent.' },
      responses: { 200: eventStream({ entry }) },
    },
    'POST /v1/entries/trim': {
      id: 'trimEntries',
      summary: 'Delete the oldest entries on every server',
      inputs: {
        before: 'Trim the entries before this sequence number.',
        olderThanMs: 'Instead of `before`: trim the entries of at least this age.',
      },
      responses: {
        200: z.object({
          trimmed: integer.describe('The number of entries that no earlier trim had covered.'),
          first_kept: integer.describe('The oldest sequence number that is not trimmed.'),
          last: integer.describe('The newest sequence number.'),
          leader,
        }),
      },
    },
    'GET /v1/batches/{uuid}': {
      id: 'getBatch',
      summary: 'Check whether a batch committed',
      inputs: { uuid: 'The `batch` of a response or error.' },
      responses: { 200: z.object({ state: z.literal('committed'), ...batchFields }) },
      errors: ['batchNotFound'],
    },
  },
};
