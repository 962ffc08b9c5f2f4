import { z } from 'zod';
import { flag, integer, leader, logIndex, named, nextName, text, time } from './fields.ts';

export const entry = named(
  'Entry',
  z.object({
    seq: integer.describe('The sequence number, counted from 1.'),
    term: integer,
    time: time.describe('When the leader appended it.'),
    stream: text.optional(),
    trace: z.record(z.string(), text).optional().describe('The trace context of the append.'),
    data: z.looseObject({}).describe('The object as it was sent.'),
  }),
);

export const batchFields = {
  batch: text.describe('The batch ID.'),
  count: integer,
  first: integer.describe('The sequence number of the first entry.'),
  last: integer.describe('The sequence number of the last entry.'),
  term: integer,
  index: logIndex,
};
export const acknowledgement = named(
  'Acknowledgement',
  z.object({ msg: text, event: z.literal('ack'), ...batchFields, leader }),
);

const seqRange = z.object({ first: integer, last: integer });

export const entryPage = z.object({
  entries: z
    .array(entry)
    .describe(
      'With `grouped`, an item can also have a `count`, and an array of that many objects as its `data`.',
    ),
  next: integer.nullable().describe('Pass it as `from` to continue. Null at the end.'),
  last: integer.describe('The newest sequence number.'),
  first_kept: integer.describe('The oldest retained sequence number.'),
  truncated: flag
    .optional()
    .describe(
      'True if the read may lack removed or lost entries, or shows a stream without its first ones.',
    ),
  truncated_stream: text.optional().describe('One such stream, unless the read has `stream`.'),
  lost: seqRange.optional().describe('The range that makes it truncated, if it was declared lost.'),
  history: text
    .optional()
    .describe('Pass it beside a later `from`. Absent while a server is starting.'),
  as_of: integer
    .optional()
    .describe('Pass it as `asOf` beside `next`. Absent until entries have been removed.'),
  view: z
    .object({ server: text, applied: integer, known_commit: integer, behind: integer })
    .optional()
    .describe("The server's progress, if the request named one."),
});

export const streamPage = z.object({
  streams: z.array(
    z.object({ name: text, last: integer.describe('The sequence number of its last entry.') }),
  ),
  next: nextName,
});

export const awaitedConsumers = z.object({
  consumers: z
    .array(
      z.object({
        from: integer.describe('Where to read or wait next. No entry before it waits.'),
        ready: flag.describe('Whether an entry may be waiting.'),
        changed: flag.describe('Whether the consumer was moved, removed or restored.'),
      }),
    )
    .describe('In the order of the request.'),
});

export const consumerList = z.object({
  consumers: z.array(
    z.object({
      name: text,
      stream: text.optional(),
      prefix: text.optional(),
      next: integer.describe('The next entry to process. 0 means the oldest retained one.'),
      lag: integer.describe('The number of waiting entries. Above 100, it is an upper bound.'),
      age_ms: integer.optional().describe('The age of the first waiting entry.'),
      error: text.optional().describe('The last error at this position.'),
      stuck: flag.describe('Whether it has had work for a minute without moving.'),
      holder: text.optional().describe('The active process, if there is one.'),
      overtaken: flag.describe('Whether an entry that it has not processed was removed.'),
      lost: seqRange.optional().describe('If it is overtaken: the range that has those entries.'),
    }),
  ),
});

const groupContent = {
  size_bytes: integer.describe('The stored size of the retained entries.'),
  oldest: z.object({ seq: integer, time }).optional().describe('The oldest retained entry.'),
};

export const retentionList = z.object({
  rules: z.array(
    z.object({ prefix: text, max_age_ms: integer, max_bytes: integer.optional(), ...groupContent }),
  ),
  rest: z
    .object({ max_age_ms: integer.optional(), ...groupContent })
    .describe('The entries without a rule.'),
  max_bytes: integer.optional().describe('The size limit of the whole journal.'),
  largest: z
    .array(z.object({ prefix: text, size_bytes: integer }))
    .describe('Up to five of the largest names of streams, each cut after its first slash.'),
  measuring: flag.optional().describe('True while the sizes are incomplete, and so too low.'),
});
