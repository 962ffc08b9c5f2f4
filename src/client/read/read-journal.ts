import { ClusterError } from '../../common/errors/cluster-error.ts';
import { isFiltered } from '../../common/journal-filter.ts';
import { system } from '../../common/platform/system.ts';
import type { ForwardedToken } from '../../transport/wire/access.ts';
import type { ServerCalls } from '../connection/server-calls.ts';
import type { JournalPage } from './journal-page.ts';
import { sendQuery } from './query.ts';
import {
  type JournalRange,
  type LeaderRange,
  type QuerySender,
  selectEntries,
} from './select-entries.ts';

type JournalRequest = LeaderRange & {
  readonly token?: ForwardedToken;
  readonly minIndex?: number;
};

/**
 * Reads a linearizable page of journal entries. If the leader has a corrupt or missing file, it
 * supplies only the bounds and another server supplies the entries, which is safe because entries
 * are immutable. Rejects rather than returning a page with a gap.
 */
export async function readJournal(
  calls: ServerCalls,
  servers: readonly string[],
  range: JournalRequest,
  timeoutMs: number,
): Promise<JournalPage> {
  const deadline = system.now() + timeoutMs;
  const remainingMs = (): number => Math.max(1, Math.ceil(deadline - system.now()));
  const errors: string[] = [];
  try {
    return await readFromLeader(calls, range, timeoutMs);
  } catch (error) {
    recordOrRethrow(error, errors);
  }
  const bounds = await readFromLeader(calls, { ...range, limit: 0 }, remainingMs());
  const { next: from } = bounds;
  if (from === undefined) return bounds;
  for (const server of servers.filter(id => id !== bounds.server)) {
    try {
      const page = await readJournalAt(
        calls,
        server,
        // A server that lags may not know of a trim.
        { ...range, from, history: undefined, minIndex: bounds.appliedIndex },
        remainingMs(),
      );
      const merged = mergeWithBounds(page, bounds, { ...range, from });
      if (merged !== undefined) return merged;
    } catch (error) {
      recordOrRethrow(error, errors);
    }
  }
  throw new ClusterError('unreadable', errors.join('; '));
}

/** Returns undefined if the server has dropped entries that the page needs, or not yet applied them. */
function mergeWithBounds(
  page: JournalPage,
  bounds: JournalPage,
  { from, isDescending }: JournalRange,
): JournalPage | undefined {
  const { lastSeq, firstKept } = bounds;
  const oldestNeeded = isDescending ? (page.next ?? firstKept) : from;
  if (page.firstKept > oldestNeeded || page.lastSeq < from) return undefined;
  const entries = page.entries.filter(({ seq }) => seq <= lastSeq);
  const next = page.next ?? (isDescending ? undefined : page.lastSeq + 1);
  const truncation = page.isTruncated && { isTruncated: true };
  return { ...bounds, ...truncation, entries, next: (next ?? 0) > lastSeq ? undefined : next };
}

/** Reads a page without gaps from one server, whose data may be stale. */
export const readJournalAt = (
  calls: ServerCalls,
  server: string,
  range: JournalRequest,
  timeoutMs: number,
): Promise<JournalPage> =>
  selectEntries(
    bindQuery(calls, range),
    range,
    { consistency: 'local', server, minIndex: range.minIndex },
    timeoutMs,
  );

/** The end of the journal in each client's latest page. */
const lastSeqs = new WeakMap<ServerCalls, number>();

/** Entries never change, so by default only a page that may reach the journal's end needs a quorum. */
async function readFromLeader(
  calls: ServerCalls,
  range: JournalRequest,
  timeoutMs: number,
): Promise<JournalPage> {
  const isOld = !isFiltered(range) && range.from + range.limit <= (lastSeqs.get(calls) ?? 0);
  const consistency = range.consistency ?? (isOld ? 'lease' : 'quorum');
  const page = await selectEntries(bindQuery(calls, range), range, { consistency }, timeoutMs);
  lastSeqs.set(calls, page.lastSeq);
  return page;
}

const bindQuery = (calls: ServerCalls, { token }: JournalRequest): QuerySender => ({
  query: (name, query, options, timeoutMs) =>
    sendQuery(calls, name, query, { ...options, token }, timeoutMs),
});

function recordOrRethrow(error: unknown, errors: string[]): void {
  const isClusterError = error instanceof ClusterError;
  const canFailOver =
    isClusterError && ['unreadable', 'serverUnreachable', 'tooStale'].includes(error.code);
  if (!canFailOver) throw error;
  errors.push(error.message);
}
