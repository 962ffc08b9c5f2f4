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

/* Jobs as people write them: posted alone or with others, made by a schedule, in a transaction. */

/** What is said of every job, whoever makes it. */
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
      .array(jobId, { error: 'expected the ids of the jobs before it' })
      .max(parentsMax, { error: `expected at most ${parentsMax} ids` })
      .optional(),
    ifDead: z.enum(['wait', 'cancel', 'run']).optional(),
  })
  .refine(({ delayMs, runAt }) => delayMs === undefined || runAt === undefined, {
    path: ['runAt'],
    error: 'but "delayMs" is given, too: a job waits for a while or until a date',
  })
  .refine(({ after, delayMs, runAt }) => after === undefined || (delayMs ?? runAt) === undefined, {
    path: ['after'],
    error: 'but a delay or a date is given, too: a job waits for time or for others',
  })
  .refine(({ after, ifDead }) => ifDead === undefined || after !== undefined, {
    path: ['ifDead'],
    error: 'which is said of the jobs in "after", and there are none',
  });
type NewJobBody = z.output<typeof newJobShape>;
/** As somebody may write it; all but the payload may be left out. */
export type WrittenJob = z.input<typeof newJobShape>;

export const newJobsShape = z
  .array(newJobShape)
  .min(1, { error: 'which is empty: there is nothing to add' })
  .max(jobsPerAddMax, {
    error: `expected at most ${jobsPerAddMax} jobs: send the rest behind them`,
  });

/** Gives the bytes of a payload; throws when there are too many. */
export type PayloadReader = (limit: WrittenLimit) => ByteString | undefined;

/** Jobs as the log takes them; who has sent `isOne` is not told its place. */
export function newJobsOf(
  values: readonly unknown[],
  payloadAt: (place: number) => PayloadReader,
  { isOne }: { readonly isOne: boolean },
): readonly NewJob[] {
  const bodies = shapedBy(newJobsShape, values, {
    code: 'wrongShape',
    placeOf: path => placeOf(path, isOne),
    noun: 'field',
    hint: 'Correct it; nothing was added. docs/http.md shows every field.',
  });
  return bodies.map((body, place) =>
    newJobOf(body, payloadAt(place), isOne ? '' : ` of ${jobAt(String(place))}`),
  );
}

/** `7.priority` is a field of the eighth job. */
function placeOf(path: string, isOne: boolean): string {
  const [, place, field = ''] = /^(\d+)(?:\.(.*))?$/.exec(path) ?? [];
  if (place === undefined) return 'the body';
  if (isOne) return field === '' ? 'the body' : `"${field}"`;
  return field === '' ? jobAt(place) : `"${field}" of ${jobAt(place)}`;
}

/** A job as the log takes it; `of` names it for whoever has sent several. */
export function newJobOf(body: NewJobBody, payload: PayloadReader, of = ''): NewJob {
  const { id, after, ifDead = 'wait' } = body;
  if (id !== undefined && isReservedId(id)) {
    const detail = `"id"${of} is ${JSON.stringify(id)}, which only the cluster uses`;
    throw new RequestProblem('reservedId', detail, 'Choose another id, or leave it out.');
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

/** What stands in every job, whoever makes it. */
export function workOf(body: WorkBody, readPayload: PayloadReader, of = '') {
  const { queue, type, group = '', priority, ttlMs } = body;
  // It was read from there, so it is there.
  const payload =
    readPayload({ maxBytes: payloadMaxBytes, place: `"payload"${of}` }) ?? utf8BytesOf('null');
  return { queue, type, group, payload, priority, ttlMs, rules: rulesOf(body) };
}
