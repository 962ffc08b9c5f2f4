import { z } from 'zod';
import { type ByteString, encodeUtf8 } from '../../common/codec/byte-string.ts';
import { progressMaxBytes, resultMaxBytes } from '../../machines/jobs/job.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import {
  anyJsonSchema,
  errorTextSchema,
  existingJobIdSchema,
  millisecondsSchema,
  jobTokenSchema as token,
} from './job-fields.ts';
import { errorDetailsFields, serializeErrorDetails } from './job-notes.ts';

/** The request schema for each action that a worker can take on a claimed job. */
export const settleSchemas = {
  complete: z.strictObject({ token, result: anyJsonSchema.optional() }),
  fail: z
    .strictObject({
      token,
      error: errorTextSchema,
      ...errorDetailsFields,
      retry: z.boolean({ error: 'expected true or false' }).default(true),
      delayMs: millisecondsSchema(0).optional(),
    })
    .refine(({ retry, delayMs }) => retry || delayMs === undefined, {
      path: ['delayMs'],
      error: 'but "retry" is false, so there is no retry to delay',
    }),
  release: z.strictObject({ token }),
  postpone: z.strictObject({ token, delayMs: millisecondsSchema(1) }),
  heartbeat: z.strictObject({ token, progress: anyJsonSchema.optional() }),
};
export type WorkerAction = keyof typeof settleSchemas;

/** One element of a batch request to `POST /v1/jobs/settle`. */
export const settleRequestSchema = z.discriminatedUnion('action', [
  settleSchemas.complete.safeExtend({ action: z.literal('complete'), id: existingJobIdSchema }),
  settleSchemas.fail.safeExtend({ action: z.literal('fail'), id: existingJobIdSchema }),
  settleSchemas.release.safeExtend({ action: z.literal('release'), id: existingJobIdSchema }),
  settleSchemas.postpone.safeExtend({ action: z.literal('postpone'), id: existingJobIdSchema }),
  settleSchemas.heartbeat.safeExtend({ action: z.literal('heartbeat'), id: existingJobIdSchema }),
]);
export type SettleRequest = z.output<typeof settleRequestSchema>;
type SettleOperation = Extract<Operation, { readonly op: 'jobs.settle' }>;

/**
 * Converts a request for the `jobs.settle` operation. `readJson` returns the raw JSON of a field
 * and throws if it is too large.
 */
export function toSettleInput(
  request: SettleRequest,
  readJson: (name: 'result' | 'progress', maxBytes: number) => ByteString | undefined,
): SettleOperation['words'][number] {
  const { id, token } = request;
  switch (request.action) {
    case 'complete':
      return { type: 'complete', id, token, result: readJson('result', resultMaxBytes) };
    case 'fail': {
      const { error, retry, delayMs } = request;
      const failure = { id, token, error: encodeUtf8(error), isFinal: !retry, delayMs };
      const details = serializeErrorDetails(request);
      return details === undefined
        ? { type: 'fail', ...failure }
        : { type: 'failWithDetails', details, ...failure };
    }
    case 'postpone':
      return { type: 'postpone', id, token, delayMs: request.delayMs };
    case 'release':
      return { type: 'release', id, token };
    case 'heartbeat':
      return { type: 'heartbeat', id, token, progress: readJson('progress', progressMaxBytes) };
  }
}
