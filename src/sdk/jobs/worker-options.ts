import { z } from 'zod';
import { shapedBy } from '../../api/core/validate.ts';
import { milliseconds, queueName, wholeFrom, workerName } from '../../api/jobs/job-fields.ts';

const concurrencyMax = 100_000;
const wishShape = z.object({
  queues: z.array(queueName).min(1, { error: 'expected the name of a queue' }),
  concurrency: wholeFrom(1, concurrencyMax),
  name: workerName,
  leaseMs: milliseconds(1).optional(),
});
const wording = {
  code: 'wrongShape',
  placeOf: (path: string) => `"${path}" of the worker`,
  noun: 'option',
  hint: 'See docs/reference/sdk.md for the worker options.',
} as const;

/**
 * Throws a RequestProblem if a worker option is invalid. Otherwise the mistake would only show up
 * later, as an error on every claim.
 */
export function checkWish(wish: {
  readonly queues: string | readonly string[];
  readonly concurrency: number;
  readonly name: string;
  readonly leaseMs: number | undefined;
}): void {
  const { queues } = wish;
  shapedBy(wishShape, { ...wish, queues: typeof queues === 'string' ? [queues] : queues }, wording);
}
