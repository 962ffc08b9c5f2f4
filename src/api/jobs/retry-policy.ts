import { z } from 'zod';
import { priorityMax, type RulesGiven, usualRules } from '../../machines/jobs/job.ts';
import { milliseconds, wholeFrom } from './job-fields.ts';

/* How jobs are tried: said of a job, a schedule, or of all jobs of a queue. */

const attemptsMax = 1000;

const backoff = z
  .strictObject({
    kind: z.enum(['exponential', 'fixed']).default(usualRules.backoff.kind),
    ms: milliseconds(0).default(usualRules.backoff.ms),
    maxMs: milliseconds(1).optional(),
  })
  .refine(({ ms, maxMs = ms }) => maxMs >= ms, {
    path: ['maxMs'],
    error: 'which is less than "ms", the first pause',
  });

export const ruleFields = {
  priority: wholeFrom(0, priorityMax).optional(),
  maxAttempts: wholeFrom(1, attemptsMax).optional(),
  backoff: backoff.optional(),
  leaseMs: milliseconds(1).optional(),
  timeoutMs: milliseconds(1).optional(),
};
type RulesBody = z.output<z.ZodObject<typeof ruleFields>>;

/** What is not said of them, the queue says, or it is as usual. */
export function rulesOf({
  maxAttempts,
  backoff,
  leaseMs,
  timeoutMs,
}: Omit<RulesBody, 'priority'>): RulesGiven | undefined {
  if ([maxAttempts, backoff, leaseMs, timeoutMs].every(rule => rule === undefined))
    return undefined;
  return { maxAttempts, backoff: backoff && backoffOf(backoff), leaseMs, timeoutMs };
}

/** The first pause may be longer than the longest one usually is. */
const backoffOf = ({ kind, ms, maxMs }: NonNullable<RulesBody['backoff']>) => ({
  kind,
  ms,
  maxMs: maxMs ?? Math.max(ms, usualRules.backoff.maxMs),
});

/** As they are told; null: the queue says it, or it is as usual. */
export const rulesBody = ({
  maxAttempts,
  backoff,
  leaseMs,
  timeoutMs,
}: Partial<RulesGiven> = {}) => ({
  max_attempts: maxAttempts ?? null,
  backoff: backoff ? { kind: backoff.kind, ms: backoff.ms, max_ms: backoff.maxMs } : null,
  lease_ms: leaseMs ?? null,
  timeout_ms: timeoutMs ?? null,
});
