import { z } from 'zod';
import { integer, leader, logIndex, named, text } from './fields.ts';

export const entry = named(
  'Entry',
  z.object({
    seq: integer.describe('The sequence number, counted from 1.'),
    term: integer,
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
  entries: z.array(entry),
  next: integer.nullable().describe('Pass it as `from` to continue. Null at the end.'),
  last: integer.describe('The newest sequence number.'),
  first_kept: integer.describe('The oldest retained sequence number.'),
  view: z
    .object({ server: text, applied: integer, known_commit: integer, behind: integer })
    .optional()
    .describe("The server's progress, if the request named one."),
});
