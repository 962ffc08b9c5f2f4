import { z } from 'zod';
import { type ByteString, encodeUtf8 } from '../../common/codec/byte-string.ts';
import { mapRows, type Steps } from '../../common/steps.ts';
import { jobsPerAddMax } from '../../machines/jobs/add.ts';
import { customIdMaxBytes, parentsMax, payloadMaxBytes } from '../../machines/jobs/job.ts';
import { isReservedId } from '../../machines/runtime/input-rules.ts';
import { RequestProblem } from '../core/problem.ts';
import type { JsonSizeLimit } from '../core/raw-json.ts';
import { describeTooManyJobs, validateWithJobs } from '../core/validate.ts';
import type { JobToAdd } from './add-operation.ts';
import { deduplicationSchema, toDeduplication } from './deduplication.ts';
import { groupNameSchema, toStoredGroup } from './group-name.ts';
import {
  anyJsonSchema,
  boundedNameSchema,
  dateSchema,
  existingJobIdSchema,
  jobTypeSchema,
  millisecondsSchema,
  queueNameSchema,
} from './job-fields.ts';
import { traceSchema } from './job-notes.ts';
import { formatJobIndex } from './job-problems.ts';
import { retryPolicyFields, toRetryPolicy } from './retry-policy.ts';

/* Validates new jobs, whether they are added directly, by a schedule or in a transaction. */

/** Fields shared by new jobs and the job template of a schedule. */
export const jobTemplateFields = {
  queue: queueNameSchema.default('default'),
  type: jobTypeSchema.default('default'),
  payload: anyJsonSchema.refine(payload => payload !== undefined, {
    error: 'expected any JSON value',
  }),
  group: groupNameSchema.optional(),
  ttlMs: millisecondsSchema(1).optional(),
  ...retryPolicyFields,
};

const newJobSchema = z
  .strictObject({
    ...jobTemplateFields,
    id: boundedNameSchema(customIdMaxBytes).optional(),
    delayMs: millisecondsSchema(0).optional(),
    runAt: dateSchema.optional(),
    after: z
      .array(existingJobIdSchema, { error: 'expected an array of parent job IDs' })
      .max(parentsMax, { error: `expected at most ${parentsMax} ids` })
      .optional(),
    ifDead: z.enum(['wait', 'cancel', 'run']).optional(),
    deduplication: deduplicationSchema.optional(),
    trace: traceSchema.optional(),
  })
  .refine(({ delayMs, runAt }) => delayMs === undefined || runAt === undefined, {
    path: ['runAt'],
    error: 'but "delayMs" is also set: use only one of them',
  })
  .refine(({ after, delayMs, runAt }) => after === undefined || (delayMs ?? runAt) === undefined, {
    path: ['after'],
    error: 'but a delay or a date is also set: "after" excludes "delayMs" and "runAt"',
  })
  .refine(({ after, ifDead }) => ifDead === undefined || after !== undefined, {
    path: ['ifDead'],
    error: 'but it requires "after", which is missing',
  })
  .refine(({ id, deduplication }) => id === undefined || deduplication === undefined, {
    path: ['id'],
    error: 'but "deduplication" is also set: use only one of them',
  })
  .refine(
    ({ deduplication, delayMs, runAt, after }) =>
      deduplication?.debounceMs === undefined || (delayMs ?? runAt ?? after) === undefined,
    {
      path: ['deduplication', 'debounceMs'],
      error: 'which is the delay of the job, so it excludes "delayMs", "runAt" and "after"',
    },
  );
type NewJobBody = z.output<typeof newJobSchema>;
/** A job to add. Only `payload` is required. */
export type JobInput = z.input<typeof newJobSchema>;

export const newJobsSchema = z
  .array(newJobSchema)
  .min(1, { error: 'which is empty: send at least one job' })
  .max(jobsPerAddMax, { error: ({ input }) => describeTooManyJobs(input as unknown[]) });

/** Returns the raw bytes of a payload. Throws if they exceed the limit. */
export type PayloadReader = (limit: JsonSizeLimit) => ByteString | undefined;

/**
 * Validates jobs and converts them to the input of `jobs.add`. If there are several jobs, an error
 * message includes the index of the invalid one.
 */
export function* parseNewJobs(
  values: readonly unknown[],
  getPayloadReader: (index: number) => PayloadReader,
  { isSingle: isSingleJob }: { readonly isSingle: boolean },
): Steps<readonly JobToAdd[]> {
  const jobBodies = yield* validateWithJobs(newJobsSchema, values, {
    code: 'wrongShape',
    describePath: path => describePath(path, isSingleJob),
    noun: 'field',
    hint: 'No jobs were added. Correct the request; see docs/reference/http-api.md.',
  });
  return yield* mapRows(jobBodies, (body, index) =>
    toNewJob(
      body,
      getPayloadReader(index),
      isSingleJob ? '' : ` of ${formatJobIndex(String(index))}`,
    ),
  );
}

/** Describes a field path for an error message. `7.priority` is a field of the job at index 7. */
function describePath(path: string, isSingleJob: boolean): string {
  const [, index, field = ''] = /^(\d+)(?:\.(.*))?$/.exec(path) ?? [];
  if (index === undefined) return 'the body';
  if (isSingleJob) return field === '' ? 'the body' : `"${field}"`;
  return field === '' ? formatJobIndex(index) : `"${field}" of ${formatJobIndex(index)}`;
}

/** Converts a validated job for `jobs.add`. `label` identifies the job in error messages. */
export function toNewJob(body: NewJobBody, readPayload: PayloadReader, label = ''): JobToAdd {
  const { id, after, ifDead = 'wait', deduplication } = body;
  if (id !== undefined && isReservedId(id)) {
    const detail = `"id"${label} is ${JSON.stringify(id)}, which is reserved by the cluster`;
    throw new RequestProblem(
      'reservedId',
      detail,
      'Choose another ID, or omit it to have one generated.',
    );
  }
  return {
    name: id,
    trace: body.trace && JSON.stringify(body.trace),
    deduplication: deduplication && toDeduplication(deduplication),
    delayMs: body.delayMs ?? deduplication?.debounceMs ?? 0,
    startsAtMs: body.runAt ?? 0,
    after: after && { ids: after, ifDead },
    ...toJobTemplate(body, readPayload, label),
  };
}

type JobTemplateBody = z.output<z.ZodObject<typeof jobTemplateFields>>;

/** Converts the fields shared by jobs and schedules. */
export function toJobTemplate(body: JobTemplateBody, readPayload: PayloadReader, label = '') {
  const { queue, type, group = '', priority, ttlMs } = body;
  // The schema has already checked that the payload is present.
  const payload =
    readPayload({ maxBytes: payloadMaxBytes, fieldName: `"payload"${label}` }) ??
    encodeUtf8('null');
  return {
    queue,
    type,
    group: toStoredGroup(group),
    payload,
    priority,
    ttlMs,
    rules: toRetryPolicy(body),
  };
}
