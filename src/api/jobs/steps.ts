import { z } from 'zod';
import { type ByteString, encodeUtf8 } from '../../common/codec/byte-string.ts';
import {
  formatStepKey,
  stepKeyMaxBytes,
  stepNameMaxBytes,
  stepsMax,
  stepValueMaxBytes,
} from '../../machines/jobs/steps/step.ts';
import type { StepOutcome, StepReport } from '../../machines/jobs/steps/step-reports.ts';
import type { QueryResult } from '../../machines/runtime/registry.ts';
import { type JsonSizeLimit, serializeWithinLimit } from '../core/raw-json.ts';
import { stringifyWithRaw, toStepFields } from './job-body.ts';
import {
  anyJsonSchema,
  boundedLabelSchema,
  errorTextSchema,
  existingJobIdSchema,
  integerBetween,
  jobTokenSchema,
  millisecondsSchema,
  queueNameSchema,
} from './job-fields.ts';
import { jobNotFoundProblem } from './job-problems.ts';
import { retryPolicyFields } from './retry-policy.ts';

/* Requests and responses for the steps and messages of jobs. */

export const stepNameSchema = boundedLabelSchema(stepNameMaxBytes);
export const stepKeySchema = boundedLabelSchema(stepKeyMaxBytes);

/** Returns the JSON of a request's result or data. Throws `tooLarge`. */
type ReadValue = (limit: JsonSizeLimit) => ByteString | undefined;
export const toValueLimit = (path: string): JsonSizeLimit => ({
  maxBytes: stepValueMaxBytes,
  fieldName: `"${path}"`,
});

export const messageSchema = z.strictObject({
  name: stepNameSchema,
  data: anyJsonSchema.optional(),
  queue: queueNameSchema.optional(),
});
export type MessageInput = z.output<typeof messageSchema>;

/** A message without data carries null, because undefined means that a `receive` has timed out. */
export const toSendOperation = (
  id: string,
  { name, queue }: MessageInput,
  data: ByteString | undefined,
) => ({ op: 'jobs.send', id, queue, name, data: data ?? encodeUtf8('null') }) as const;

export const errorLabelMaxBytes = 100;
const stepErrorSchema = z.strictObject({
  message: errorTextSchema,
  name: boundedLabelSchema(errorLabelMaxBytes).optional(),
  code: z.union([boundedLabelSchema(errorLabelMaxBytes), z.number()]).optional(),
  status: z.number().optional(),
});
export type StepErrorBody = z.output<typeof stepErrorSchema>;

const claim = { id: existingJobIdSchema, token: jobTokenSchema };
const step = { ...claim, name: stepNameSchema };
const maxAttempts = retryPolicyFields.maxAttempts.unwrap();
const delayMs = millisecondsSchema(0);

/** One element of a request to `POST /v1/steps`. */
export const stepRequestSchema = z.discriminatedUnion('action', [
  z.strictObject({ action: z.literal('start'), ...step, maxAttempts }),
  z.strictObject({ action: z.literal('complete'), ...step, result: anyJsonSchema.optional() }),
  z.strictObject({
    action: z.literal('fail'),
    ...step,
    attempt: maxAttempts,
    error: stepErrorSchema,
    delayMs: delayMs.optional(),
  }),
  z.strictObject({ action: z.literal('postpone'), ...step, attempt: maxAttempts, delayMs }),
  z.strictObject({ action: z.literal('sleep'), ...step, delayMs }),
  z.strictObject({
    action: z.literal('receive'),
    ...step,
    index: integerBetween(0, stepsMax),
    timeoutMs: delayMs.optional(),
  }),
  z.strictObject({
    action: z.literal('suspend'),
    ...claim,
    keys: z.array(stepKeySchema).min(1).max(stepsMax),
  }),
]);
export type StepRequest = z.output<typeof stepRequestSchema>;

export function toStepReport(request: StepRequest, readResult: ReadValue): StepReport {
  const { id, token } = request;
  if (request.action === 'suspend') return { type: 'suspend', id, token, keys: request.keys };
  const ref = { id, token, name: request.name };
  switch (request.action) {
    case 'start':
      return { type: 'start', ...ref, maxAttempts: request.maxAttempts };
    case 'complete':
      return { type: 'complete', ...ref, value: readResult(toValueLimit('result')) };
    case 'sleep':
      return { type: 'sleep', ...ref, delayMs: request.delayMs };
    case 'receive':
      return { type: 'receive', ...ref, index: request.index, delayMs: request.timeoutMs };
    default: {
      const isPostponed = request.action === 'postpone';
      const value = isPostponed
        ? undefined
        : serializeWithinLimit(request.error, toValueLimit('error'));
      return {
        type: 'fail',
        ...ref,
        attempt: request.attempt,
        value,
        delayMs: request.delayMs,
        isPostponed,
      };
    }
  }
}

export const toStepOutcomeBody = ({ type, state, attempt, order, dueInMs }: StepOutcome) => ({
  outcome: type,
  state: state ?? null,
  attempt,
  order,
  due_in_ms: dueInMs ?? null,
});
export type StepOutcomeBody = ReturnType<typeof toStepOutcomeBody>;

/** The body of `GET /v1/jobs/{id}/steps`. */
export type StepPage = { readonly steps: readonly StepBody[]; readonly next: string | null };
export type StepBody = ReturnType<typeof toStepFields> & {
  readonly key: string;
  readonly order: number;
  readonly result?: unknown;
  readonly error?: unknown;
};

export function serializeSteps(id: string, { found }: QueryResult<'jobs.steps'>): string {
  if (found === undefined) throw jobNotFoundProblem(id);
  const steps = found.steps.map(stored =>
    stringifyWithRaw(
      { key: formatStepKey(stored), ...toStepFields(stored), order: stored.order },
      { [stored.state === 'done' ? 'result' : 'error']: stored.value },
    ),
  );
  return `{"steps":[${steps.join(',')}],"next":${JSON.stringify(found.next ?? null)}}`;
}
