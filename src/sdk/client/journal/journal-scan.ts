import { ClusterError } from '../../../common/errors/cluster-error.ts';
import type { ClientSession } from '../transport/transport.ts';
import { type LogEntry, type LogPage, type LogReadOptions, readPage } from './journal-entries.ts';

export type LogScanOptions = Omit<LogReadOptions, 'from' | 'limit' | 'order'> & {
  /** The sequence number to start at. Defaults to the oldest retained entry. */
  readonly from?: number;
  /** The number of entries per request, up to 10,000. Defaults to 1,000. */
  readonly pageSize?: number | undefined;
  /** Yields what remains of a stream that has lost its first entries. Defaults to false. */
  readonly allowTruncated?: boolean | undefined;
};

export type LogScan<Data> = AsyncGenerator<LogEntry<Data>, void> & {
  /** The history of the entries, once the loop has begun. Pass it to `append` beside `after`. */
  readonly history?: string | undefined;
};

const defaultPageSize = 1000;

/** Implements `client.log.scan`. */
export function scanEntries<Data>(session: ClientSession, options: LogScanOptions): LogScan<Data> {
  const { pageSize: limit = defaultPageSize, allowTruncated = false, ...selection } = options;
  const { after } = options;
  // With `after`, the server checks that each page continues the previous one.
  const needsStart = after === undefined && !allowTruncated;
  let { history } = options;
  const read = async (from: number | undefined, count = limit): Promise<LogPage<Data>> => {
    const start = after === undefined || from === undefined ? { from } : { after: from - 1 };
    const page = await readPage<Data>(session, { ...selection, ...start, history, limit: count });
    if (page.truncated && needsStart) throw createTruncatedError(options);
    history = page.history;
    return page;
  };

  /** A stream that is deleted between two pages is forgotten, so no page reports the loss. */
  async function requireStart({ entries: [first] }: LogPage<Data>): Promise<void> {
    if (options.stream === undefined || !needsStart) return;
    const { entries } = await read(first?.seq, 1);
    if (entries[0]?.seq !== first?.seq) throw createTruncatedError(options);
  }

  async function* scan(): AsyncGenerator<LogEntry<Data>, void> {
    const firstPage = await read(options.from);
    const { last } = firstPage;
    let page = firstPage;
    yield* page.entries;
    while (page.next !== undefined && page.next <= last) {
      page = await read(page.next);
      yield* page.entries.filter(({ seq }) => seq <= last);
    }
    if (page !== firstPage) await requireStart(firstPage);
  }

  return Object.defineProperty(scan(), 'history', { get: () => history });
}

function createTruncatedError({ stream, prefix }: LogScanOptions): ClusterError {
  const subject =
    stream === undefined ? `a stream with the prefix "${prefix ?? ''}"` : `the stream "${stream}"`;
  return new ClusterError(
    'forgotten',
    `${subject} has lost its first entries to a trim or to retention; pass "after" to continue from a snapshot, or "allowTruncated: true" to read what remains`,
  );
}
