import { z } from 'zod';
import { assertArgument, optionsSchema } from '../../common/errors/arguments.ts';
import type { HandedJob } from './backend.ts';

/** A job, as its handler gets it. */
export type Job<Data = unknown> = {
  readonly id: string;
  readonly queue: string;
  /** What kind of work it is. */
  readonly type: string;
  readonly data: Data;
  /** The data as JSON. Over gRPC as it was written, with digits that no number here can hold. */
  readonly dataText: string;
  readonly group: string | null;
  readonly priority: number;
  /** From 1 on. */
  readonly attempt: number;
  readonly maxAttempts: number;
  /**
   * Grows with every claim in the cluster. Shown to another system that remembers the greatest, it
   * keeps out whoever has lost the job and does not know it yet.
   */
  readonly token: number;
  readonly addedAt: string;
  /** What the attempt before has told last. */
  readonly progress: unknown;
};

export const jobOf = <Data>(body: HandedJob): Job<Data> => ({
  id: body.id,
  queue: body.queue,
  type: body.type,
  data: body.payload as Data,
  dataText: body.payloadText ?? JSON.stringify(body.payload),
  group: body.group,
  priority: body.priority,
  attempt: body.attempt,
  maxAttempts: body.max_attempts,
  token: body.token,
  addedAt: body.added_at,
  progress: body.progress,
});

/** Thrown by a handler: the job is dead, however many attempts are left. */
export class UnrecoverableError extends Error {
  override readonly name = 'UnrecoverableError';
}

/**
 * Thrown by a handler: the next attempt comes after so long, whatever the backoff says. What is no
 * time at all leaves that to the backoff.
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
const retryOptionsSchema = optionsSchema({
  delayMs: z.custom(value => typeof value === 'number', { error: 'expected a number' }).nullish(),
});

/** Why the signal of a handler was raised. */
export class JobEnded extends Error {
  override readonly name = 'JobEnded';
  readonly reason: 'cancelled' | 'lost' | 'timedOut' | 'closed';

  constructor(reason: JobEnded['reason']) {
    super(sentences[reason]);
    assertArgument('new JobEnded', 'reason', reasonSchema, reason);
    this.reason = reason;
  }
}
const sentences = {
  cancelled: 'somebody has cancelled the job',
  lost: 'the lease of the job is over, or another worker has it',
  timedOut: 'the attempt has taken longer than the job allows',
  closed: 'the worker is closing; the job is requeued unless its maxAttempts is 1',
};
const reasonSchema = z.enum(Object.keys(sentences));
