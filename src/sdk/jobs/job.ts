import { z } from 'zod';
import { assertArgument, optionsSchema } from '../../common/errors/arguments.ts';
import { shareIdentity } from '../../common/errors/share-identity.ts';

/** A claimed job, as its handler receives it. */
export type Job<Data = unknown, Type extends string = string> = {
  readonly id: string;
  readonly queue: string;
  /** The job type given to `Queue.add`. */
  readonly type: Type;
  readonly data: Data;
  /** The stored JSON text of `data`, in which large numbers keep their precision. */
  readonly dataText: string;
  readonly group: string | null;
  readonly priority: number;
  /** The number of this attempt, starting at 1. */
  readonly attempt: number;
  readonly maxAttempts: number;
  /**
   * Fencing token, which increases with every claim in the cluster. An external system that tracks
   * the highest token can reject a worker that has lost the job without noticing.
   */
  readonly token: number;
  readonly addedAt: string;
  /** The last progress value reported by the previous attempt. */
  readonly progress: unknown;
};

/** Throw this from a handler to mark the job `dead` without further retries. */
export class UnrecoverableError extends Error {
  override readonly name = 'UnrecoverableError';
}
shareIdentity(UnrecoverableError, 'UnrecoverableError');

/**
 * Throw this from a handler to retry the job after `delayMs` milliseconds instead of its backoff.
 * If `delayMs` is not a finite number, the backoff applies.
 */
export class RetryError extends Error {
  override readonly name = 'RetryError';
  readonly delayMs: number;

  constructor(message: string, options: { readonly delayMs: number }) {
    super(message);
    assertArgument('new RetryError', 'options', retryOptionsSchema, options);
    this.delayMs = options.delayMs;
  }
}
shareIdentity(RetryError, 'RetryError');
const retryOptionsSchema = optionsSchema({
  delayMs: z.custom(value => typeof value === 'number', { error: 'expected a number' }).nullish(),
});

/**
 * Throw this from a handler to run the job again after `delayMs` milliseconds, without using an
 * attempt.
 */
export class PostponeError extends Error {
  override readonly name = 'PostponeError';
  readonly delayMs: number;

  constructor(options: { readonly delayMs: number }) {
    assertArgument('new PostponeError', 'options', postponeOptionsSchema, options);
    super(`the job is postponed by ${options.delayMs} ms`);
    this.delayMs = options.delayMs;
  }
}
shareIdentity(PostponeError, 'PostponeError');
const postponeOptionsSchema = optionsSchema({
  delayMs: z.custom(Number.isFinite, { error: 'expected a finite number of milliseconds' }),
});

/** The abort reason of a handler's signal. */
export class JobEnded extends Error {
  override readonly name = 'JobEnded';
  readonly reason: 'cancelled' | 'lost' | 'timedOut' | 'closed';

  constructor(reason: JobEnded['reason']) {
    super(jobEndedMessages[reason]);
    assertArgument('new JobEnded', 'reason', reasonSchema, reason);
    this.reason = reason;
  }
}
shareIdentity(JobEnded, 'JobEnded');
const jobEndedMessages = {
  cancelled: 'the job was cancelled',
  lost: "the job's lease expired, or another worker claimed the job",
  timedOut: "the attempt exceeded the job's timeoutMs",
  closed: 'the worker is closing; the job is requeued unless its maxAttempts is 1',
};
const reasonSchema = z.enum(Object.keys(jobEndedMessages));
