import { ClusterError } from '../../common/errors/cluster-error.ts';
import type { ForwardedToken } from '../../transport/wire/access.ts';
import type { ServerCalls } from '../connection/server-calls.ts';
import { findGap, type JournalPage, toJournalPage } from './journal-page.ts';
import { sendQuery } from './query.ts';

export type JournalRange = { readonly from: number; readonly limit: number };
type JournalRequest = JournalRange & { readonly token?: ForwardedToken };

/** A range past the end of the journal, used to read only its bounds. */
export const journalBounds = { from: Number.MAX_SAFE_INTEGER, limit: 1 };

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
  const deadline = Date.now() + timeoutMs;
  const remainingMs = (): number => Math.max(1, deadline - Date.now());
  const errors: string[] = [];
  try {
    return requireNoGap(await readFromLeader(calls, range, timeoutMs), range.from);
  } catch (error) {
    recordOrRethrow(error, errors);
  }
  const bounds = await readFromLeader(calls, { ...range, ...journalBounds }, remainingMs());
  const from = Math.max(range.from, bounds.firstKept);
  if (from > bounds.lastSeq) return bounds;
  for (const server of servers.filter(id => id !== bounds.server)) {
    try {
      const page = await readJournalAt(calls, server, { ...range, from }, remainingMs());
      const entries = page.entries.filter(({ seq }) => seq <= bounds.lastSeq);
      if (entries[0]?.seq === from) return { ...bounds, entries };
    } catch (error) {
      recordOrRethrow(error, errors);
    }
  }
  throw new ClusterError('unreadable', errors.join('; '));
}

/** Reads a page without gaps from one server, whose data may be stale. */
export async function readJournalAt(
  calls: ServerCalls,
  server: string,
  range: JournalRequest,
  timeoutMs: number,
): Promise<JournalPage> {
  const options = { consistency: 'local', server, token: range.token } as const;
  const page = await sendQuery(calls, 'journal.entries', range, options, timeoutMs);
  return requireNoGap(toJournalPage(page), range.from);
}

const readFromLeader = async (
  calls: ServerCalls,
  range: JournalRequest,
  timeoutMs: number,
): Promise<JournalPage> =>
  toJournalPage(
    await sendQuery(
      calls,
      'journal.entries',
      range,
      { consistency: 'quorum', token: range.token },
      timeoutMs,
    ),
  );

function requireNoGap(page: JournalPage, from: number): JournalPage {
  const missingSeq = findGap(page, from);
  if (missingSeq === undefined) return page;
  throw new ClusterError('unreadable', `${page.server} is missing journal entry ${missingSeq}`);
}

function recordOrRethrow(error: unknown, errors: string[]): void {
  const isClusterError = error instanceof ClusterError;
  const canFailOver =
    isClusterError && (error.code === 'unreadable' || error.code === 'serverUnreachable');
  if (!canFailOver) throw error;
  errors.push(error.message);
}
