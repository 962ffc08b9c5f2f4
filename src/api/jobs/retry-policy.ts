import { z } from 'zod';
import { defaultRetryRules, priorityMax, type RuleOverrides } from '../../machines/jobs/job.ts';
import { integerBetween, millisecondsSchema } from './job-fields.ts';

/* Retry and timeout options, which can be set on a job, a schedule or a queue. */

const attemptsMax = 1000;

const backoffSchema = z
  .strictObject({
    kind: z.enum(['exponential', 'fixed']).default(defaultRetryRules.backoff.kind),
    ms: millisecondsSchema(0).default(defaultRetryRules.backoff.ms),
    maxMs: millisecondsSchema(1).optional(),
  })
  .refine(({ ms, maxMs = ms }) => maxMs >= ms, {
    path: ['maxMs'],
    error: 'which is less than "ms", the initial retry delay',
  });

export const retryPolicyFields = {
  priority: integerBetween(0, priorityMax).optional(),
  maxAttempts: integerBetween(1, attemptsMax).optional(),
  backoff: backoffSchema.optional(),
  leaseMs: millisecondsSchema(1).optional(),
  timeoutMs: millisecondsSchema(1).optional(),
};
type RetryPolicyBody = z.output<z.ZodObject<typeof retryPolicyFields>>;

/** Returns the options that were set. The others fall back to the queue or global defaults. */
export function toRetryPolicy({
  maxAttempts,
  backoff,
  leaseMs,
  timeoutMs,
}: Omit<RetryPolicyBody, 'priority'>): RuleOverrides | undefined {
  if ([maxAttempts, backoff, leaseMs, timeoutMs].every(rule => rule === undefined))
    return undefined;
  return { maxAttempts, backoff: backoff && resolveBackoff(backoff), leaseMs, timeoutMs };
}

/**
 * Fills in the backoff's `maxMs` if it is omitted. The default is raised to the initial delay `ms`
 * if that delay is longer.
 */
const resolveBackoff = ({ kind, ms, maxMs }: NonNullable<RetryPolicyBody['backoff']>) => ({
  kind,
  ms,
  maxMs: maxMs ?? Math.max(ms, defaultRetryRules.backoff.maxMs),
});

/**
 * Builds the retry and timeout fields of a response. Null means that the queue's default or the
 * global default applies.
 */
export const toRetryPolicyBody = ({
  maxAttempts,
  backoff,
  leaseMs,
  timeoutMs,
}: Partial<RuleOverrides> = {}) => ({
  max_attempts: maxAttempts ?? null,
  backoff: backoff ? { kind: backoff.kind, ms: backoff.ms, max_ms: backoff.maxMs } : null,
  lease_ms: leaseMs ?? null,
  timeout_ms: timeoutMs ?? null,
});
