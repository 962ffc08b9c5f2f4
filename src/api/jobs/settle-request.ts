import { z } from 'zod';
import { type ByteString, utf8BytesOf } from '../../common/codec/byte-string.ts';
import { progressMaxBytes, resultMaxBytes } from '../../machines/jobs/job.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import { anyJson, errorText, jobId, milliseconds, jobToken as token } from './job-fields.ts';

/** What a worker says of a job that it has, by what that does. */
export const workerWords = {
  complete: z.strictObject({ token, result: anyJson.optional() }),
  fail: z
    .strictObject({
      token,
      error: errorText,
      retry: z.boolean({ error: 'expected true or false' }).default(true),
      delayMs: milliseconds(0).optional(),
    })
    .refine(({ retry, delayMs }) => retry || delayMs === undefined, {
      path: ['delayMs'],
      error: 'but "retry" is false: there is nothing to wait for',
    }),
  release: z.strictObject({ token }),
  heartbeat: z.strictObject({ token, progress: anyJson.optional() }),
};
export type WorkerAction = keyof typeof workerWords;

/** Each by the name of what it does, where there are many. */
export const workerWord = z.discriminatedUnion('action', [
  workerWords.complete.safeExtend({ action: z.literal('complete'), id: jobId }),
  workerWords.fail.safeExtend({ action: z.literal('fail'), id: jobId }),
  workerWords.release.safeExtend({ action: z.literal('release'), id: jobId }),
  workerWords.heartbeat.safeExtend({ action: z.literal('heartbeat'), id: jobId }),
]);
export type Said = z.output<typeof workerWord>;
type Settle = Extract<Operation, { readonly op: 'jobs.settle' }>;

/** As the machine takes it. `written` gives the JSON of a field; throws when it is too long. */
export function wordOf(
  said: Said,
  written: (name: 'result' | 'progress', maxBytes: number) => ByteString | undefined,
): Settle['words'][number] {
  const { id, token } = said;
  switch (said.action) {
    case 'complete':
      return { type: 'complete', id, token, result: written('result', resultMaxBytes) };
    case 'fail': {
      const { error, retry, delayMs } = said;
      return { type: 'fail', id, token, error: utf8BytesOf(error), isFinal: !retry, delayMs };
    }
    case 'release':
      return { type: 'release', id, token };
    case 'heartbeat':
      return { type: 'heartbeat', id, token, progress: written('progress', progressMaxBytes) };
  }
}
