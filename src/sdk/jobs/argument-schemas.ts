import { z } from 'zod';
import { validateInput } from '../../api/core/validate.ts';
import { jobId } from '../../api/jobs/job-fields.ts';
import { newJobsSchema } from '../../api/jobs/new-jobs.ts';
import { queueSettingsSchema } from '../../api/jobs/queue-settings.ts';
import { retryPolicyFields } from '../../api/jobs/retry-policy.ts';
import { parseGatewayUrl } from '../../common/addresses.ts';
import { assertArgument, optionsSchema, timeoutSchema } from '../../common/errors/arguments.ts';
import {
  backoffAdvice,
  jobAdvice,
  queueAdvice,
  queueEventsAdvice,
  rateAdvice,
  workerAdvice,
} from './bullmq-advice.ts';

/**
 * Accepts any value here. The field is validated later, by the request schemas that the gateway
 * also uses.
 */
const checkedLater = z.unknown().optional();
const allowNames = (fields: object): Record<string, typeof checkedLater> =>
  Object.fromEntries(Object.keys(fields).map(name => [name, checkedLater]));

/** Checked by `resolveAccess`, because a schema's message would quote the token. */
const accessFields = { token: checkedLater, ca: checkedLater };

const limitMs = z
  .custom(value => typeof value === 'number' && value >= 0, {
    error: 'expected milliseconds (0 or more, or Infinity)',
  })
  .optional();

export const clusterSchema = z.custom(
  // Not instanceof: the client may come from another copy of this package.
  value =>
    typeof value === 'string'
      ? parseGatewayUrl(value) !== undefined
      : typeof Object(value).transact === 'function',
  { error: 'expected the result of connect() or a gateway URL such as "http://127.0.0.1:8000"' },
);

export const queueOptionsSchema = optionsSchema(
  { requestTimeoutMs: limitMs, patienceMs: limitMs, ...accessFields },
  { ...queueAdvice, timeoutMs: 'use "requestTimeoutMs"' },
).refine(options => options.requestTimeoutMs === undefined || options.patienceMs === undefined, {
  path: ['patienceMs'],
  error: 'but "requestTimeoutMs" is also set; remove "patienceMs"',
});
export const queueEventsOptionsSchema = optionsSchema(accessFields, queueEventsAdvice).optional();
export const finishedOptionsSchema = optionsSchema({
  // A wait computed from a deadline that has passed is negative, and means "do not wait".
  waitMs: z
    .custom(value => typeof value === 'number' && !Number.isNaN(value), {
      error: 'expected milliseconds',
    })
    .optional(),
});
export const closeOptionsSchema = optionsSchema({ graceMs: limitMs }, { force: 'use graceMs: 0' });
export const workerOptionsSchema = optionsSchema(
  {
    concurrency: checkedLater,
    name: checkedLater,
    leaseMs: checkedLater,
    abortGraceMs: timeoutSchema.optional(),
    ...accessFields,
  },
  workerAdvice,
);

/**
 * Rejects values that JSON cannot represent: `JSON.stringify` drops functions and symbols, and
 * turns a promise into `{}`.
 */
export const jsonValueSchema = z
  .custom(value => !['function', 'symbol'].includes(typeof value) && !(value instanceof Promise), {
    error: 'expected a JSON value, not a function, symbol or promise',
  })
  .optional();

const backoff = optionsSchema(
  allowNames(retryPolicyFields.backoff.unwrap().shape),
  backoffAdvice,
).optional();
const { queue: _queue, type: _type, payload: _payload, ...jobFields } = newJobsSchema.element.shape;
const jobOptionFields = {
  ...allowNames(jobFields),
  backoff,
  runAt: z
    .custom(value => !(value instanceof Date && Number.isNaN(value.getTime())), {
      error: 'expected a valid date',
    })
    .optional(),
};
export const jobOptionsSchema = optionsSchema(jobOptionFields, jobAdvice);
export const bulkJobsSchema = z.array(
  optionsSchema(
    { type: checkedLater, data: jsonValueSchema, ...jobOptionFields },
    { ...jobAdvice, payload: 'use "data"' },
  ),
);

const settingNamesSchema = optionsSchema(
  {
    ...allowNames(queueSettingsSchema.shape),
    rate: optionsSchema({ count: checkedLater, perMs: checkedLater }, rateAdvice).nullish(),
    defaults: optionsSchema(
      { ...allowNames(retryPolicyFields), backoff },
      { ...queueAdvice, attempts: jobAdvice.attempts },
    ).nullish(),
  },
  queueAdvice,
);

export function assertQueueSettings(settings: unknown): void {
  assertRequestFields('Queue.configure', 'settings', settingNamesSchema, settings);
  // Checked before serializing: JSON turns NaN into null, which would remove the limit.
  validateInput(queueSettingsSchema, settings);
}

/** Like `assertArgument`, but throws the gateway's error for these fields: `wrongShape`. */
export function assertRequestFields(
  call: string,
  name: string,
  schema: z.ZodType,
  value: unknown,
): void {
  validateInput(schema, value, {
    code: 'wrongShape',
    describePath: path => `${call}: ${path === '' ? name : `${name}.${path}`}`,
    noun: 'option',
    hint: 'Correct the call; nothing was changed.',
  });
}

/**
 * A job ID argument. `.` and `..` are rejected, because in a URL path they would address a
 * different endpoint.
 */
const jobIdSchema = z
  .string({ error: 'expected a job ID (a string)' })
  .refine(id => !['', '.', '..'].includes(id), { error: 'expected a job ID' })
  .pipe(jobId);

export function assertJobId(call: string, id: unknown): void {
  assertArgument(call, 'id', jobIdSchema, id);
}
