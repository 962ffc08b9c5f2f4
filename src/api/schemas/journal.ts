import { z } from 'zod';
import { flag, integer, leader, logIndex, named, nextName, text, time } from './fields.ts';

export const entry = named(
  'Entry',
  z.object({
    seq: integer.describe('The sequence number, counted from 1.'),
    term: integer,
    time: time
      .optional()
      .describe('When the leader appended it. Absent from a server up to 0.6.0.'),
    stream: text.optional(),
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

export const entryPage = z.object({
  entries: z
    .array(entry)
    .describe(
      'With `grouped`, an item can also have a `count`, and an array of that many objects as its `data`.',
    ),
  next: integer.nullable().describe('Pass it as `from` to continue. Null at the end.'),
  last: integer.describe('The newest sequence number.'),
  first_kept: integer.describe('The oldest retained sequence number.'),
  history: text
    .optional()
    .describe('Pass it beside a later `from`. Absent below feature level 15.'),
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

export const consumerList = z.object({
  consumers: z.array(
    z.object({
      name: text,
      stream: text.optional(),
      prefix: text.optional(),
      next: integer.describe('The next entry to process. 0 means the oldest retained one.'),
      lag: integer.describe('The number of entries from `next` on, in any stream.'),
      holder: text.optional().describe('The active process, if there is one.'),
      overtaken: flag.describe('Whether entry `next` has been dropped.'),
    }),
  ),
});
