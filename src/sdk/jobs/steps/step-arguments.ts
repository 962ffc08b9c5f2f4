import { types } from 'node:util';
import { z } from 'zod';
import { millisecondsSchema } from '../../../api/jobs/job-fields.ts';
import { retryPolicyFields, toRetryPolicy } from '../../../api/jobs/retry-policy.ts';
import { assertArgument } from '../../../common/errors/arguments.ts';
import { checkSurplus } from '../../../common/errors/surplus-arguments.ts';
import { system } from '../../../common/platform/system.ts';
import { timerMaxMs } from '../../../common/types.ts';
import { defaultRetryRules } from '../../../machines/jobs/job.ts';
import { receiveOptionsSchema, stepOptionNamesSchema } from '../argument-schemas.ts';
import { markAsFinal } from '../worker/handler-outcome.ts';
import type { StepRules } from './step-errors.ts';
import type { StepOptions } from './step-types.ts';

const functionSchema = z.custom(value => typeof value === 'function', {
  error: 'expected a function, such as () => charge(order), and not its result',
});
const stepOptionsSchema = z.object({
  maxAttempts: retryPolicyFields.maxAttempts,
  backoff: retryPolicyFields.backoff,
  timeoutMs: millisecondsSchema(1, timerMaxMs).optional(),
});
const delaySchema = millisecondsSchema(0);

export function parseStepArguments(
  run: unknown,
  options: StepOptions | undefined,
  jobMaxAttempts: number,
): StepRules {
  assertArgument('step', 'run', functionSchema, run);
  if (options === undefined) return { ...defaultRetryRules, maxAttempts: jobMaxAttempts };
  assertArgument('step', 'options', stepOptionNamesSchema, options);
  assertArgument('step', 'options', stepOptionsSchema, options);
  const {
    maxAttempts = jobMaxAttempts,
    backoff = defaultRetryRules.backoff,
    timeoutMs,
  } = toRetryPolicy(stepOptionsSchema.parse(options)) ?? {};
  return { maxAttempts, backoff, timeoutMs };
}

/** A computed delay is often fractional, or negative because its date has passed. */
function parseDelay(call: string, name: string, ms: number): number {
  const delayMs = Number.isFinite(ms) ? Math.max(0, Math.ceil(ms)) : ms;
  assertArgument(call, name, delaySchema, delayMs);
  return delayMs;
}

export const parseSleepMs = (end: number | Date): number =>
  types.isDate(end)
    ? parseDelay('sleep', 'the time until the date', end.getTime() - system.wallNow())
    : parseDelay('sleep', 'the delay (for a point in time, pass a Date)', end);

export function parseReceiveTimeoutMs(options: {
  readonly timeoutMs?: number | undefined;
}): number | undefined {
  assertArgument('receive', 'options', receiveOptionsSchema, options);
  const { timeoutMs } = options;
  return timeoutMs === undefined
    ? undefined
    : parseDelay('receive', 'options.timeoutMs', timeoutMs);
}

/** Returns the arguments of `step`, `sleep` or `receive`, unless they have surplus options. */
export function checkStepCall<Args extends unknown[]>(
  call: string,
  count: number,
  args: Args,
): Args {
  try {
    checkSurplus(call, count, args);
    return args;
  } catch (error) {
    // Another attempt would make the same mistake.
    throw markAsFinal(error as Error);
  }
}
