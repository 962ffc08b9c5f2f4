import { ClusterError } from '../../common/errors/cluster-error.ts';
import type { ServerCalls } from '../connection/server-calls.ts';
import { gapIn, type JournalPage, pageOf } from './journal-page.ts';
import { ask } from './query.ts';

export type ObjectRange = { readonly from: number; readonly limit: number };

/** A range past the end of the journal, used to read only its bounds. */
const beyondAll = { from: Number.MAX_SAFE_INTEGER, limit: 1 };

/**
 * Reads a linearizable page of journal entries. If the leader has a corrupt or missing file, it
 * supplies only the bounds and another server supplies the entries, which is safe because entries
 * are immutable. Rejects rather than returning a page with a gap.
 */
export async function readObjects(
  calls: ServerCalls,
  servers: readonly string[],
  range: ObjectRange,
  timeoutMs: number,
): Promise<JournalPage> {
  const deadline = Date.now() + timeoutMs;
  const leftMs = (): number => Math.max(1, deadline - Date.now());
  const problems: string[] = [];
  try {
    return wholePage(await askLeader(calls, range, timeoutMs), range.from);
  } catch (error) {
    noteUnreadable(error, problems);
  }
  const known = await askLeader(calls, beyondAll, leftMs());
  const from = Math.max(range.from, known.firstKept);
  if (from > known.lastSeq) return known;
  for (const server of servers.filter(id => id !== known.server)) {
    try {
      const page = await readObjectsAt(calls, server, { ...range, from }, leftMs());
      const entries = page.entries.filter(({ seq }) => seq <= known.lastSeq);
      if (entries[0]?.seq === from) return { ...known, entries };
    } catch (error) {
      noteUnreadable(error, problems);
    }
  }
  throw new ClusterError('unreadable', problems.join('; '));
}

/** Reads a page without gaps from one server, whose data may be stale. */
export async function readObjectsAt(
  calls: ServerCalls,
  server: string,
  range: ObjectRange,
  timeoutMs: number,
): Promise<JournalPage> {
  const demand = { consistency: 'local', server } as const;
  const page = await ask(calls, 'journal.entries', range, demand, timeoutMs);
  return wholePage(pageOf(page), range.from);
}

const askLeader = async (
  calls: ServerCalls,
  range: ObjectRange,
  timeoutMs: number,
): Promise<JournalPage> =>
  pageOf(await ask(calls, 'journal.entries', range, { consistency: 'quorum' }, timeoutMs));

function wholePage(page: JournalPage, from: number): JournalPage {
  const gap = gapIn(page, from);
  if (gap === undefined) return page;
  throw new ClusterError('unreadable', `${page.server} is missing journal entry ${gap}`);
}

function noteUnreadable(error: unknown, problems: string[]): void {
  const isOne = error instanceof ClusterError;
  const isElsewhere = isOne && (error.code === 'unreadable' || error.code === 'serverUnreachable');
  if (!isElsewhere) throw error;
  problems.push(error.message);
}
