import { abortProblem } from '../api/abort-problem.ts';
import { RequestProblem } from '../api/core/problem.ts';
import type { LostRangeRequest } from '../api/journal/lost-range.ts';
import { findCopies, type MemberCopy } from '../client/cluster/find-copies.ts';
import type { ClusterClient } from '../client/cluster-client.ts';
import { startTimeLimit } from '../common/platform/time-limit.ts';
import { formatRanges } from '../common/seq-range.ts';
import type { Operation } from '../machines/runtime/registry.ts';
import { readBounds } from './journal-reads.ts';

/** Returns the body of `POST /v1/entries/lost`. Without `force`, every member must lack the whole range. */
export async function declareLost(
  client: ClusterClient,
  { first, last, dryRun = false, force = false }: LostRangeRequest,
  timeoutMs: number,
  write: (operation: Operation, timeoutMs: number) => Promise<unknown>,
): Promise<{ readonly first: number; readonly last: number; readonly declared: boolean }> {
  const timeLeftMs = startTimeLimit(timeoutMs);
  const range = { firstSeq: first, lastSeq: last };
  await client.authorize('admin', timeLeftMs());
  const { lastSeq } = await readBounds(client, {}, { consistency: 'lease' }, timeLeftMs());
  if (last > lastSeq) throw abortProblem(`futureLoss ${lastSeq}`);
  // The other half is left for the write.
  if (!force) requireNoCopy(await findCopies(client, range, Math.ceil(timeLeftMs() / 2)));
  if (!dryRun) await write({ op: 'journal.declareLost', ...range }, timeLeftMs());
  return { first, last, declared: !dryRun };
}

/** Throws unless every member has answered that it can read no entry of the range. */
export function requireNoCopy(copies: readonly MemberCopy[]): void {
  const reasons = copies.flatMap(copy => {
    if ('failure' in copy) return [`${copy.id} may have some of the entries, but ${copy.failure}`];
    const { id, readable } = copy;
    return readable.length > 0 ? [`${id} can still read entries ${formatRanges(readable)}`] : [];
  });
  if (reasons.length === 0) return;
  throw new RequestProblem(
    'notLost',
    reasons.join('; '),
    'Nothing was changed. Start every member, and name a range that "gossip-raft doctor" reports. To delete the remaining copies too, use "force".',
  );
}
