import { z } from 'zod';
import { decodeUtf8, encodeUtf8 } from '../../common/codec/byte-string.ts';
import { logLineMaxBytes, logMaxLines } from '../../machines/jobs/job-log.ts';
import type { QueryResult } from '../../machines/runtime/registry.ts';
import { formatDate } from '../core/format-date.ts';
import type { ResultFor } from '../core/operation-result.ts';
import { jobTokenSchema } from './job-fields.ts';
import { jobNotFoundProblem, staleTokenProblem } from './job-problems.ts';

const logLine = z
  .string({ error: 'expected a string' })
  .refine(text => Buffer.byteLength(text) <= logLineMaxBytes, {
    error: `expected at most ${logLineMaxBytes} bytes`,
  });

export const appendLogSchema = z.strictObject({
  token: jobTokenSchema,
  lines: z.array(logLine).min(1).max(logMaxLines),
});

export const toLogOperation = (id: string, token: number, lines: readonly string[]) =>
  ({
    op: 'jobs.log',
    id,
    token,
    lines: lines.map(line => encodeUtf8(line.toWellFormed())),
  }) as const;

/** Returns the number of lines ever written. Throws if the lines were not accepted. */
export function requireLogged(id: string, { type, total }: ResultFor<'jobs.log'>): number {
  if (type === 'notFound') throw jobNotFoundProblem(id);
  if (type === 'stale') throw staleTokenProblem(id, false);
  return total;
}

/** The body of `GET /v1/jobs/{id}/logs`. */
export type JobLogBody = {
  /** The retained lines, oldest first. `at` is an ISO 8601 date. */
  readonly lines: readonly {
    readonly at: string;
    readonly attempt: number;
    readonly text: string;
  }[];
  /** Number of older lines that exceeded the log's limits. */
  readonly dropped: number;
};

export function toLogBody(id: string, { found }: QueryResult<'jobs.logs'>): JobLogBody {
  if (found === undefined) throw jobNotFoundProblem(id);
  const lines = found.lines.map(({ atMs, attempt, text }) => ({
    at: formatDate(atMs),
    attempt,
    text: decodeUtf8(text),
  }));
  return { lines, dropped: found.dropped };
}
