import { z } from 'zod';
import { anyJson, integer, logIndex, named, text, texts } from './fields.ts';

export const result = anyJson.optional().describe('Absent if the function returned nothing.');
export const queryAnswer = z.object({ result, index: logIndex });

export const machine = named(
  'Machine',
  z.object({
    name: text,
    version: integer.nullable().describe('The active version.'),
    revision: integer.describe('The number of commands applied.'),
    bytes: integer,
    commands: texts,
    queries: texts,
    waiting: text.nullable().describe('Why the newest version is not active.'),
  }),
);
