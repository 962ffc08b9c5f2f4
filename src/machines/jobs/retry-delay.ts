import type { JobRules, JobRun } from './job.ts';

/** Returns the retry delay. Exponential backoff adds up to 25% jitter, derived from the token. */
export function computeRetryDelayMs(
  backoff: JobRules['backoff'],
  { attempt, token }: Pick<JobRun, 'attempt' | 'token'>,
): number {
  const { kind, ms, maxMs } = backoff;
  if (kind === 'fixed') return ms;
  const baseMs = Math.min(maxMs, ms * 2 ** Math.min(attempt - 1, 50));
  return Math.floor(baseMs * (1 + jitter(token) / 4));
}

/** Maps a token deterministically and evenly to [0, 1), by Knuth's multiplicative hashing. */
const jitter = (token: number): number => (((token % 2 ** 20) * 2_654_435_761) % 2 ** 32) / 2 ** 32;
