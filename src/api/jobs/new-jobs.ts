import { z } from 'zod';
import { type ByteString, utf8BytesOf } from '../../common/codec/byte-string.ts';
import { isReservedId } from '../../machines/contract/input-rules.ts';
import { jobsPerAddMax, type NewJob } from '../../machines/jobs/add.ts';
import { ownIdMaxBytes, parentsMax, payloadMaxBytes } from '../../machines/jobs/job.ts';
import { jobAt } from '../abort-problem.ts';
import { RequestProblem } from '../core/problem.ts';
import type { WrittenLimit } from '../core/raw-json.ts';
import { shapedBy } from '../core/validate.ts';
import { anyJson, date, jobId, jobType, milliseconds, nameUpTo, queueName } from './job-fields.ts';
import { ruleFields, rulesOf } from './retry-policy.ts';

/* Validates new jobs, whether they are added directly, by a schedule or in a transaction. */

/** Fields shared by new jobs and the job template of a schedule. */
export const workFields = {
  queue: queueName.default('default'),
  type: jobType.default('default'),
  payload: anyJson.refine(payload => payload !== undefined, { error: 'expected any JSON value' }),
  group: queueName.optional(),
  ttlMs: milliseconds(1).optional(),
  ...ruleFields,
};

const newJobShape = z
  .strictObject({
    ...workFields,
    id: nameUpTo(ownIdMaxBytes).optional(),
    delayMs: milliseconds(0).optional(),
    runAt: date.optional(),
    after: z
      .array(jobId, { error: 'expected an array of parent job IDs' })
      .max(parentsMax, { error: `expected at most ${parentsMax} ids` })
      .optional(),
    ifDead: z.enum(['wait', 'cancel', 'run']).optional(),
  })
  .refine(({ delayMs, runAt }) => delayMs === undefined || runAt === undefined, {
    path: ['runAt'],
    error: 'but "delayMs" is given, too: use only one of them',
  })
  .refine(({ after, delayMs, runAt }) => after === undefined || (delayMs ?? runAt) === undefined, {
    path: ['after'],
    error: 'but a delay or a date is given, too: "after" excludes "delayMs" and "runAt"',
  })
  .refine(({ after, ifDead }) => ifDead === undefined || after !== undefined, {
    path: ['ifDead'],
    error: 'but it requires "after", which is missing',
  });
type NewJobBody = z.output<typeof newJobShape>;
/** A job to add. Only `payload` is required. */
export type WrittenJob = z.input<typeof newJobShape>;

export const newJobsShape = z
  .array(newJobShape)
  .min(1, { error: 'which is empty: send at least one job' })
  .max(jobsPerAddMax, {
    error: `expected at most ${jobsPerAddMax} jobs: split them across several requests`,
  });

/** Returns the raw bytes of a payload. Throws if they exceed the limit. */
export type PayloadReader = (limit: WrittenLimit) => ByteString | undefined;

/** Validates jobs and converts them for `jobs.add`. Errors for a single job omit its index. */
export function newJobsOf(
  values: readonly unknown[],
  payloadAt: (place: number) => PayloadReader,
  { isOne }: { readonly isOne: boolean },
): readonly NewJob[] {
  const bodies = shapedBy(newJobsShape, values, {
    code: 'wrongShape',
    placeOf: path => placeOf(path, isOne),
    noun: 'field',
    hint: 'No jobs were added. Correct the request; see docs/reference/http-api.md.',
  });
  return bodies.map((body, place) =>
    newJobOf(body, payloadAt(place), isOne ? '' : ` of ${jobAt(String(place))}`),
  );
}

/** Describes a field path for an error message. `7.priority` is a field of the job at index 7. */
function placeOf(path: string, isOne: boolean): string {
  const [, place, field = ''] = /^(\d+)(?:\.(.*))?$/.exec(path) ?? [];
  if (place === undefined) return 'the body';
  if (isOne) return field === '' ? 'the body' : `"${field}"`;
  return field === '' ? jobAt(place) : `"${field}" of ${jobAt(place)}`;
}

/** Converts a validated job for `jobs.add`. `label` identifies the job in error messages. */
export function newJobOf(body: NewJobBody, payload: PayloadReader, of = ''): NewJob {
  const { id, after, ifDead = 'wait' } = body;
  if (id !== undefined && isReservedId(id)) {
    const detail = `"id"${of} is ${JSON.stringify(id)}, which is reserved by the cluster`;
    throw new RequestProblem(
      'reservedId',
      detail,
      'Choose another ID, or omit it to have one generated.',
    );
  }
  return {
    name: id,
    delayMs: body.delayMs ?? 0,
    startsAtMs: body.runAt ?? 0,
    after: after && { ids: after, ifDead },
    ...workOf(body, payload, of),
  };
}

type WorkBody = z.output<z.ZodObject<typeof workFields>>;

/** Converts the fields shared by jobs and schedules. */
export function workOf(body: WorkBody, readPayload: PayloadReader, of = '') {
  const { queue, type, group = '', priority, ttlMs } = body;
  // The schema has already checked that the payload is present.
  const payload =
    readPayload({ maxBytes: payloadMaxBytes, place: `"payload"${of}` }) ?? utf8BytesOf('null');
  return { queue, type, group, payload, priority, ttlMs, rules: rulesOf(body) };
}
