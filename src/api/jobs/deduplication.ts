import { z } from 'zod';
import type { Deduplication } from '../../machines/jobs/deduplication.ts';
import { customIdMaxBytes } from '../../machines/jobs/job.ts';
import { boundedNameSchema, millisecondsSchema } from './job-fields.ts';

export const deduplicationId = boundedNameSchema(customIdMaxBytes);

export const deduplicationSchema = z
  .strictObject({
    /** Jobs of one queue with the same ID are duplicates. Up to 128 bytes. */
    id: deduplicationId,
    /** Drops duplicates for this many milliseconds, even after the job has finished. */
    throttleMs: millisecondsSchema(1).optional(),
    /** Delays the job by this many milliseconds. A duplicate replaces it and restarts the delay. */
    debounceMs: millisecondsSchema(1).optional(),
  })
  .refine(({ throttleMs, debounceMs }) => throttleMs === undefined || debounceMs === undefined, {
    path: ['debounceMs'],
    error: 'but "throttleMs" is also set: use only one of them',
  });

export function toDeduplication(body: z.output<typeof deduplicationSchema>): Deduplication {
  const { id, throttleMs, debounceMs } = body;
  if (throttleMs !== undefined) return { id, mode: 'throttle', windowMs: throttleMs };
  return { id, mode: debounceMs === undefined ? 'unfinished' : 'debounce', windowMs: 0 };
}
