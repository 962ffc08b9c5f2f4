import { errorLabelMaxBytes, type StepErrorBody } from '../../../api/jobs/steps.ts';
import type { JobRules, JobRun } from '../../../machines/jobs/job.ts';
import { computeRetryDelayMs } from '../../../machines/jobs/retry-delay.ts';
import { findStringProblem } from '../../../machines/runtime/input-rules.ts';
import { type HandlerOutcome, markAsFinal } from '../worker/handler-outcome.ts';
import type { Report } from './step-channel.ts';

export type StepRules = Pick<JobRules, 'maxAttempts' | 'backoff' | 'timeoutMs'>;

const isLabel = (value: unknown): value is string =>
  typeof value === 'string' && findStringProblem(value, errorLabelMaxBytes) === undefined;

/** Other fields are left out, because they may hold secrets. */
function toErrorBody(error: Error, message: string): StepErrorBody {
  // A thrown value that is not an Error is the `cause` of one.
  const {
    name,
    code = Object(error.cause).code,
    status = Object(error.cause).status,
  } = error as {
    readonly name: unknown;
    readonly code?: unknown;
    readonly status?: unknown;
  };
  return {
    message,
    ...(isLabel(name) && { name }),
    ...((isLabel(code) || Number.isFinite(code)) && { code: code as string | number }),
    ...(Number.isFinite(status) && { status: status as number }),
  };
}

/** Returns the report that ends an attempt of a step. */
export function toEndReport(
  name: string,
  outcome: HandlerOutcome<unknown>,
  { maxAttempts, backoff }: StepRules,
  run: Pick<JobRun, 'attempt' | 'token'>,
): Report {
  const { attempt } = run;
  if ('result' in outcome) return { action: 'complete', name, result: outcome.request.result };
  if (!('error' in outcome))
    return { action: 'postpone', name, attempt, delayMs: outcome.request.delayMs };
  const { error: message, retry, delayMs = computeRetryDelayMs(backoff, run) } = outcome.request;
  const error = toErrorBody(outcome.error, message);
  return {
    action: 'fail',
    name,
    attempt,
    error,
    ...(retry && attempt < maxAttempts && { delayMs }),
  };
}

/**
 * Rebuilds a step's stored error, so that every run of the handler gets the same. If the handler does
 * not catch it, the job is dead: another attempt would get it again.
 */
export function toStepError(step: string, stored: unknown, stack: string | undefined): Error {
  const {
    message = 'the step failed',
    name,
    code,
    status,
  }: Partial<StepErrorBody> = Object(stored);
  // It has no `cause`, on which only the first run could branch.
  const error = Object.assign(new Error(message), stack && { stack });
  return markAsFinal(
    Object.assign(
      error,
      name && { name },
      code !== undefined && { code },
      status !== undefined && { status },
      { step },
    ),
  );
}
