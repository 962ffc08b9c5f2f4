import { z } from 'zod';
import { boundedInteger } from '../../common/errors/validation-message.ts';
import {
  customIdMaxBytes,
  durationMaxMs,
  errorMaxBytes,
  nameMaxBytes,
} from '../../machines/jobs/job.ts';
import { jobsPerClaimMax } from '../../machines/jobs/limits.ts';
import type { BulkCursor } from '../../machines/jobs/operations/bounded-operations.ts';
import type { JobCursor } from '../../machines/jobs/queue-index.ts';
import {
  dateMaxMs,
  findNameProblem,
  findStringProblem,
} from '../../machines/runtime/input-rules.ts';
import { customParam } from '../core/fields.ts';
import { jsonSchemaKeywords } from '../core/json-schema.ts';

/* Schemas for job fields in request bodies and parameters. */

const datePattern = /^\d{4}-\d\d-\d\dT\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:\d\d)$/;

const validatedString =
  (validate: (text: string, maxBytes: number) => string | undefined) => (maxBytes: number) =>
    z
      .string({ error: 'expected a name' })
      .superRefine((text, context) => {
        const message = validate(text, maxBytes);
        if (message !== undefined) context.addIssue({ code: 'custom', message });
      })
      .register(jsonSchemaKeywords, { minLength: 1, maxLength: maxBytes });
export const boundedNameSchema = validatedString(findNameProblem);
/** A name that is never part of a URL path. */
export const boundedLabelSchema = validatedString(findStringProblem);

export const queueNameSchema = boundedNameSchema(nameMaxBytes);
/** A prefix or page start. Lenient, because it need not be a valid queue name. */
export const queueBoundSchema = validatedString(findStringProblem)(nameMaxBytes);
export const jobTypeSchema = boundedNameSchema(nameMaxBytes);
export const workerNameSchema = validatedString(findStringProblem)(2 * nameMaxBytes);
/** The ID of an existing job. Lenient, because the job may have been added through another API. */
export const existingJobIdSchema = validatedString(findStringProblem)(customIdMaxBytes);

export const integerBetween = (min: number, max: number) => boundedInteger('an integer', min, max);
export const millisecondsSchema = (min: number, max = durationMaxMs) =>
  boundedInteger('an integer number of milliseconds', min, max);
const tokenError = 'expected the token with which the job was claimed';
export const jobTokenSchema = z
  .number({ error: tokenError })
  .int({ error: tokenError })
  .min(1, { error: tokenError });
export const errorTextSchema = z
  .string({ error: 'expected an error message string' })
  .refine(text => Buffer.byteLength(text) <= errorMaxBytes, {
    error: `expected at most ${errorMaxBytes} bytes`,
  });
/** Any JSON value. The caller extracts its raw bytes from the request. */
export const anyJsonSchema = z.unknown();
export const claimMaxSchema = integerBetween(1, jobsPerClaimMax);

const dateError =
  'expected a date with a time zone, such as "2030-01-31T08:00:00Z", or milliseconds since 1970';
/** Parses a date to milliseconds since the Unix epoch. Dates before 1970 become 0. */
export const dateSchema = z
  .union([z.string(), z.number()], { error: dateError })
  .transform((dateInput, context) => {
    const ms =
      typeof dateInput === 'number'
        ? dateInput
        : datePattern.test(dateInput)
          ? Date.parse(dateInput)
          : Number.NaN;
    if (Number.isInteger(ms) && ms <= dateMaxMs) return Math.max(0, ms);
    context.addIssue({ code: 'custom', message: dateError });
    return z.NEVER;
  });

function parseCursor(text: string): BulkCursor | undefined {
  const numbers = /^\d+(?:\.\d+){1,2}$/.test(text) ? text.split('.').map(Number) : [Number.NaN];
  const [line = 0, place = 0, startToken = 0] = numbers;
  return numbers.every(Number.isSafeInteger) ? { line, place, startToken } : undefined;
}

export const formatJobCursor = ({
  line,
  place,
  startToken,
}: JobCursor & Partial<BulkCursor>): string =>
  startToken ? `${line}.${place}.${startToken}` : `${line}.${place}`;

const cursorRule = 'the cursor returned with the previous page';
export const bulkCursorSchema = customParam(parseCursor, cursorRule);
export const jobCursorSchema = customParam((text): JobCursor | undefined => {
  const cursor = parseCursor(text);
  return cursor && { line: cursor.line, place: cursor.place };
}, cursorRule);
