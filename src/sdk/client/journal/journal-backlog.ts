import type { ClientSession } from '../transport/transport.ts';
import {
  type LogEntry,
  type LogPage,
  type PageRequest,
  readPage,
  type TailPosition,
  toStart,
} from './journal-entries.ts';

/** A tail reads pages while it is this far behind. A page costs much less than its events. */
const pageEntries = 2000;
/** After this time without a page, the event stream takes over. It needs no leader. */
const pageTimeoutMs = 5000;

export const hasBacklog = ({ from, beganAfter = 0 }: TailPosition, last: number): boolean =>
  Math.max(from, beganAfter + 1) + pageEntries <= last;

/**
 * Yields the entries that a tail has yet to read, in pages, and advances `position`. It stops near
 * `last`, or at any failure or restore, which the event stream then reports or outlasts.
 */
export async function* readBacklog<Data>(
  session: ClientSession,
  selection: PageRequest,
  position: TailPosition,
  last: number,
): AsyncGenerator<readonly LogEntry<Data>[], void> {
  const { history } = position;
  const options = { ...selection, history, limit: pageEntries, timeoutMs: pageTimeoutMs };
  const startRead = (from: number) => ({
    from,
    page: readPage<Data>(session, { ...options, ...toStart({ ...position, from }) }).catch(
      () => undefined,
    ),
  });
  let ahead: ReturnType<typeof startRead> | undefined;
  let isPredictable = false;
  while (hasBacklog(position, last) || ahead?.from === position.from) {
    const read = ahead?.from === position.from ? ahead : startRead(position.from);
    const expectedNext: number = read.from + pageEntries;
    // The server builds the next page while this one is parsed.
    ahead = isPredictable && expectedNext <= last ? startRead(expectedNext) : undefined;
    const page = await read.page;
    if (page === undefined || !isBacklog(page, history, last)) return;
    yield page.entries;
    position.lastSeq = page.entries.at(-1)?.seq ?? position.lastSeq;
    position.from = page.next ?? findEnd(position, page) + 1;
    if (page.next === undefined) return;
    isPredictable = page.next === expectedNext;
  }
}

/** A page that begins after `last` may be that of a later stream with the same name. */
const isBacklog = (page: LogPage<unknown>, history: string | undefined, last: number): boolean =>
  page.history === history && page.last >= last && (page.entries[0]?.seq ?? 0) <= last;

/** Returns the position of a tail that has read the last page. */
const findEnd = ({ from, continuesStream }: TailPosition, page: LogPage<unknown>): number =>
  continuesStream ? (page.entries.at(-1)?.seq ?? from - 1) : page.last;
