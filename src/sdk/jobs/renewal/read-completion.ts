import type { JobBackend, JobToken } from '../backend/backend.ts';

/**
 * Returns the job's result if it was completed under this token, which a handler can do in a
 * transaction. Returns undefined otherwise, or if the job cannot be read within `limitMs`.
 */
export async function readCompletion(
  backend: JobBackend,
  { id, token }: JobToken,
  limitMs: number,
): Promise<{ readonly result: unknown } | undefined> {
  try {
    const job = await backend.get(id, { waitMs: 0, limitMs });
    const attempt = job?.attempts.at(-1);
    return attempt?.end === 'done' && attempt.token === token ? { result: job?.result } : undefined;
  } catch {
    return undefined;
  }
}
