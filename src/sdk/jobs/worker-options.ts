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
  hint: 'docs/coming-from-bullmq.md has all options.',
} as const;

/**
 * What somebody wants of a worker. Throws a RequestProblem with one sentence: at the cluster it
 * would come to light much later, and again and again.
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
