import { z } from 'zod';
import { whole } from '../../common/errors/validation-message.ts';
import { dateMaxMs, problemOfName, problemOfText } from '../../machines/contract/input-rules.ts';
import { errorMaxBytes, nameMaxBytes, ownIdMaxBytes, spanMaxMs } from '../../machines/jobs/job.ts';
import type { JobPlace } from '../../machines/jobs/queue-index.ts';
import { jobsPerClaimMax } from '../../machines/jobs/worker-operations.ts';
import { textOf } from '../core/fields.ts';

/* Schemas for job fields in request bodies and parameters. */

const datePattern = /^\d{4}-\d\d-\d\dT\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:\d\d)$/;

const textThat =
  (problemOf: (text: string, maxBytes: number) => string | undefined) => (maxBytes: number) =>
    z.string({ error: 'expected a name' }).superRefine((text, context) => {
      const message = problemOf(text, maxBytes);
      if (message !== undefined) context.addIssue({ code: 'custom', message });
    });
export const nameUpTo = textThat(problemOfName);

export const queueName = nameUpTo(nameMaxBytes);
export const jobType = nameUpTo(nameMaxBytes);
export const workerName = textThat(problemOfText)(2 * nameMaxBytes);
/** The ID of an existing job. Lenient, because the job may have been added through another API. */
export const jobId = textThat(problemOfText)(ownIdMaxBytes);

export const wholeFrom = (min: number, max: number) => whole('an integer', min, max);
export const milliseconds = (min: number, max = spanMaxMs) =>
  whole('an integer number of milliseconds', min, max);
const tokenProblem = 'expected the token with which the job was claimed';
export const jobToken = z
  .number({ error: tokenProblem })
  .int({ error: tokenProblem })
  .min(1, { error: tokenProblem });
export const errorText = z
  .string({ error: 'expected an error message string' })
  .refine(text => Buffer.byteLength(text) <= errorMaxBytes, {
    error: `expected at most ${errorMaxBytes} bytes`,
  });
/** Any JSON value. The caller extracts its raw bytes from the request. */
export const anyJson = z.unknown();
export const claimMax = wholeFrom(1, jobsPerClaimMax);

const dateProblem =
  'expected a date with a time zone, such as "2030-01-31T08:00:00Z", or milliseconds since 1970';
/** Parses a date to milliseconds since the Unix epoch. Earlier dates become 0. */
export const date = z
  .union([z.string(), z.number()], { error: dateProblem })
  .transform((at, context) => {
    const ms = typeof at === 'number' ? at : datePattern.test(at) ? Date.parse(at) : Number.NaN;
    if (Number.isInteger(ms) && ms <= dateMaxMs) return Math.max(0, ms);
    context.addIssue({ code: 'custom', message: dateProblem });
    return z.NEVER;
  });

const cursorPattern = /^(\d{1,4})\.(\d{1,15})$/;

export const jobCursorText = ({ line, place }: JobPlace): string => `${line}.${place}`;
export const jobCursor = textOf((text): JobPlace | undefined => {
  const [, line, place] = cursorPattern.exec(text) ?? [];
  return line === undefined ? undefined : { line: Number(line), place: Number(place) };
}, 'the cursor returned with the previous page');
