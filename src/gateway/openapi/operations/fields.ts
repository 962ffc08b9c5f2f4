import { z } from 'zod';
import { jsonSchemaKeywords } from '../../../api/core/json-schema.ts';
import type { ResponseDescription } from '../operation.ts';

/* Building blocks of response schemas. They describe responses and never parse any. */

/** Makes `schema` a shared component, for which generators emit a type called `id`. */
export function named<Schema extends z.ZodType>(id: string, schema: Schema): Schema {
  jsonSchemaKeywords.add(schema, { id });
  return schema;
}

export const text = z.string();
export const texts = z.array(text);
export const integer = z.int();
export const flag = z.boolean();
export const time = z.iso.datetime();
export const anyJson = z.unknown();
export const bytes = z.string().register(jsonSchemaKeywords, { format: 'binary' });

export const leader = text.describe('The leader that handled the request.');
export const logIndex = integer.describe("The log index. Pass it as a later read's `minIndex`.");
export const cursor = text.nullable().describe('Pass it as `cursor` to continue. Null at the end.');
export const nextName = text
  .nullable()
  .describe('Pass it as `start` to continue. Null at the end.');

/** Describes a JSON response whose status needs an explanation. */
export const json = (description: string, schema: z.ZodType): ResponseDescription => ({
  description,
  content: { 'application/json': schema },
});

export const endEvent = named(
  'EndEvent',
  z
    .object({ code: text, detail: text, oldest_revision: integer.optional() })
    .describe('The last event of a stream that cannot continue.'),
);

/** Describes a resumable event stream. Event IDs are revisions. */
export const eventStream = (events: Readonly<Record<string, z.ZodType>>): ResponseDescription => ({
  description: 'Server-sent events. Reconnect with `Last-Event-ID` to resume.',
  events: {
    start: z.object({ after: integer }),
    ...events,
    progress: z.object({ through: integer }),
    end: endEvent,
  },
});

/** Descriptions of the parameters that mean the same on all routes. */
export const commonInputs: Readonly<Record<string, string>> = {
  consistency:
    '`lease` and `quorum` are linearizable, `bounded` limits staleness, and `local` does not.',
  maxStalenessMs: 'The maximum age of the data. Required with `consistency=bounded`.',
  server: 'The server to read from, with `consistency=local` or `bounded`.',
  minIndex: 'Wait until the server has applied this log index, the `X-Raft-Index` of a write.',
  limit: 'The maximum number of items.',
  cursor: 'The `cursor` of the previous page.',
  start: 'The first item of the page: the `next` of the previous page.',
  'X-Deadline-Ms': 'The timeout, counted from the arrival of the headers.',
  'Idempotency-Key': 'A unique value. A retry with the same value is applied only once.',
  'Last-Event-ID': 'Resume after this event. It takes precedence over the query.',
};
