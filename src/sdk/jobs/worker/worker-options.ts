import { z } from 'zod';
import { validateInput } from '../../../api/core/validate.ts';
import {
  integerBetween,
  millisecondsSchema,
  queueNameSchema,
  workerNameSchema,
} from '../../../api/jobs/job-fields.ts';
import { jobsPerClaimMax } from '../../../machines/jobs/limits.ts';

const concurrencyMax = 100_000;
const workerSchema = z.object({
  queues: z.array(queueNameSchema).min(1, { error: 'expected the name of a queue' }),
  concurrency: integerBetween(1, concurrencyMax),
  prefetch: integerBetween(0, jobsPerClaimMax).optional(),
  name: workerNameSchema,
  leaseMs: millisecondsSchema(1).optional(),
});
const validationErrorFormat = {
  code: 'wrongShape',
  describePath: (path: string) => `"${path}" of the worker`,
  noun: 'option',
  hint: 'See docs/reference/jobs.md for the worker options.',
} as const;

/**
 * Throws a RequestProblem if a worker option is invalid. Otherwise the mistake would only show up
 * later, as an error on every claim.
 */
export function validateWorkerOptions(options: {
  readonly queues: string | readonly string[];
  readonly concurrency: number;
  readonly prefetch?: number;
  readonly name: string;
  readonly leaseMs?: number | undefined;
}): void {
  const { queues } = options;
  validateInput(
    workerSchema,
    { ...options, queues: typeof queues === 'string' ? [queues] : queues },
    validationErrorFormat,
  );
}
