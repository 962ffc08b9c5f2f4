import { inspect } from 'node:util';
import { RequestProblem } from '../../../api/core/problem.ts';
import { serializeWithinLimit } from '../../../api/core/raw-json.ts';
import type { ErrorDetails } from '../../../api/jobs/job-notes.ts';
import { decodeUtf8, truncateUtf8 } from '../../../common/codec/byte-string.ts';
import { parseExactJson } from '../../../common/codec/exact-json.ts';
import { durationMaxMs, errorMaxBytes, resultMaxBytes } from '../../../machines/jobs/job.ts';
import { convertibleJson } from '../../client/arguments/json-checks.ts';
import { isError } from '../../is-error.ts';
import { PostponeError, RetryError, UnrecoverableError } from '../job.ts';
import { describeErrorDetails } from './error-details.ts';

/*
 * Converts the value that a job handler returns or throws into a report for the cluster. None of
 * the functions that return an outcome throws.
 */

export type FailedOutcome = {
  readonly error: Error;
  readonly request: ErrorDetails & {
    readonly action: 'fail';
    readonly error: string;
    readonly retry: boolean;
    readonly delayMs?: number | undefined;
  };
};
/** `request` goes to the cluster; `result` or `error` goes to the worker's listeners. */
export type HandlerOutcome<Result> =
  | FailedOutcome
  | { readonly request: { readonly action: 'postpone'; readonly delayMs: number } }
  | {
      readonly result: Result;
      readonly request: { readonly action: 'complete'; readonly result: unknown };
    };

/**
 * Returns a plain copy of a result, so that its getters and toJSON methods do not run again when the
 * request is batched or retried. Throws if the result is too large or JSON would lose part of it.
 */
export function toStoredResult(result: unknown): unknown {
  const json = serializeWithinLimit(result, { maxBytes: resultMaxBytes, fieldName: '"result"' });
  if (result !== undefined) convertibleJson(result, 'result');
  return json === undefined ? undefined : parseExactJson(decodeUtf8(json));
}

/** Replaces the undefined elements that `Promise.all` returns for work without a result by null. */
export const fillVoidElements = <Result>(result: Result): Result =>
  Array.isArray(result) && result.includes(undefined)
    ? (Array.from(result, item => item ?? null) as Result)
    : result;

export function outcomeFromResult<Result>(result: Result): HandlerOutcome<Result> {
  try {
    return { result, request: { action: 'complete', result: toStoredResult(result) } };
  } catch (thrownValue) {
    return unstorableResultOutcome(thrownValue);
  }
}

/**
 * Fails a job permanently because its result cannot be stored. The handler succeeded, so a retry
 * would repeat its side effects and fail the same way.
 */
export function unstorableResultOutcome(thrownValue: unknown): FailedOutcome {
  const { error, request } = outcomeFromError(thrownValue);
  const message = toStorableText(`the result cannot be stored: ${request.error}`);
  return { error, request: { action: 'fail', error: message, retry: false } };
}

/** Returns the outcome of a handler that threw, with the stack and causes of its error. */
export function outcomeFromThrow(thrownValue: unknown): HandlerOutcome<never> {
  const { error, request } = outcomeFromError(thrownValue);
  try {
    if (thrownValue instanceof PostponeError) {
      const delayMs = Math.max(1, clampDelay(thrownValue.delayMs) ?? 1);
      return { request: { action: 'postpone', delayMs } };
    }
    const details = describeErrorDetails(thrownValue, describeThrownValue);
    return { error, request: { ...request, ...details } };
  } catch {
    // A getter or a proxy trap threw.
    return { error, request };
  }
}

/** Returns the failure to report in place of a result that the cluster has refused. */
export function toFallbackOutcome<Result>(
  outcome: HandlerOutcome<Result>,
  refusal: Error,
): FailedOutcome {
  if (outcome.request.action !== 'complete') throw refusal;
  return unstorableResultOutcome(refusal);
}

const finalErrors = new WeakSet<Error>();

/** Makes an error fail its job without a retry, like an `UnrecoverableError`, but keeps its class. */
export function markAsFinal(error: Error): Error {
  finalErrors.add(error);
  return error;
}

/** Whether a value exceeds its limit. */
export const isUnstorable = (error: unknown): error is Error =>
  error instanceof RequestProblem && error.code === 'tooLarge';

export function outcomeFromError(thrownValue: unknown): FailedOutcome {
  try {
    const error = isError(thrownValue) ? thrownValue : undefined;
    const message = toStorableText(
      describeThrownValue(error ? error.message || error.name : thrownValue),
    );
    return {
      error: error ?? new Error(message, { cause: thrownValue }),
      request: {
        action: 'fail',
        error: message,
        retry: !(
          thrownValue instanceof UnrecoverableError || finalErrors.has(thrownValue as Error)
        ),
        delayMs: thrownValue instanceof RetryError ? clampDelay(thrownValue.delayMs) : undefined,
      },
    };
  } catch {
    // A getter or a proxy trap threw.
    return outcomeFromError(new Error('the thrown value cannot be read', { cause: thrownValue }));
  }
}

function describeThrownValue(value: unknown): string {
  if (typeof value === 'string' && value !== '') return value;
  // Use only the message. Other fields of a thrown object may contain secrets, such as the headers
  // of a failed request.
  const { message } = Object(value) as { readonly message?: unknown };
  if (typeof message === 'string' && message !== '') return message;
  return inspect(value, { depth: 1, breakLength: Number.POSITIVE_INFINITY });
}

/**
 * Truncates an error message to the stored size limit. Encoding it as UTF-8 and back replaces
 * unpaired surrogates.
 */
const toStorableText = (text: string): string =>
  Buffer.from(truncateUtf8(text, errorMaxBytes)).toString();

/**
 * Rounds a retry delay and clamps it to the valid range, because computed delays are often
 * fractional or slightly negative. Returns undefined if it is not finite.
 */
const clampDelay = (ms: number): number | undefined =>
  Number.isFinite(ms) ? Math.min(durationMaxMs, Math.max(0, Math.round(ms))) : undefined;
