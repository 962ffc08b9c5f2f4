import { z } from 'zod';
import { priorityMax, type RulesGiven, usualRules } from '../../machines/jobs/job.ts';
import { milliseconds, wholeFrom } from './job-fields.ts';

/* Retry and timeout options, which can be set on a job, a schedule or a queue. */

const attemptsMax = 1000;

const backoff = z
  .strictObject({
    kind: z.enum(['exponential', 'fixed']).default(usualRules.backoff.kind),
    ms: milliseconds(0).default(usualRules.backoff.ms),
    maxMs: milliseconds(1).optional(),
  })
  .refine(({ ms, maxMs = ms }) => maxMs >= ms, {
    path: ['maxMs'],
    error: 'which is less than "ms", the initial retry delay',
  });

export const ruleFields = {
  priority: wholeFrom(0, priorityMax).optional(),
  maxAttempts: wholeFrom(1, attemptsMax).optional(),
  backoff: backoff.optional(),
  leaseMs: milliseconds(1).optional(),
  timeoutMs: milliseconds(1).optional(),
};
type RulesBody = z.output<z.ZodObject<typeof ruleFields>>;

/** Returns the options that were set. The others fall back to the queue or global defaults. */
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

/** Raises the default `maxMs` if the initial delay exceeds it. */
const backoffOf = ({ kind, ms, maxMs }: NonNullable<RulesBody['backoff']>) => ({
  kind,
  ms,
  maxMs: maxMs ?? Math.max(ms, usualRules.backoff.maxMs),
});

/** Builds the response fields. Null means that the queue or global default applies. */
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
