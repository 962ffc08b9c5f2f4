import type { ResultFor } from '../api/core/operation-result.ts';
import type { ClusterClient } from '../client/cluster-client.ts';
import type { Operation } from '../machines/runtime/registry.ts';

/** The entries to trim: those before a sequence number, or those of at least an age. */
export type TrimRequest = { readonly before: number } | { readonly olderThanMs: number };

/** Builds the operation for a trim. The leader converts an age to a sequence number. */
export async function prepareTrim(
  client: Pick<ClusterClient, 'query'>,
  request: TrimRequest,
  timeoutMs: number,
): Promise<Operation & { readonly op: 'journal.trim' }> {
  if ('before' in request) return { op: 'journal.trim', before: request.before };
  const query = { ageMs: request.olderThanMs };
  const options = { consistency: 'lease' } as const;
  const { answer } = await client.query('journal.firstWithin', query, options, timeoutMs);
  return { op: 'journal.trim', before: answer.seq };
}

export type TrimBody = ReturnType<typeof toTrimBody>;

export const toTrimBody = ({ trimmedCount, firstKept, lastSeq }: ResultFor<'journal.trim'>) => ({
  trimmed: trimmedCount,
  first_kept: firstKept,
  last: lastSeq,
});
