import { z } from 'zod';
import { jsonSchemaKeywords } from '../core/json-schema.ts';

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
export const json = <Schema extends z.ZodType>(description: string, schema: Schema) => ({
  description,
  content: { 'application/json': schema },
});

export const advice = z
  .object({
    problem: text.describe('`detail` without its remedies.'),
    options: z.array(text).describe('The parameters, each of which lets the reader continue.'),
  })
  .optional()
  .describe('Sent with `forgotten`, if a read of the journal can accept the loss.');

export const endEvent = named(
  'EndEvent',
  z
    .object({ code: text, detail: text, oldest_revision: integer.optional(), advice })
    .describe('The last event of a stream that cannot continue.'),
);

/** Describes a resumable event stream. Event IDs are revisions. */
export const eventStream = (events: Readonly<Record<string, z.ZodType>>) => ({
  description: 'Server-sent events. Reconnect with `Last-Event-ID` to resume.',
  events: {
    start: z.object({
      after: integer,
      history: text.optional().describe('Only for the journal.'),
      began_after: integer
        .optional()
        .describe('For a tail that ends with its stream: the number after which the stream began.'),
    }),
    ...events,
    progress: z.object({ through: integer }),
    unavailable: z
      .object({ code: text, detail: text })
      .describe('The stream cannot resume yet. Reconnect with the same ID.'),
    end: endEvent,
  },
});
